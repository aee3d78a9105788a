/** What the Jobs of a CronJob mean for its status, and which of them are too old to keep. */

import { controllerOf, isDeleting } from '../../../apiserver/resources/controlled.ts';
import { finalConditionOf, jobNameOf } from '../../../apiserver/resources/workload-triggers/batch.ts';
import { at, int, mapOf, objects, present, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { EVENTS_PER_RUN } from '../pods.ts';
import type { JobEvent } from './job-events.ts';

export const SCHEDULED_AT = 'batch.kubernetes.io/cronjob-scheduled-timestamp';

export interface Run {
  /** Only its identity. */
  job: KubeObject;
  /** Owned, and not being deleted. */
  isHistory: boolean;
  /** `Complete`, `Failed`, or empty. */
  outcome: string;
  startedAt: number;
  completedAt: number;
  /** Undefined for a Job that somebody else made, as by `kubectl create job --from`. */
  scheduledAt: number | undefined;
}

export interface History {
  active: JsonObject[];
  /** 0 for never. */
  lastScheduleTime: number;
  lastSuccessfulTime: number;
}

const statusTime = (object: KubeObject, key: string): number => Date.parse(text(at(object, 'status', key))) || 0;

export function runOf(cronJob: KubeObject, job: KubeObject): Run {
  const { name, namespace, uid, resourceVersion, annotations } = job.metadata;
  const isOwned = controllerOf(job)?.uid === cronJob.metadata.uid;
  const scheduledAt = Date.parse(annotations?.[SCHEDULED_AT] ?? '');
  return {
    job: { metadata: { name, namespace, uid, resourceVersion } as KubeObject['metadata'] },
    isHistory: isOwned && !isDeleting(job),
    outcome: text(finalConditionOf(job)?.type),
    startedAt: statusTime(job, 'startTime') || Number.MAX_SAFE_INTEGER,
    completedAt: statusTime(job, 'completionTime'),
    scheduledAt: isOwned && name === jobNameOf(cronJob, scheduledAt) ? scheduledAt : undefined,
  };
}

/** Finds the Jobs that the controller created, and then could not write to the status. */
export function unrecordedIn(cronJob: KubeObject, now: number): (run: Run) => boolean {
  const recorded = statusTime(cronJob, 'lastScheduleTime');
  return ({ scheduledAt }) => scheduledAt !== undefined && scheduledAt <= now && scheduledAt > recorded;
}

/** Whether this Job is the only record of the last run or the last success. */
export const isOnlyRecord = (cronJob: KubeObject, history: History, run: Run): boolean =>
  (run.scheduledAt === history.lastScheduleTime && run.scheduledAt > statusTime(cronJob, 'lastScheduleTime')) ||
  (run.completedAt === history.lastSuccessfulTime && run.completedAt > statusTime(cronJob, 'lastSuccessfulTime'));

export const referenceTo = ({ metadata: { name, namespace, uid, resourceVersion } }: KubeObject): JsonObject => ({
  apiVersion: 'batch/v1',
  kind: 'Job',
  name,
  namespace,
  uid,
  resourceVersion,
});

export function reviewRuns(
  cronJob: KubeObject,
  runs: readonly Run[],
  now: number,
): { history: History; events: JobEvent[] } {
  const references = new Map(objects(at(cronJob, 'status', 'active')).map((one) => [text(one.uid), one]));
  let lastScheduleTime = statusTime(cronJob, 'lastScheduleTime');
  let lastSuccessfulTime = statusTime(cronJob, 'lastSuccessfulTime');
  const events: JobEvent[] = [];
  let unexpected = 0;
  const existing = new Set(runs.map(({ job }) => job.metadata.uid));
  for (const [uid, { name }] of references) {
    if (existing.has(uid)) continue;
    references.delete(uid);
    events.push({ type: 'Normal', reason: 'MissingJob', message: `Active job went missing: ${name}` });
  }
  const isUnrecorded = unrecordedIn(cronJob, now);
  for (const run of runs) {
    const { name, uid = '' } = run.job.metadata;
    if (isUnrecorded(run)) {
      references.set(uid, referenceTo(run.job));
      lastScheduleTime = Math.max(lastScheduleTime, run.scheduledAt!);
    }
    if (run.outcome === 'Complete') lastSuccessfulTime = Math.max(lastSuccessfulTime, run.completedAt);
    if (run.outcome === '' && !references.has(uid)) {
      const message = `Saw a job that the controller did not create or forgot: ${name}`;
      if (unexpected++ < EVENTS_PER_RUN) events.push({ type: 'Warning', reason: 'UnexpectedJob', message });
    } else if (run.outcome !== '' && references.delete(uid)) {
      const message = `Saw completed job: ${name}, condition: ${run.outcome}`;
      events.push({ type: 'Normal', reason: 'SawCompletedJob', message });
    }
  }
  return { history: { active: [...references.values()], lastScheduleTime, lastSuccessfulTime }, events };
}

export function statusOf({ active, lastScheduleTime, lastSuccessfulTime }: History): JsonObject {
  const format = (time: number): string | undefined => (time > 0 ? formatTime(new Date(time)) : undefined);
  return {
    active: active.length > 0 ? active : undefined,
    lastScheduleTime: format(lastScheduleTime),
    lastSuccessfulTime: format(lastSuccessfulTime),
  };
}

/** Oldest first. */
export function beyondHistoryLimits(cronJob: KubeObject, runs: readonly Run[]): Run[] {
  const { successfulJobsHistoryLimit, failedJobsHistoryLimit } = mapOf(cronJob.spec);
  return Object.entries({ Complete: successfulJobsHistoryLimit, Failed: failedJobsHistoryLimit }).flatMap(
    ([outcome, limit]) => {
      const ended = runs.filter((run) => run.isHistory && run.outcome === outcome);
      if (!present(limit) || ended.length <= int(limit)) return [];
      return ended
        .sort((a, b) => a.startedAt - b.startedAt || (a.job.metadata.name! < b.job.metadata.name! ? -1 : 1))
        .slice(0, ended.length - int(limit));
    },
  );
}
