/** The workload of a troubled seed: how it starts, how it can change, and which of its writes can fail. */
import type { Tree } from '../../e2e/api.ts';
import type { Random } from '../../faults/random.ts';
import { STRATEGIES, withImage } from './changes.ts';
import type { Kind } from './mirror.ts';
import type { Target } from './webhook.ts';

export interface Subject {
  kind: Kind;
  spec: Tree;
  /** Draws fields to set. */
  edit(spec: Tree): Tree;
  targets: readonly Target[];
  /** Upstream's controller stops at a rejected pod and leaves others undone, where Gunwale's continues. */
  stopsEarly?: boolean;
  /** Fields that lead to the same end from any state. */
  last: Tree;
}

const POD_WRITES: readonly Target[] = ['create-pods', 'create-pods', 'delete-pods', 'bind-pods'];

const image = (random: Random): Tree => withImage(random.pick(['v1', 'v2', 'v3', 'v4', 'v5', 'unready']));

/** Between 0 and 4: down from many replicas, and up from few. */
const scale = (random: Random, { replicas }: Tree): Tree => ({
  replicas: replicas > 2 ? random.below(replicas) : replicas + 1 + random.below(4 - replicas),
});

const deployment = (random: Random): Subject => ({
  kind: 'deployment',
  spec: { ...withImage('v1'), replicas: 3, revisionHistoryLimit: 2, strategy: random.pick(STRATEGIES) },
  edit: (spec) =>
    random.weighted([
      [5, image(random)],
      [4, scale(random, spec)],
      [1, { strategy: random.pick(STRATEGIES) }],
      [spec.paused ? 5 : 1, { paused: !spec.paused }],
    ]),
  targets: [...POD_WRITES, 'create-replicasets', 'update-replicasets'],
  // Only a size that no ReplicaSet has yet restarts a rollout that upstream has given up.
  last: { ...withImage('last'), replicas: 5, paused: false, strategy: STRATEGIES[3] },
});

const replicas = (random: Random): Subject => ({
  kind: random.pick(['replicaset', 'controller']),
  spec: { ...withImage('v1'), replicas: 4 },
  edit: (spec) => scale(random, spec),
  targets: POD_WRITES,
  last: { replicas: 3 },
});

function statefulSet(random: Random): Subject {
  const stopsEarly = random.below(5) === 0;
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  return {
    kind: 'statefulset',
    spec: {
      ...withImage('v1'),
      replicas: 3,
      podManagementPolicy: stopsEarly ? 'Parallel' : 'OrderedReady',
      persistentVolumeClaimRetentionPolicy: { whenScaled: random.below(5) > 0 ? 'Delete' : 'Retain' },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
    // An unready pod ends a StatefulSet's rollout for good, so all images work.
    edit: (spec) => (random.below(3) > 0 ? scale(random, spec) : withImage(`v${2 + random.below(9)}`)),
    targets: stopsEarly
      ? ['delete-pods']
      : [
          'create-pods',
          'delete-pods',
          'delete-pods',
          'delete-pods',
          'create-claims',
          'update-claims',
          'create-revisions',
        ],
    stopsEarly,
    last: { ...withImage('last'), replicas: 2 },
  };
}

function daemonSet(random: Random): Subject {
  const rollingUpdate = random.pick([
    { maxSurge: 0, maxUnavailable: 1 },
    { maxSurge: 1, maxUnavailable: 0 },
  ]);
  return {
    kind: 'daemonset',
    spec: { ...withImage('v1'), updateStrategy: { type: 'RollingUpdate', rollingUpdate } },
    edit: () => image(random),
    targets: [...POD_WRITES, 'create-revisions'],
    stopsEarly: true,
    last: withImage('last'),
  };
}

const job = (random: Random): Subject => ({
  kind: 'job',
  spec: {
    ...withImage('job'),
    completions: 4 + random.below(3),
    parallelism: 1 + random.below(2),
    completionMode: random.pick(['Indexed', 'NonIndexed']),
    podReplacementPolicy: random.pick(['Failed', 'TerminatingOrFailed']),
    backoffLimit: 20,
  },
  edit: ({ suspend, parallelism }) =>
    suspend || random.below(2) === 0 ? { suspend: !suspend } : { parallelism: parallelism + 1 },
  targets: [...POD_WRITES, 'update-pods', 'update-job-status'],
  last: { suspend: false },
});

export const randomSubject = (random: Random): Subject =>
  random.weighted([
    [5, deployment],
    [3, replicas],
    [6, statefulSet],
    [2, daemonSet],
    [4, job],
  ])(random);
