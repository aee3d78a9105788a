/** Workloads, and random changes to them. A change depends on the seed and on what both clusters have in common. */
import { type Answer, type Api, type Tree, until } from '../../e2e/api.ts';
import type { Random } from '../../robustness/random.ts';

/** Each kind has one workload, whose name is also the value of its `app` label. */
export const COLLECTIONS = {
  deployment: 'apis/apps/v1/namespaces/*/deployments',
  replicaset: 'apis/apps/v1/namespaces/*/replicasets',
  controller: 'api/v1/namespaces/*/replicationcontrollers',
  statefulset: 'apis/apps/v1/namespaces/*/statefulsets',
  daemonset: 'apis/apps/v1/namespaces/*/daemonsets',
  job: 'apis/batch/v1/namespaces/*/jobs',
  budget: 'apis/policy/v1/namespaces/*/poddisruptionbudgets',
  service: 'api/v1/namespaces/*/services',
  slice: 'apis/discovery.k8s.io/v1/namespaces/*/endpointslices',
  revision: 'apis/apps/v1/namespaces/*/controllerrevisions',
  pod: 'api/v1/namespaces/*/pods',
} as const;

export type Kind = keyof typeof COLLECTIONS;

export const pathOf = (kind: Kind, namespace: string): string => `/${COLLECTIONS[kind].replace('*', namespace)}`;

export interface Change {
  title: string;
  apply(api: Api, namespace: string): Promise<void>;
}

export async function succeeded(request: Promise<Answer>): Promise<Tree> {
  const { code, text, json } = await request;
  if (code >= 300) throw new Error(text);
  return json;
}

/** Pods of the image `unready` have a readiness gate that nothing opens. */
const podSpec = (image: string): Tree => ({
  containers: [{ name: 'c', image }],
  readinessGates: image === 'unready' ? [{ conditionType: 'example.com/never' }] : null,
});

const selecting = (app: string): Tree => ({
  selector: { matchLabels: { app } },
  template: { metadata: { labels: { app } }, spec: podSpec('v1') },
});

const SPECS: Partial<Record<Kind, Tree>> = {
  deployment: { ...selecting('deployment'), replicas: 4, revisionHistoryLimit: 2 },
  replicaset: { ...selecting('replicaset'), replicas: 1 },
  controller: { template: selecting('controller').template, replicas: 1 },
  statefulset: { ...selecting('statefulset'), replicas: 2 },
  daemonset: selecting('daemonset'),
  budget: { selector: { matchLabels: { app: 'deployment' } }, maxUnavailable: 1 },
  service: { selector: { app: 'deployment' }, ports: [{ port: 80 }] },
};

export const createWorkloads: Change = {
  title: 'create the workloads',
  async apply(api, namespace) {
    for (const [name, spec] of Object.entries(SPECS))
      await succeeded(api.post(pathOf(name as Kind, namespace), { metadata: { name }, spec }));
  },
};

const patch = (kind: Kind, spec: Tree): Change => ({
  title: `patch ${kind} ${JSON.stringify(spec)}`,
  apply: (api, namespace) => succeeded(api.merge(`${pathOf(kind, namespace)}/${kind}`, { spec })),
});

/** Deletes a pod that has its like in the other cluster. */
const deletePod = (app: Kind): Change => ({
  title: `delete a pod of the ${app}`,
  async apply(api, namespace) {
    const { items } = await succeeded(api.get(`${pathOf('pod', namespace)}?labelSelector=app%3D${app}`));
    const image = (pod: Tree): string => pod.spec.containers[0].image;
    const [pod] = items.sort((a: Tree, b: Tree) => image(a).localeCompare(image(b)));
    if (pod !== undefined) await succeeded(api.delete(`${pathOf('pod', namespace)}/${pod.metadata.name}`));
  },
});

const readopt = (kind: Kind): Change => ({
  title: `delete the ${kind} without its dependents, and create it again`,
  async apply(api, namespace) {
    const path = `${pathOf(kind, namespace)}/${kind}`;
    const { spec } = await succeeded(api.get(path));
    await succeeded(api.delete(path, { propagationPolicy: 'Orphan' }));
    await until(async () => (await api.get(path)).code === 404, `the end of the ${kind}`);
    await succeeded(api.post(pathOf(kind, namespace), { metadata: { name: kind }, spec }));
  },
});

function runJob(random: Random): Change {
  const metadata = { name: `job-${random.below(2 ** 32)}` };
  const pod = { restartPolicy: 'Never', containers: [{ name: 'c', image: 'job', command: ['true'] }] };
  const options = {
    completions: 1 + random.below(3),
    parallelism: 1 + random.below(2),
    completionMode: random.pick(['Indexed', 'NonIndexed']),
  };
  const spec = { ...options, template: { metadata: { labels: { app: 'job' } }, spec: pod } };
  return {
    title: `run a job ${JSON.stringify(options)}`,
    apply: (api, namespace) => succeeded(api.post(pathOf('job', namespace), { metadata, spec })),
  };
}

const STRATEGIES = [
  { type: 'Recreate', rollingUpdate: null },
  { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
  { type: 'RollingUpdate', rollingUpdate: { maxSurge: 2, maxUnavailable: 0 } },
  { type: 'RollingUpdate', rollingUpdate: { maxSurge: '50%', maxUnavailable: '50%' } },
];

const BUDGETS = [
  { minAvailable: 2, maxUnavailable: null },
  { minAvailable: '60%', maxUnavailable: null },
  { minAvailable: null, maxUnavailable: '30%' },
];

export const setImage = (kind: Kind, image: string): Change => patch(kind, { template: { spec: podSpec(image) } });

export function randomChange(random: Random): Change {
  const image = random.pick(['v1', 'v2', 'v3', 'unready']);
  const owner = random.pick<Kind>(['deployment', 'replicaset', 'controller', 'statefulset', 'daemonset']);
  return random.weighted<Change>([
    [6, setImage('deployment', image)],
    [4, patch('deployment', { replicas: random.below(8) })],
    [2, patch('deployment', { strategy: random.pick(STRATEGIES) })],
    [2, patch('deployment', { paused: random.below(3) === 0 })],
    [1, patch('deployment', { revisionHistoryLimit: random.below(3) })],
    [3, setImage(random.pick(['statefulset', 'daemonset']), image)],
    [3, patch(random.pick(['replicaset', 'controller', 'statefulset']), { replicas: random.below(4) })],
    [1, patch('budget', random.pick(BUDGETS))],
    [2, deletePod(owner)],
    [1, readopt(owner)],
    [1, runJob(random)],
  ]);
}
