/** Carries out a decision through the API. */
import { at, condition, objects, text } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { setPodCondition } from '../../../../src/registry/subresources/binding.ts';
import { nodeNameOf } from '../../../../src/resources/controlled.ts';
import { SCHEDULER_NAME as component, schedulerWork } from '../../../../src/resources/workload-triggers/scheduler.ts';
import { type Cluster, core, pathTo } from '../../cluster.ts';
import { ApiError, isConflict, unlessMissing } from '../../connection.ts';
import { backOff, type EventText, inform, warn } from '../../events.ts';
import { pods } from '../pods.ts';
import type { Decision } from './plan.ts';
import { type PendingPod, type Pod, PREEMPTION_REASON } from './summaries.ts';
import type { Reservation } from './volume-binding.ts';

const MAX_EVENT_MESSAGE = 1024;

const failedScheduling = (message: string): EventText => ({
  component,
  action: 'Scheduling',
  reason: 'FailedScheduling',
  message: message.length > MAX_EVENT_MESSAGE ? `${message.slice(0, MAX_EVENT_MESSAGE - 4)} ...` : message,
});

function conditionsWith(cluster: Cluster, pod: KubeObject, added: JsonObject): JsonObject[] {
  const copy = { ...pod };
  setPodCondition(copy, { ...added, observedGeneration: pod.metadata.generation }, cluster.connection.now());
  return objects(at(copy, 'status', 'conditions'));
}

function isReported({ object }: PendingPod, message: string): boolean {
  const known = condition(at(object, 'status', 'conditions'), 'PodScheduled');
  return known?.message === message && known.observedGeneration === object.metadata.generation;
}

const isNominationStored = ({ object, nominated }: PendingPod): boolean =>
  nominated === text(at(object, 'status', 'nominatedNodeName'));

export function needsWrite(decision: Decision): boolean {
  const { pod } = decision;
  if (decision.type === 'bind' || !isNominationStored(pod)) return true;
  if (decision.type === 'await-volumes') return decision.reservations.length > 0;
  return !isReported(pod, decision.message) || (decision.type === 'preempt' && decision.victims.length > 0);
}

async function setUnscheduled(cluster: Cluster, pod: PendingPod, reason: string, message: string): Promise<void> {
  const { object, nominated } = pod;
  if (isReported(pod, message) && isNominationStored(pod)) return;
  const conditions = conditionsWith(cluster, object, { type: 'PodScheduled', status: 'False', reason, message });
  await cluster.patch(pods, object, { status: { conditions, nominatedNodeName: nominated || null } }, 'status');
}

async function bind(cluster: Cluster, { object }: PendingPod, node: string): Promise<void> {
  const { name, namespace, uid } = object.metadata;
  const target = { kind: 'Node', name: node };
  const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name, namespace, uid }, target };
  if ((await unlessMissing(cluster.api.create(pathTo(pods, object, 'binding'), binding))) === undefined) return;
  const message = `Successfully assigned ${namespace}/${name} to ${node}`;
  await inform(cluster, object, { component, action: 'Binding', reason: 'Scheduled', message });
}

async function evict(cluster: Cluster, victim: Pod, preemptor: Pod, node: string): Promise<void> {
  const pod = await cluster.get(pods, victim.shape.namespace, victim.name);
  if (pod?.metadata.uid !== victim.uid) return;
  if (nodeNameOf(pod) === '') {
    // It only waits for its volumes, and need not be deleted to give way.
    await cluster.patch(pods, pod, { status: { nominatedNodeName: null } }, 'status');
    return cluster.enqueue([schedulerWork()]);
  }
  const conditions = conditionsWith(cluster, pod, {
    type: 'DisruptionTarget',
    status: 'True',
    reason: PREEMPTION_REASON,
    message: `${component}: preempting to accommodate a higher priority pod`,
  });
  await cluster.patch(pods, pod, { status: { conditions } }, 'status');
  await cluster.delete(pods, pod);
  const message = `Preempted by pod ${preemptor.uid} on node ${node}`;
  await inform(cluster, pod, { component, action: 'Preempting', reason: 'Preempted', message });
}

/** The write that binds the claims wakes the scheduler again. */
async function awaitVolumes(cluster: Cluster, pod: PendingPod, reservations: readonly Reservation[]): Promise<void> {
  if (!isNominationStored(pod))
    await cluster.patch(pods, pod.object, { status: { nominatedNodeName: pod.nominated } }, 'status');
  for (const { resource, object, patch } of reservations) await cluster.patch(core(resource), object, patch);
}

async function write(cluster: Cluster, decision: Decision): Promise<void> {
  const { pod } = decision;
  if (decision.type === 'bind') return bind(cluster, pod, decision.node);
  if (decision.type === 'await-volumes') return awaitVolumes(cluster, pod, decision.reservations);
  if (!isReported(pod, decision.message)) await warn(cluster, pod.object, failedScheduling(decision.message));
  // The nomination comes first, so that a restart does not find other victims elsewhere.
  await setUnscheduled(cluster, pod, 'Unschedulable', decision.message);
  if (decision.type === 'preempt')
    for (const victim of decision.victims) await evict(cluster, victim, pod, decision.node);
}

/** Returns false if the API rejects a write. */
export async function carryOut(cluster: Cluster, decision: Decision): Promise<boolean> {
  try {
    await write(cluster, decision);
    return true;
  } catch (error) {
    if (!(error instanceof ApiError) || isConflict(error) || error.code === 429) throw error;
    const { pod, type } = decision;
    const message = type === 'bind' ? `running Bind plugin "DefaultBinder": ${error.message}` : error.message;
    await backOff(cluster, pod.object, failedScheduling(message));
    if (type === 'bind') await setUnscheduled(cluster, pod, 'SchedulerError', message);
    return false;
  }
}
