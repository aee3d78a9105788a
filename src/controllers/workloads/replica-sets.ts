/** Keeps the number of pods of a ReplicaSet or ReplicationController. */

import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { keyOf } from '../../apiserver/resources/keys.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import { at, condition, int, objects } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { isRejection } from '../runtime/api-error.ts';
import { type ControllerClient, core, type Handler } from '../runtime/client.ts';
import { backOff } from '../runtime/events.ts';
import { JointCommit } from '../runtime/joint-commit.ts';
import { againIn, type Outcome } from '../runtime/outcome.ts';
import { tryWrite } from '../runtime/write.ts';
import { apps } from './adoption.ts';
import {
  BURST,
  burstOf,
  createPods,
  deletePods,
  type Failure,
  podFailure,
  podFromTemplate,
  tooManyPods,
} from './pods.ts';
import {
  type Counts,
  claimReplicas,
  countsAfter,
  type PodWrite,
  podWrites,
  type Replicas,
  readCrowding,
} from './replica-state.ts';

/** So many pods stay decoded in the store until the scheduler and the simulated kubelets have had them. */
const CREATES_PER_RUN = 64;
/** A deletion is conditional on this many of the pods that stay, so a stale read cannot empty the set. */
const CHECKED_SURVIVORS = 4;
const FAILURE = 'ReplicaFailure';

/** Returns the pods that it has chosen to delete. */
async function scale(
  cluster: ControllerClient,
  set: KubeObject,
  component: string,
  own: Replicas,
  commit: JointCommit,
): Promise<{ failure?: Failure | undefined; surplus?: KubeObject[] }> {
  const replicas = int(at(set, 'spec', 'replicas'));
  const missing = replicas - own.active;
  if (missing === 0 || isDeleting(set)) return {};
  if (missing < 0) {
    const crowding = replicas > 0 ? await readCrowding(cluster, set, own) : () => 0;
    const count = Math.min(-missing, BURST);
    const ordered = own.order.first(Math.min(count + CHECKED_SURVIVORS, own.active), cluster.now, crowding);
    const [surplus, survivors] = [ordered.slice(0, count), ordered.slice(count)];
    return { failure: await deletePods(cluster, set, component, surplus, { survivors, commit }), surplus };
  }
  const wanted = Array(Math.min(missing, burstOf(set), CREATES_PER_RUN)).fill(podFromTemplate(set));
  const isProven = own.active > 0 && condition(at(set, 'status', 'conditions'), FAILURE) === undefined;
  const refusal = tooManyPods(cluster, component, own.owned);
  return { failure: refusal ?? (await createPods(cluster, set, component, wanted, { isProven, commit })) };
}

function conditionsOf(set: KubeObject, failure: Failure | undefined, now: Date): JsonObject[] {
  const before = objects(at(set, 'status', 'conditions'));
  if (failure === undefined) return before.filter(({ type }) => type !== FAILURE);
  if (condition(before, FAILURE) !== undefined) return before;
  const { reason, cause: message } = failure;
  return [...before, { type: FAILURE, status: 'True', lastTransitionTime: formatTime(now), reason, message }];
}

function statusOf({ connection }: ControllerClient, set: KubeObject, counts: Counts, failure?: Failure): JsonObject {
  const countsTerminating =
    set.kind === 'ReplicaSet' && isEnabled(connection.config, 'DeploymentReplicaSetTerminatingReplicas');
  // Go leaves out a count of 0.
  return {
    replicas: counts.active,
    fullyLabeledReplicas: counts.fullyLabeled || undefined,
    readyReplicas: counts.ready || undefined,
    availableReplicas: counts.available || undefined,
    terminatingReplicas: countsTerminating ? counts.terminating : undefined,
    observedGeneration: set.metadata.generation,
    conditions: conditionsOf(set, failure, connection.now()),
  };
}

/** The status counts the run's own writes, and commits with them. */
async function sync(
  cluster: ControllerClient,
  resource: Resource,
  set: KubeObject,
  component: string,
): Promise<Outcome> {
  const own = await claimReplicas(cluster, set);
  const report = async (client: ControllerClient, counts: Counts, failure: Failure | undefined): Promise<void> => {
    if (failure !== undefined) await backOff(cluster, set, failure);
    const status = statusOf(cluster, set, counts, failure);
    await tryWrite(cluster, set, component, () => client.updateStatus(resource, set, status));
  };
  const write = async (commit: JointCommit<PodWrite>): Promise<void> => {
    const { failure, surplus = [] } = await scale(cluster, set, component, own, commit);
    const counts = countsAfter(set, own, surplus, commit.summaries, cluster.now);
    await commit.addDependent((client) => report(client, counts, failure));
  };
  const { next } = own.availability(cluster.now);
  try {
    await JointCommit.run(cluster, write, (operation) => podWrites(set, operation));
  } catch (error) {
    // A pod that was admitted at first has been rejected, and has taken the status with it.
    if (!isRejection(error)) throw error;
    const verb = own.active < int(at(set, 'spec', 'replicas')) ? 'create' : 'delete';
    await report(cluster, countsAfter(set, own, [], [], cluster.now), podFailure(component, verb, error.message));
  }
  return againIn(Math.max(0, next - cluster.now));
}

/** A Deployment's run writes the set too. */
const replicating =
  (resource: Resource, component: string): Handler =>
  (cluster, item) =>
    cluster.connection.run.locks.inTurn(async (turn) => {
      const [namespace = '', name = ''] = item.split('/');
      await turn.take([keyOf(resource, namespace, name)]);
      const set = await cluster.get(resource, namespace, name);
      return set === undefined ? 'done' : sync(cluster, resource, set, component);
    });

export const syncReplicaSet: Handler = replicating(apps('replicasets'), 'replicaset-controller');
export const syncReplicationController: Handler = replicating(core('replicationcontrollers'), 'replication-controller');
