/** Keeps the number of pods of a ReplicaSet or ReplicationController. */

import { isEnabled } from '../../../src/api/features.ts';
import { at, condition, int, mapOf, objects } from '../../../src/api/fields.ts';
import { matchesLabelSelector } from '../../../src/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../src/api/object.ts';
import type { Resource } from '../../../src/api/resource.ts';
import { formatTime } from '../../../src/api/time.ts';
import { isDeleting, isReady } from '../../../src/resources/controlled.ts';
import { type Cluster, core, type Handler } from '../cluster.ts';
import { backOff } from '../events.ts';
import { againIn } from '../outcome.ts';
import { apps, claim } from './adoption.ts';
import {
  availableAt,
  burstOf,
  createPods,
  deletePods,
  type Failure,
  inDeletionOrder,
  isActive,
  isTerminating,
  podFromTemplate,
  pods,
  slimPod,
  tooManyPods,
  untilAvailable,
} from './pods.ts';

const FAILURE = 'ReplicaFailure';

async function scale(
  cluster: Cluster,
  set: KubeObject,
  component: string,
  active: readonly KubeObject[],
  owned: number,
): Promise<Failure | undefined> {
  const missing = int(at(set, 'spec', 'replicas')) - active.length;
  if (missing === 0) return undefined;
  if (missing < 0) return deletePods(cluster, set, component, inDeletionOrder(active, cluster.now).slice(0, -missing));
  const wanted = Array(Math.min(missing, burstOf(set))).fill(podFromTemplate(set));
  return tooManyPods(cluster, component, owned) ?? createPods(cluster, set, component, wanted);
}

function conditionsOf(set: KubeObject, failure: Failure | undefined, now: Date): JsonObject[] {
  const before = objects(at(set, 'status', 'conditions'));
  if (failure === undefined) return before.filter(({ type }) => type !== FAILURE);
  if (condition(before, FAILURE) !== undefined) return before;
  const { reason, cause: message } = failure;
  return [...before, { type: FAILURE, status: 'True', lastTransitionTime: formatTime(now), reason, message }];
}

/** Go leaves out a count of 0. */
const count = (all: readonly KubeObject[], test: (pod: KubeObject) => boolean): number | undefined =>
  all.filter(test).length || undefined;

const replicating =
  (resource: Resource, component: string): Handler =>
  async (cluster, item) => {
    const [namespace = '', name = ''] = item.split('/');
    const set = await cluster.get(resource, namespace, name);
    if (set === undefined) return 'done';
    const owned = await claim(cluster, set, { resource: pods, summarize: slimPod });
    const active = owned.filter(isActive);
    const failure = isDeleting(set) ? undefined : await scale(cluster, set, component, active, owned.length);
    const minReadySeconds = int(at(set, 'spec', 'minReadySeconds'));
    const matchLabels = mapOf(at(set, 'spec', 'template', 'metadata', 'labels'));
    const countsTerminating =
      set.kind === 'ReplicaSet' &&
      isEnabled(cluster.connection.config.featureGates, 'DeploymentReplicaSetTerminatingReplicas');
    await cluster.updateStatus(resource, set, {
      replicas: active.length,
      fullyLabeledReplicas: count(active, ({ metadata }) =>
        matchesLabelSelector({ matchLabels }, metadata.labels ?? {}),
      ),
      readyReplicas: count(active, isReady),
      availableReplicas: count(active, (pod) => availableAt(pod, minReadySeconds) <= cluster.now),
      terminatingReplicas: countsTerminating ? owned.filter(isTerminating).length : undefined,
      observedGeneration: set.metadata.generation,
      conditions: conditionsOf(set, failure, cluster.connection.now()),
    });
    return failure ? backOff(cluster, set, failure) : againIn(untilAvailable(active, minReadySeconds, cluster.now));
  };

export const syncReplicaSet: Handler = replicating(apps('replicasets'), 'replicaset-controller');
export const syncReplicationController: Handler = replicating(core('replicationcontrollers'), 'replication-controller');
