/** Keeps the number of pods of a ReplicaSet or ReplicationController. */

import { isDeleting, isReady, nodeNameOf } from '../../apiserver/resources/controlled.ts';
import { controllerOf } from '../../apiserver/resources/workload-triggers/types.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import { at, condition, int, mapOf, objects } from '../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { type ControllerClient, core, type Handler } from '../runtime/client.ts';
import { backOff } from '../runtime/events.ts';
import { againIn } from '../runtime/outcome.ts';
import { readView } from '../runtime/views.ts';
import { tryWrite } from '../runtime/write.ts';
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
} from './pods.ts';

const FAILURE = 'ReplicaFailure';

/** A pod, and what the status counts of it. */
interface Replica {
  pod: KubeObject;
  isActive: boolean;
  isTerminating: boolean;
  isReady: boolean;
  isFullyLabeled: boolean;
  availableAt: number;
}

function replicaOf(set: KubeObject, pod: KubeObject): Replica {
  const matchLabels = mapOf(at(set, 'spec', 'template', 'metadata', 'labels'));
  return {
    pod: slimPod(pod),
    isActive: isActive(pod),
    isTerminating: isTerminating(pod),
    isReady: isReady(pod),
    isFullyLabeled: matchesLabelSelector({ matchLabels }, pod.metadata.labels ?? {}),
    availableAt: availableAt(pod, int(at(set, 'spec', 'minReadySeconds'))),
  };
}

/** The active pods of all sets with the same controller, so that a rollout keeps its pods spread. None without one. */
async function relatedPods(
  cluster: ControllerClient,
  resource: Resource,
  set: KubeObject,
  own: readonly KubeObject[],
): Promise<readonly KubeObject[]> {
  const { namespace = '', uid } = set.metadata;
  const parent = controllerOf(set);
  if (parent === undefined) return [];
  const siblings = await readView(cluster, {
    name: 'sets with pods',
    resource,
    filter: { namespace, term: `owner:${parent.uid}` },
    summarize: (one) =>
      int(at(one, 'spec', 'replicas')) + int(at(one, 'status', 'replicas')) > 0 ? one.metadata.uid : undefined,
  });
  const related = [...own];
  for (const sibling of siblings.values()) {
    if (sibling === uid) continue;
    const placed = await readView(cluster, {
      name: 'nodes of active pods',
      resource: pods,
      filter: { namespace, term: `owner:${sibling}` },
      summarize: (pod) => (isActive(pod) ? { metadata: {}, spec: { nodeName: nodeNameOf(pod) } } : undefined),
    });
    for (const pod of placed.values()) related.push(pod);
  }
  return related;
}

async function scale(
  cluster: ControllerClient,
  resource: Resource,
  set: KubeObject,
  component: string,
  owned: readonly Replica[],
): Promise<Failure | undefined> {
  const active = owned.filter((one) => one.isActive).map(({ pod }) => pod);
  const replicas = int(at(set, 'spec', 'replicas'));
  const missing = replicas - active.length;
  if (missing === 0) return undefined;
  if (missing < 0) {
    const related = replicas > 0 ? await relatedPods(cluster, resource, set, active) : [];
    const ordered = inDeletionOrder(
      active,
      cluster.now,
      related,
      isEnabled(cluster.connection.config, 'PodDeletionCost'),
    );
    return deletePods(cluster, set, component, ordered.slice(0, -missing));
  }
  const wanted = Array(Math.min(missing, burstOf(set))).fill(podFromTemplate(set));
  return tooManyPods(cluster, component, owned.length) ?? createPods(cluster, set, component, wanted);
}

function conditionsOf(set: KubeObject, failure: Failure | undefined, now: Date): JsonObject[] {
  const before = objects(at(set, 'status', 'conditions'));
  if (failure === undefined) return before.filter(({ type }) => type !== FAILURE);
  if (condition(before, FAILURE) !== undefined) return before;
  const { reason, cause: message } = failure;
  return [...before, { type: FAILURE, status: 'True', lastTransitionTime: formatTime(now), reason, message }];
}

/** Go leaves out a count of 0. */
const count = (all: readonly Replica[], test: (replica: Replica) => boolean): number | undefined =>
  all.filter(test).length || undefined;

const replicating =
  (resource: Resource, component: string): Handler =>
  async (cluster, item) => {
    const [namespace = '', name = ''] = item.split('/');
    const set = await cluster.get(resource, namespace, name);
    if (set === undefined) return 'done';
    const owned = await claim(cluster, set, { resource: pods, summarize: (pod) => replicaOf(set, pod) });
    const { now } = cluster;
    const failure = isDeleting(set) ? undefined : await scale(cluster, resource, set, component, owned);
    if (failure !== undefined) await backOff(cluster, set, failure);
    const active = owned.filter((one) => one.isActive);
    const countsTerminating =
      set.kind === 'ReplicaSet' && isEnabled(cluster.connection.config, 'DeploymentReplicaSetTerminatingReplicas');
    const status = {
      replicas: active.length,
      fullyLabeledReplicas: count(active, (one) => one.isFullyLabeled),
      readyReplicas: count(active, (one) => one.isReady),
      availableReplicas: count(active, (one) => one.availableAt <= now),
      terminatingReplicas: countsTerminating ? (count(owned, (one) => one.isTerminating) ?? 0) : undefined,
      observedGeneration: set.metadata.generation,
      conditions: conditionsOf(set, failure, cluster.connection.now()),
    };
    await tryWrite(cluster, set, component, () => cluster.updateStatus(resource, set, status));
    const due = active.reduce(
      (first, one) => (one.availableAt > now ? Math.min(first, one.availableAt) : first),
      Infinity,
    );
    return againIn(Math.max(0, due - cluster.now));
  };

export const syncReplicaSet: Handler = replicating(apps('replicasets'), 'replicaset-controller');
export const syncReplicationController: Handler = replicating(core('replicationcontrollers'), 'replication-controller');
