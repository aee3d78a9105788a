/**
 * Carries out a decision through the API.
 *
 * Unlike kube-scheduler's, its events have `count` and `source` instead of `series`, and no `related` object.
 */

import {
  awaitsScheduling,
  SCHEDULER_NAME as component,
} from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import { at, condition, text } from '../../../machinery/api/fields.ts';
import { logLimited } from '../../../protocol/platform-errors.ts';
import { ApiError, isLostRace, isRejection } from '../../runtime/api-error.ts';
import { type ControllerClient, core, pathTo } from '../../runtime/client.ts';
import { unlessMissing } from '../../runtime/connection.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import { pods } from '../pods.ts';
import { conditionsWith, evictVictims } from './evictions.ts';
import type { Decision } from './plan.ts';
import type { Progress, WriteResult } from './progress.ts';
import type { PendingPod } from './summaries.ts';
import type { Reservation } from './volume-binding.ts';

const MAX_EVENT_MESSAGE = 1024;

const failedScheduling = (message: string): EventText => ({
  component,
  action: 'Scheduling',
  reason: 'FailedScheduling',
  message: message.length > MAX_EVENT_MESSAGE ? `${message.slice(0, MAX_EVENT_MESSAGE - 4)} ...` : message,
});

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

async function setUnscheduled(
  cluster: ControllerClient,
  pod: PendingPod,
  reason: string,
  message: string,
): Promise<void> {
  const { object, nominated } = pod;
  if (isReported(pod, message) && isNominationStored(pod)) return;
  const conditions = conditionsWith(cluster, object, { type: 'PodScheduled', status: 'False', reason, message });
  await cluster.patch(pods, object, { status: { conditions, nominatedNodeName: nominated || null } }, 'status');
}

async function bind(cluster: ControllerClient, { object }: PendingPod, node: string): Promise<void> {
  const { name, namespace, uid } = object.metadata;
  const target = { kind: 'Node', name: node };
  const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name, namespace, uid }, target };
  if ((await unlessMissing(cluster.api.create(pathTo(pods, object, 'binding'), binding))) === undefined) return;
  const message = `Successfully assigned ${namespace}/${name} to ${node}`;
  await inform(cluster, object, { component, action: 'Binding', reason: 'Scheduled', message });
}

/** The write that binds the claims wakes the scheduler again. */
async function awaitVolumes(
  cluster: ControllerClient,
  pod: PendingPod,
  reservations: readonly Reservation[],
): Promise<void> {
  if (!isNominationStored(pod))
    await cluster.patch(pods, pod.object, { status: { nominatedNodeName: pod.nominated } }, 'status');
  for (const { resource, object, patch } of reservations) await cluster.patch(core(resource), object, patch);
}

async function write(cluster: ControllerClient, decision: Decision, progress: Progress): Promise<void> {
  const { pod } = decision;
  if (decision.type === 'bind') return bind(cluster, pod, decision.node);
  if (decision.type === 'await-volumes') return awaitVolumes(cluster, pod, decision.reservations);
  if (!isReported(pod, decision.message)) await warn(cluster, pod.object, failedScheduling(decision.message));
  // The nomination comes first, so that a restart does not find other victims elsewhere.
  const nomination = setUnscheduled(cluster, pod, 'Unschedulable', decision.message);
  if (decision.type === 'preempt' && (await nomination.then(() => true, isRejection)))
    await evictVictims(cluster, decision, progress);
  await nomination;
}

/** Never rejects. */
export async function carryOut(
  cluster: ControllerClient,
  decision: Decision,
  progress: Progress,
): Promise<WriteResult> {
  try {
    await write(cluster, decision, progress);
    return 'written';
  } catch (error) {
    if (isLostRace(error)) return 'outdated';
    const { pod, type } = decision;
    if (!(error instanceof ApiError) || error.kind === 'throttled') logLimited('control loop', `scheduler: ${error}`);
    else {
      const message = type === 'bind' ? `running Bind plugin "DefaultBinder": ${error.message}` : error.message;
      await warn(cluster, pod.object, failedScheduling(message));
      if (type === 'bind' || type === 'await-volumes') return { refusal: message };
    }
    return 'failed';
  }
}

/** Reports a refused placement, and clears the nomination. Never rejects: the pod is retried anyway. */
export async function reportRefusal(cluster: ControllerClient, pod: PendingPod, message: string): Promise<void> {
  try {
    const object = await cluster.get(pods, pod.shape.namespace, pod.name);
    if (object?.metadata.uid === pod.uid && awaitsScheduling(object))
      await setUnscheduled(cluster, { ...pod, object, nominated: '' }, 'SchedulerError', message);
  } catch (error) {
    if (!(error instanceof ApiError)) logLimited('control loop', `scheduler: ${error}`);
  }
}
