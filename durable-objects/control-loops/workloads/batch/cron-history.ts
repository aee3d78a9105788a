/** What the Jobs of a CronJob mean for its status, and which of them are too old to keep. */
import { at, int, mapOf, objects, present, text } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { formatTime } from '../../../../src/api/time.ts';
import { isDeleting } from '../../../../src/resources/controlled.ts';
import { finalConditionOf } from '../../../../src/resources/workload-triggers/batch.ts';
import { controllerOf } from '../../../../src/resources/workload-triggers/types.ts';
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

export const jobNameOf = ({ metadata }: KubeObject, time: number): string =>
  `${metadata.name}-${Math.floor(time / 60_000)}`;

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

/** Created by a run of the controller that ended before it wrote the status. */
export const isUnrecorded = (cronJob: KubeObject, { scheduledAt }: Run, now: number): boolean =>
  scheduledAt !== undefined && scheduledAt <= now && scheduledAt > statusTime(cronJob, 'lastScheduleTime');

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
  const existing = new Set(runs.map(({ job }) => job.metadata.uid));
  for (const [uid, { name }] of references) {
    if (existing.has(uid)) continue;
    references.delete(uid);
    events.push({ type: 'Normal', reason: 'MissingJob', message: `Active job went missing: ${name}` });
  }
  for (const run of runs) {
    const { name, uid = '' } = run.job.metadata;
    if (isUnrecorded(cronJob, run, now)) {
      references.set(uid, referenceTo(run.job));
      lastScheduleTime = Math.max(lastScheduleTime, run.scheduledAt!);
    }
    if (run.outcome === 'Complete') lastSuccessfulTime = Math.max(lastSuccessfulTime, run.completedAt);
    if (run.outcome === '' && !references.has(uid)) {
      const message = `Saw a job that the controller did not create or forgot: ${name}`;
      events.push({ type: 'Warning', reason: 'UnexpectedJob', message });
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

export function beyondHistoryLimits(cronJob: KubeObject, runs: readonly Run[]): KubeObject[] {
  const { successfulJobsHistoryLimit, failedJobsHistoryLimit } = mapOf(cronJob.spec);
  return Object.entries({ Complete: successfulJobsHistoryLimit, Failed: failedJobsHistoryLimit }).flatMap(
    ([outcome, limit]) =>
      runs
        .filter((run) => run.isHistory && run.outcome === outcome)
        .sort((a, b) => b.startedAt - a.startedAt || (a.job.metadata.name! < b.job.metadata.name! ? 1 : -1))
        .slice(present(limit) ? int(limit) : Infinity)
        .map(({ job }) => job)
        .reverse(),
  );
}
