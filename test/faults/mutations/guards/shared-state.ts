import type { Guard } from '../guards.ts';

const SCALE = 'test/unit/apiserver/registry/scale-paths.test.ts';
const FROZEN = 'test/unit/util/freeze-prototypes.test.ts';
const ENTRIES = 'test/unit/util/entry-points.guards.test.ts';
const STAGES = 'test/unit/apiserver/app/stages.test.ts';
const BINDING = 'test/unit/apiserver/registry/binding.test.ts';
const DEFINITIONS = 'test/unit/machinery/extensions/definitions.guards.test.ts';
const CUSTOM_OBJECTS = 'test/unit/apiserver/policy/custom-objects.test.ts';

export const guards: Guard[] = [
  {
    guard: "a scale path reads only an object's own properties",
    file: 'src/machinery/api/fields.ts',
    find: ' || !Object.hasOwn(current, key)',
    replace: '',
    test: `${SCALE} > scales .spec.toString in the object itself`,
  },
  {
    guard: "a scale path writes only an object's own properties",
    file: 'src/apiserver/registry/subresources/scale.ts',
    find: 'if (!isObject(atPath(target, [key]))) setKey(target, key, {});',
    replace: 'target[key] ??= {};',
    test: `${SCALE} > scales .spec.constructor.prototype.loopback in the object itself`,
  },
  {
    guard: 'the built-in prototypes are frozen',
    file: 'src/util/freeze-prototypes.ts',
    find: 'target = prototypeOf(target)) Object.freeze(target);',
    replace: 'target = prototypeOf(target));',
    test: `${FROZEN} > throws for a write to constructor.prototype.x`,
  },
  {
    guard: 'the built-in functions are frozen',
    file: 'src/util/freeze-prototypes.ts',
    find: '  for (const target of functions) Object.freeze(target);\n',
    replace: '',
    test: `${FROZEN} > throws for a write to toString.x`,
  },
  {
    guard: 'the Worker freezes the prototypes',
    file: 'src/worker.ts',
    find: "import './util/freeze-prototypes.ts';\n",
    replace: '',
    test: `${ENTRIES} > src/worker.ts freezes the prototypes first`,
  },
  {
    guard: 'the local Worker freezes the prototypes',
    file: 'src/local/worker/main.ts',
    find: "import '../../util/freeze-prototypes.ts';\n",
    replace: '',
    test: `${ENTRIES} > src/local/worker/main.ts freezes the prototypes first`,
  },
  {
    guard: "a cluster's isolate freezes the prototypes",
    file: 'src/deployment/isolates/main.ts',
    find: "import '../../util/freeze-prototypes.ts';\n",
    replace: '',
    test: `${ENTRIES} > src/deployment/isolates/main.ts freezes the prototypes first`,
  },
  {
    guard: 'the Durable Objects freeze the prototypes',
    file: 'durable-objects/main.ts',
    find: "import '../src/util/freeze-prototypes.ts';\n",
    replace: '',
    test: `${ENTRIES} > durable-objects/main.ts freezes the prototypes first`,
  },
  {
    guard: 'the app for clients never skips authentication',
    file: 'src/apiserver/app.ts',
    find: 'return appOf(stages, { ...deps, loopback: undefined });',
    replace: 'return deps.loopback ? createLoopbackApp(deps, deps.loopback) : appOf(stages, deps);',
    test: `${STAGES} > authenticates clients even if their app is given a loopback identity`,
  },
  {
    guard: 'a Binding cannot change the annotations that Pod Security checked',
    file: 'src/apiserver/registry/subresources/binding.ts',
    find: '    ...podAnnotationChanges(pod.metadata, old.metadata, ANNOTATIONS),\n',
    replace: '',
    test: `${BINDING} > pods/p/binding > refuses a new AppArmor profile`,
  },
  {
    guard: "a Binding's annotations are validated with the pod's",
    file: 'src/apiserver/registry/subresources/binding.ts',
    find: "    ...podAnnotationErrors(pod.metadata, objectAt(pod, 'spec'), ANNOTATIONS),\n",
    replace: '',
    test: `${BINDING} > pods/p/binding > refuses a wrong deletion cost`,
  },
  {
    guard: "a Binding's annotations are validated",
    file: 'src/apiserver/registry/subresources/binding.ts',
    find: '    ...validateAnnotations(binding.metadata.annotations, ANNOTATIONS),\n',
    replace: '',
    test: `${BINDING} > pods/p/binding > refuses a wrong annotation key`,
  },
  {
    guard: "a Binding's labels are validated",
    file: 'src/apiserver/registry/subresources/binding.ts',
    find: "    ...validateLabels(binding.metadata.labels, 'metadata.labels'),\n",
    replace: '',
    test: `${BINDING} > pods/p/binding > refuses a wrong label`,
  },
  {
    guard: 'a CRD cannot take the storage of a built-in resource',
    file: 'src/machinery/validation/apiextensions.ts',
    find: '...misnamed, ...taken,',
    replace: '...misnamed,',
    test: `${DEFINITIONS} > a definition in apiregistration.k8s.io > cannot take the storage of a built-in resource`,
  },
  {
    guard: 'a stored CRD with the storage of a built-in resource is not served',
    file: 'src/apiserver/policy/custom-resources.ts',
    find: 'if (sharesBuiltinStorage(',
    replace: 'if (false && sharesBuiltinStorage(',
    test: `${DEFINITIONS} > a definition in apiregistration.k8s.io > that an earlier release let take it is not served`,
  },
  {
    guard: 'a custom object in the storage of a built-in resource is no policy',
    file: 'src/apiserver/policy/bundle.ts',
    find: 'record.meta.tag.schema !== 0',
    replace: 'false',
    test: `${CUSTOM_OBJECTS} > a binding stored under schema 1 is policy: false`,
  },
  {
    guard: 'a restore leaves out custom objects in the storage of a built-in resource',
    file: 'src/management/snapshots/checks.ts',
    find: '  if (isMisplaced(parsed)) return undefined;\n',
    replace: '',
    test: `${DEFINITIONS} > a definition in apiregistration.k8s.io > has its objects left out of a restore if it took that storage`,
  },
];
