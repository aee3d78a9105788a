/** Workloads, and random changes to them. A change depends on the seed and on what both clusters have in common. */
import { type Tree, until } from '../../e2e/api.ts';
import type { Random } from '../../faults/random.ts';
import { type Kind, pathOf, pathTo, succeeded } from './mirror.ts';
import { imageOf, type Site } from './site.ts';
import type { Target } from './webhook.ts';

export interface Change {
  title: string;
  apply(site: Site): unknown;
  /** The fields of the workload's spec that it sets. */
  spec?: Tree;
  /** The writes that it rejects or delays. */
  target?: Target;
  /** It lets rejected writes succeed, once they are retried. */
  relieves?: boolean;
}

/** Pods of the image `unready` never become ready. */
export const withImage = (image: string): Tree => ({ template: { spec: { containers: [{ name: 'c', image }] } } });

/** Each kind has one workload, whose name is also the value of its `app` label. */
export function create(site: Site, kind: Kind, spec: Tree, name: string = kind): Promise<unknown> {
  const tolerations = [{ key: 'node.kubernetes.io/unreachable', effect: 'NoExecute', operator: 'Exists' }];
  const template = spec.template && {
    metadata: { labels: { app: kind } },
    spec: {
      ...spec.template.spec,
      nodeSelector: { pool: site.pool },
      automountServiceAccountToken: false,
      ...(kind !== 'daemonset' && { tolerations: tolerations.map((one) => ({ ...one, tolerationSeconds: 2 })) }),
      ...(kind === 'job' && { restartPolicy: 'Never' }),
    },
  };
  const selects = ['deployment', 'replicaset', 'statefulset', 'daemonset'].includes(kind);
  const whole = { ...spec, template, ...(selects && { selector: { matchLabels: { app: kind } } }) };
  return succeeded(site.api.post(pathOf(kind, site.namespace), { metadata: { name }, spec: whole }));
}

export const SPECS: Partial<Record<Kind, Tree>> = {
  deployment: { ...withImage('v1'), replicas: 4, revisionHistoryLimit: 2 },
  replicaset: { ...withImage('v1'), replicas: 1 },
  controller: { ...withImage('v1'), replicas: 1 },
  statefulset: { ...withImage('v1'), replicas: 2 },
  daemonset: withImage('v1'),
  budget: { selector: { matchLabels: { app: 'deployment' } }, maxUnavailable: 1 },
  service: { selector: { app: 'deployment' }, ports: [{ port: 80 }] },
};

export const createWorkloads: Change = {
  title: 'create the workloads',
  async apply(site) {
    site.finishesJobs = true;
    for (const [kind, spec] of Object.entries(SPECS)) await create(site, kind as Kind, spec);
  },
};

export const patch = (kind: Kind, spec: Tree): Change => ({
  title: `patch ${kind} ${JSON.stringify({ ...spec, template: undefined, image: spec.template && imageOf(spec.template.spec) })}`,
  apply: ({ api, namespace }) => succeeded(api.merge(`${pathOf(kind, namespace)}/${kind}`, { spec })),
  spec,
});

/** Deletes a pod that has its like in the other cluster. */
const deletePod = (app: Kind): Change => ({
  title: `delete a pod of the ${app}`,
  async apply(site) {
    const key = (pod: Tree): string => `${imageOf(pod.spec)} ${pod.metadata.name}`;
    const pods = site.all('pod').filter(({ metadata }) => metadata.labels.app === app);
    const [pod] = pods.sort((a, b) => key(a).localeCompare(key(b)));
    if (pod !== undefined) await succeeded(site.api.delete(pathTo('pod', pod)));
  },
});

const readopt = (kind: Kind): Change => ({
  title: `delete the ${kind} without its dependents, and create it again`,
  async apply({ api, namespace }) {
    const path = `${pathOf(kind, namespace)}/${kind}`;
    const { spec } = await succeeded(api.get(path));
    await succeeded(api.delete(path, { propagationPolicy: 'Orphan' }));
    await until(async () => (await api.get(path)).code === 404, `the end of the ${kind}`);
    await succeeded(api.post(pathOf(kind, namespace), { metadata: { name: kind }, spec }));
  },
});

function runJob(random: Random): Change {
  const name = `job-${random.below(2 ** 32)}`;
  const options = {
    completions: 1 + random.below(3),
    parallelism: 1 + random.below(2),
    completionMode: random.pick(['Indexed', 'NonIndexed']),
  };
  return {
    title: `run a job ${JSON.stringify(options)}`,
    apply: (site) => create(site, 'job', { ...options, ...withImage('job') }, name),
  };
}

export const STRATEGIES = [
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

export const setImage = (kind: Kind, image: string): Change => patch(kind, withImage(image));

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
