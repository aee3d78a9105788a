/** Eviction, binding, scale and resize. */
import {
  CONTAINER,
  CORE,
  check,
  create,
  custom,
  definition,
  dryRun,
  NODES,
  PODS,
  patch,
  pod,
  REGISTRATION,
  remove,
  rule,
  type Scenario,
  type Step,
  settled,
  validating,
} from './steps.ts';

const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const SCALE = `${CORE}/replicationcontrollers/r/scale`;
const WIDGET = '/apis/example.com/v1/widgets/w';

const evict = (name: string, preconditions = {}): Step =>
  create(`${PODS}/${name}/eviction`, name, { deleteOptions: { preconditions } });
const allow = (disruptionsAllowed: number): Step =>
  patch(`${BUDGETS}/all/status`, {
    status: { observedGeneration: 1, disruptionsAllowed, currentHealthy: 1, desiredHealthy: 1 },
  });

const evictions: Step[] = [
  pod('ready'),
  pod('pending'),
  patch(`${PODS}/ready/status`, { status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } }),
  create(BUDGETS, 'none', { spec: {} }),
  create(BUDGETS, 'all', { spec: { selector: {} } }),
  allow(0),
  check('an empty selector covers a pod without labels', evict('ready')),
  check('a pending pod is not covered', evict('pending', { uid: '{uid:pending}' })),
  create(BUDGETS, 'other', { spec: { selector: { matchExpressions: [{ key: 'a', operator: 'DoesNotExist' }] } } }),
  check('a negative selector covers it too', evict('ready')),
  remove(`${BUDGETS}/other`),
  allow(1),
  ...validating(
    'frozen',
    rule(['poddisruptionbudgets/status'], ['UPDATE']),
    'request.userInfo.username != "system:apiserver"',
  ),
  check('a policy denies the update of the budget', evict('ready')),
  check('a dry run does not update the budget', dryRun(evict('ready'))),
  settled(remove(`${REGISTRATION}/validatingadmissionpolicybindings/frozen`)),
  check('a disruption is allowed', evict('ready')),
  pod('deleted', {}, { finalizers: ['example.com/keep'] }),
  remove(`${PODS}/deleted`),
  check('bind a pod that is being deleted', create(`${PODS}/deleted/binding`, 'deleted', { target: { name: 'n' } })),
];

const scales: Step[] = [
  create(`${CORE}/replicationcontrollers`, 'r', {
    spec: { template: { metadata: { labels: { a: 'b' } }, spec: { containers: [CONTAINER] } } },
  }),
  check('scale with another uid', patch(SCALE, { metadata: { uid: 'other' }, spec: { replicas: 2 } })),
  check('scale with invalid metadata', patch(SCALE, { metadata: { finalizers: ['a'] }, spec: { replicas: 2 } })),
  definition('Widget', [
    { subresources: { status: {}, scale: { specReplicasPath: '.spec.n', statusReplicasPath: '.status.n' } } },
  ]),
  custom('Widget', 'v1', 'w'),
  check('scale without replicas', patch(`${WIDGET}/scale`, {})),
  check(
    'scale a custom resource by a strategic merge',
    patch(`${WIDGET}/scale`, { spec: { replicas: 2 } }, 'strategic-merge'),
  ),
  check('scale a custom resource', patch(`${WIDGET}/scale`, { spec: { replicas: 2 } }), ({ spec }) => spec),
  check(
    'the status of a custom resource changes nothing else',
    patch(`${WIDGET}/status`, {
      metadata: { labels: { a: 'b' }, finalizers: ['a.b/c'], generateName: 'a' },
      spec: null,
      other: 1,
      status: { n: 1 },
    }),
    ({ metadata, ...rest }) => [Object.keys(metadata).sort(), rest],
  ),
];

const requesting = (cpu: string, name = 'c'): object[] => [
  { ...CONTAINER, name, resources: { requests: { cpu, memory: cpu } } },
];
const resize = (spec: object): Step => patch(`${PODS}/p/resize`, { spec }, 'strategic-merge');

const resizes: Step[] = [
  pod('p', { nodeName: 'n', containers: requesting('1'), initContainers: requesting('1', 'init') }),
  check('resize on a missing node', resize({ containers: requesting('2') })),
  create(NODES, 'n', { status: { allocatable: { cpu: '2', memory: '2' } } }),
  check('resize beyond the node', resize({ containers: requesting('3') })),
  check('resize without the declared feature', resize({ initContainers: requesting('2', 'init') })),
  check('resize within the node', resize({ containers: requesting('2') })),
  patch(`${NODES}/n`, { metadata: { labels: { 'kubernetes.io/os': 'windows' } } }),
  check('resize on Windows', resize({ containers: requesting('1') })),
];

export const subresources: Scenario = { steps: [...evictions, ...scales, ...resizes] };
