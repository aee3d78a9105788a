/** Plugins that are on by default. */
import { CONTAINER, CORE, check, create, dryRun, PODS, patch, pod, rule, type Scenario, type Step } from './steps.ts';
import { patching, webhook } from './webhook.ts';

const CLAIMS = `${CORE}/persistentvolumeclaims`;
const STORAGE = '/apis/storage.k8s.io/v1/storageclasses';
const PRIORITIES = '/apis/scheduling.k8s.io/v1/priorityclasses';

const sized = (storage: string): object => ({ resources: { requests: { storage } } });
const grow = patch(`${CLAIMS}/c`, { spec: sized('2') });

const classes: Step[] = [
  create(STORAGE, 's', { provisioner: 'example.com/p' }),
  create(CLAIMS, 'c', { spec: { accessModes: ['ReadWriteOnce'], storageClassName: 's', ...sized('1') } }),
  check('expand a claim that is not bound', grow, ({ reason }) => reason),
  patch(`${CLAIMS}/c/status`, { status: { phase: 'Bound' } }),
  check('expand in a class that cannot', grow),
  patch(`${STORAGE}/s`, { allowVolumeExpansion: true }),
  check('expand in a class that can', grow),
  create(PRIORITIES, 'a', { globalDefault: true }),
  check('create a second default priority', create(PRIORITIES, 'b', { globalDefault: true })),
  create(PRIORITIES, 'b'),
  check('mark a second default priority', patch(`${PRIORITIES}/b`, { globalDefault: true })),
];

const ENVIRONMENTS = {
  env: [{ name: 'A', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } }],
  envFrom: [{ secretRef: { name: 's' } }],
};
const strict = (spec: object): Step => pod('strict', { serviceAccountName: 'strict', ...spec });
const debug = (name: string, more = {}): Step =>
  patch(`${PODS}/${name}/ephemeralcontainers`, {
    spec: { ephemeralContainers: [{ ...CONTAINER, name: 'd', ...more }] },
  });

const secrets: Step[] = [
  create(
    `${CORE}/serviceaccounts`,
    'strict',
    {},
    { annotations: { 'kubernetes.io/enforce-mountable-secrets': 'true' } },
  ),
  strict({}),
  check('a foreign secret in a volume', strict({ volumes: [{ name: 'v', secret: { secretName: 's' } }] })),
  check('a foreign pull secret', strict({ imagePullSecrets: [{ name: 's' }] })),
  ...Object.entries(ENVIRONMENTS).flatMap(([field, value]) => [
    ...['containers', 'initContainers'].map((list) =>
      check(
        `a foreign secret in ${field} of ${list}`,
        strict({ [list]: [{ ...CONTAINER, name: 'd', [field]: value }] }),
      ),
    ),
    check(`a foreign secret in ${field} of ephemeralContainers`, debug('strict', { [field]: value })),
  ]),
];

const heavy = (spec: object, metadata = {}): Step => dryRun(pod('p', { runtimeClassName: 'heavy', ...spec }, metadata));

/** A webhook that is called again has the last word, so only the plugins' validation can stop it. */
const revalidation: Step[] = [
  create('/apis/node.k8s.io/v1/runtimeclasses', 'heavy', { handler: 'h', overhead: { podFixed: { memory: '1Ki' } } }),
  check('the same overhead in another unit', heavy({ overhead: { memory: '1024' } })),
  check('an empty overhead without a class', dryRun(pod('p', { overhead: {} }))),
  create(`${CORE}/limitranges`, 'l', { spec: { limits: [{ type: 'Container', max: { cpu: '1' } }] } }),
  webhook('mutating', 'pods', [rule(['pods'])], { reinvocationPolicy: 'IfNeeded' }),
  check('a webhook removes the overhead', heavy({}, patching('/spec/overhead'))),
  check('a webhook lowers the overhead', heavy({}, patching('/spec/overhead/memory', '1'))),
  check('a webhook removes the class', heavy({}, patching('/spec/runtimeClassName'))),
  check('a webhook removes the limits', heavy({}, patching('/spec/containers/0/resources'))),
  check(
    'a webhook removes the account',
    heavy({}, patching('/spec', { containers: [{ ...CONTAINER, resources: { limits: { cpu: '1' } } }] })),
  ),
];

export const defaults: Scenario = { steps: [...classes, ...secrets, ...revalidation] };
