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
import { ClaimRefusal, PRE_BIND, releaseClaim, reserveClaims } from './claim-writes.ts';
import { conditionsWith, evictVictims } from './evictions.ts';
import type { Decision } from './plan.ts';
import { bindingFailure } from './pod-claims.ts';
import type { Progress, WriteResult } from './progress.ts';
import type { PendingPod } from './summaries.ts';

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
  if (decision.type === 'prepare') {
    const { reservations, claims } = decision;
    return reservations.length + (claims?.reservations.length ?? 0) > 0 || claims?.extended !== undefined;
  }
  if (decision.type === 'wait' && decision.release !== undefined) return true;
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

/** The write that binds a volume's claim, or that meets a binding condition, wakes the scheduler again. */
async function prepare(
  cluster: ControllerClient,
  { pod, reservations, claims }: Extract<Decision, { type: 'prepare' }>,
  { fence }: Progress,
): Promise<void> {
  if (!isNominationStored(pod))
    await cluster.patch(pods, pod.object, { status: { nominatedNodeName: pod.nominated } }, 'status');
  for (const { resource, object, patch } of reservations) await cluster.patch(core(resource), object, patch);
  if (claims !== undefined) await reserveClaims(cluster, pod, claims, fence);
  if (!claims?.awaitsConditions) return;
  const message = `waiting for binding conditions for device on node ${pod.nominated}`;
  await inform(cluster, pod.object, { component, action: 'Scheduling', reason: 'BindingConditionsPending', message });
}

async function write(cluster: ControllerClient, decision: Decision, progress: Progress): Promise<void> {
  const { pod } = decision;
  if (decision.type === 'bind') {
    if (decision.claims !== undefined) await reserveClaims(cluster, pod, decision.claims, progress.fence);
    return bind(cluster, pod, decision.node);
  }
  if (decision.type === 'prepare') return prepare(cluster, decision, progress);
  if (decision.type === 'wait' && decision.release !== undefined) {
    await releaseClaim(cluster, pod, decision.release);
    const failure = bindingFailure(decision.release, cluster.now);
    if (failure !== undefined) await warn(cluster, pod.object, failedScheduling(PRE_BIND + failure));
  }
  if (!isReported(pod, decision.message)) await warn(cluster, pod.object, failedScheduling(decision.message));
  // The nomination comes first, so that a restart does not find other victims elsewhere.
  const reason = decision.type === 'wait' && decision.isError ? 'SchedulerError' : 'Unschedulable';
  const nomination = setUnscheduled(cluster, pod, reason, decision.message);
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
    return decision.type === 'wait' && decision.release !== undefined ? 'released' : 'written';
  } catch (error) {
    if (isLostRace(error)) return 'outdated';
    const { pod, type } = decision;
    if (!(error instanceof ApiError) || error.kind === 'throttled') logLimited('control loop', `scheduler: ${error}`);
    else {
      const isOfBinding = type === 'bind' && !(error instanceof ClaimRefusal);
      const message = isOfBinding ? `running Bind plugin "DefaultBinder": ${error.message}` : error.message;
      await warn(cluster, pod.object, failedScheduling(message));
      if (type === 'bind' || type === 'prepare') return { refusal: message };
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
