/** Keeps the number of pods of a ReplicaSet or ReplicationController. */

import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import { at, condition, int, objects } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { type ControllerClient, core, type Handler } from '../runtime/client.ts';
import { backOff } from '../runtime/events.ts';
import { againIn } from '../runtime/outcome.ts';
import { tryWrite } from '../runtime/write.ts';
import { apps } from './adoption.ts';
import { BURST, burstOf, createPods, deletePods, type Failure, podFromTemplate, tooManyPods } from './pods.ts';
import { claimReplicas, type Replicas, readCrowding } from './replica-state.ts';

/** So many pods stay decoded in the store until the scheduler and the simulated kubelets have had them. */
const CREATES_PER_RUN = 64;
/** A deletion is conditional on this many of the pods that stay, so a stale read cannot empty the set. */
const CHECKED_SURVIVORS = 4;
const FAILURE = 'ReplicaFailure';

async function scale(
  cluster: ControllerClient,
  set: KubeObject,
  component: string,
  own: Replicas,
): Promise<Failure | undefined> {
  const replicas = int(at(set, 'spec', 'replicas'));
  const missing = replicas - own.active;
  if (missing === 0) return undefined;
  if (missing < 0) {
    const crowding = replicas > 0 ? await readCrowding(cluster, set, own) : () => 0;
    const surplus = Math.min(-missing, BURST);
    const ordered = own.order.first(Math.min(surplus + CHECKED_SURVIVORS, own.active), cluster.now, crowding);
    return deletePods(cluster, set, component, ordered.slice(0, surplus), ordered.slice(surplus));
  }
  const wanted = Array(Math.min(missing, burstOf(set), CREATES_PER_RUN)).fill(podFromTemplate(set));
  const isProven = own.active > 0 && condition(at(set, 'status', 'conditions'), FAILURE) === undefined;
  return tooManyPods(cluster, component, own.owned) ?? createPods(cluster, set, component, wanted, { isProven });
}

function conditionsOf(set: KubeObject, failure: Failure | undefined, now: Date): JsonObject[] {
  const before = objects(at(set, 'status', 'conditions'));
  if (failure === undefined) return before.filter(({ type }) => type !== FAILURE);
  if (condition(before, FAILURE) !== undefined) return before;
  const { reason, cause: message } = failure;
  return [...before, { type: FAILURE, status: 'True', lastTransitionTime: formatTime(now), reason, message }];
}

const replicating =
  (resource: Resource, component: string): Handler =>
  async (cluster, item) => {
    const [namespace = '', name = ''] = item.split('/');
    const set = await cluster.get(resource, namespace, name);
    if (set === undefined) return 'done';
    const own = await claimReplicas(cluster, set);
    const { available, next } = own.availability(cluster.now);
    const failure = isDeleting(set) ? undefined : await scale(cluster, set, component, own);
    if (failure !== undefined) await backOff(cluster, set, failure);
    const countsTerminating =
      set.kind === 'ReplicaSet' && isEnabled(cluster.connection.config, 'DeploymentReplicaSetTerminatingReplicas');
    // Go leaves out a count of 0.
    const status = {
      replicas: own.active,
      fullyLabeledReplicas: own.fullyLabeled || undefined,
      readyReplicas: own.ready || undefined,
      availableReplicas: available || undefined,
      terminatingReplicas: countsTerminating ? own.terminating : undefined,
      observedGeneration: set.metadata.generation,
      conditions: conditionsOf(set, failure, cluster.connection.now()),
    };
    await tryWrite(cluster, set, component, () => cluster.updateStatus(resource, set, status));
    return againIn(Math.max(0, next - cluster.now));
  };

export const syncReplicaSet: Handler = replicating(apps('replicasets'), 'replicaset-controller');
export const syncReplicationController: Handler = replicating(core('replicationcontrollers'), 'replication-controller');
