/**
 * The next status of a Job. A finished pod counts exactly once, in three writes: its uid is listed as uncounted, it loses
 * the tracking finalizer, and the next run moves it from the list to the counter.
 */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, int, mapOf, objects, present } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { BURST } from '../pods.ts';
import type { JobEvent } from './job-events.ts';
import { isIgnored, isIndexed, isSuspended, type JobPod, limitsEachIndex } from './job-pods.ts';
import { completionOf, isTrue, type Progress, uncountedOf, type Verdict } from './job-progress.ts';
import type { Scaling } from './job-scaling.ts';

export interface Report {
  status: JsonObject;
  events: JobEvent[];
  /** These lose the finalizer once the status is stored. */
  release: JobPod[];
  /** When a deadline or a delay ends. */
  due: number;
}

interface Transition {
  changes: JsonObject;
  events: JobEvent[];
}

const NO_TRANSITION: Transition = { changes: {}, events: [] };

/** Go leaves out zeros and empty lists. */
const unlessZero = (count: number): number | undefined => count || undefined;
const unlessEmpty = (uids: string[]): string[] | undefined => (uids.length > 0 ? uids : undefined);

function withCondition(conditions: readonly JsonObject[], next: JsonObject, time: string): JsonObject[] {
  const stamped = { ...next, lastProbeTime: time, lastTransitionTime: time };
  const position = conditions.findIndex(({ type }) => type === next.type);
  return position < 0 ? [...conditions, stamped] : conditions.with(position, stamped);
}

function countersOf(progress: Progress, release: readonly JobPod[], verdict: Verdict | undefined): JsonObject {
  const { job, pods, unrecorded, succeededIndexes, failedIndexes } = progress;
  const tracked = new Set(pods.filter((pod) => pod.tracked).map(({ uid }) => uid));
  const advance = (outcome: 'succeeded' | 'failed', test: (pod: JobPod) => boolean): [number, string[]] => {
    const listed = uncountedOf(job, outcome);
    const remaining = listed.filter((uid) => tracked.has(uid));
    const added = release.filter((pod) => unrecorded.has(pod) && test(pod)).map(({ uid }) => uid);
    return [int(at(job, 'status', outcome)) + listed.length - remaining.length, [...remaining, ...added]];
  };
  const [succeeded, successes] = advance('succeeded', (pod) => pod.succeeded && !isIndexed(job));
  const hasFailed = (pod: JobPod): boolean =>
    verdict?.type === 'FailureTarget' || (pod.failed && !(progress.wasDecided && pod.deletedAt !== undefined));
  const [failed, failures] = advance('failed', (pod) => !pod.succeeded && !isIgnored(pod) && hasFailed(pod));
  return {
    succeeded: unlessZero(isIndexed(job) ? succeededIndexes.size : succeeded),
    failed: unlessZero(failed),
    completedIndexes: String(succeededIndexes) || undefined,
    failedIndexes: limitsEachIndex(job) ? String(failedIndexes) : undefined,
    uncountedTerminatedPods: { succeeded: unlessEmpty(successes), failed: unlessEmpty(failures) },
  };
}

function suspension(job: KubeObject, time: string, clearsStartTime: boolean): Transition {
  const suspend = isSuspended(job);
  if (isDeleting(job) || suspend === isTrue(job, 'Suspended')) return NO_TRANSITION;
  const reason = suspend ? 'Suspended' : 'Resumed';
  const message = `Job ${reason.toLowerCase()}`;
  const next = { type: 'Suspended', status: suspend ? 'True' : 'False', reason: `Job${reason}`, message };
  const changes = {
    conditions: withCondition(objects(at(job, 'status', 'conditions')), next, time),
    ...(suspend ? clearsStartTime && { startTime: undefined } : { startTime: time }),
  };
  return { changes, events: [{ type: 'Normal', reason, message }] };
}

function ending({ job, succeeded }: Progress, verdict: Verdict, time: string, isOver: boolean): Transition {
  const { reason, message } = verdict;
  const before = objects(at(job, 'status', 'conditions'));
  const interim = isTrue(job, verdict.type) ? before : withCondition(before, { ...verdict, status: 'True' }, time);
  if (!isOver) return { changes: { conditions: interim }, events: [] };
  const type = verdict.type === 'FailureTarget' ? 'Failed' : 'Complete';
  const completions = at(job, 'spec', 'completions');
  const changes = {
    conditions: withCondition(interim, { type, status: 'True', reason, message }, time),
    // The API requires it, also of a Job that ends while suspended.
    ...(completions !== 0 && { startTime: at(job, 'status', 'startTime') ?? time }),
  };
  if (type === 'Failed') return { changes, events: [{ type: 'Warning', reason, message }] };
  const events: JobEvent[] = [{ type: 'Normal', reason: 'Completed', message: 'Job completed' }];
  if (present(completions) && succeeded > int(completions)) {
    const message = 'Too many succeeded pods running after completion count reached';
    events.unshift({ type: 'Warning', reason: 'TooManySucceededPods', message });
  }
  return { changes: { ...changes, completionTime: time }, events };
}

/** `applied` is the scaling that this run has carried out. */
export function reportOf(progress: Progress, applied: Scaling, now: number, clearsStartTime: boolean): Report {
  const { job, awaitingRetry } = progress;
  const time = formatTime(new Date(now));
  const [removed, stopped] = [new Set(applied.remove), new Set(applied.stop)];
  const pods = progress.pods.filter((pod) => !removed.has(pod));
  const running = new Set(pods.filter((pod) => pod.active && !stopped.has(pod)));
  const active = running.size + applied.create.length;
  const terminating = pods.filter((pod) => pod.terminating).length + removed.size + stopped.size;
  const verdict = progress.verdict ?? completionOf(progress, active);

  const tracked = pods.filter((pod) => pod.tracked);
  const isDone = (pod: JobPod): boolean =>
    isDeleting(job) ||
    (verdict === undefined ? pod.succeeded || (pod.failed && awaitingRetry.get(pod.index) !== pod) : !running.has(pod));
  const counted = tracked.filter(isDone).slice(0, BURST);

  // As upstream, a verdict shows only once every pod is stopped.
  const { changes, events } =
    verdict === undefined
      ? suspension(job, time, clearsStartTime)
      : active > 0
        ? NO_TRANSITION
        : ending(progress, verdict, time, terminating + tracked.length === 0);
  const status = {
    ...(!isSuspended(job) && { startTime: time }),
    ...mapOf(job.status),
    ...countersOf(progress, counted, verdict),
    active: unlessZero(active),
    ready: [...running].filter((pod) => pod.ready).length,
    terminating,
    ...changes,
  };
  // The deletion has changed a stopped pod, and wakes the run that releases it.
  const release = counted.filter((pod) => !stopped.has(pod));
  return { status, events, release, due: verdict === undefined ? Math.min(progress.deadline, applied.due) : Infinity };
}
