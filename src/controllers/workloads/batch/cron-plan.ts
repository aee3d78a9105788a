/** Whether a CronJob starts a Job now, and when to look again. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { jobNameOf } from '../../../apiserver/resources/workload-triggers/batch.ts';
import { at, int, mapOf, present, text, textOr } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isTimeZone, parseSchedule, scheduleError } from '../../../machinery/validation/batch/cron.ts';
import { controllerReference } from '../adoption.ts';
import { type History, SCHEDULED_AT } from './cron-history.ts';
import { formatIn, timetableOf, type Zone, zoneNamed } from './cron-times.ts';
import type { JobEvent } from './job-events.ts';

export interface CronPlan {
  start?: { time: number; job: KubeObject };
  events: JobEvent[];
  /** Infinity where only a write can start another run. */
  next: number;
}

const warning = (reason: string, message: string): JobEvent => ({ type: 'Warning', reason, message });
const halted = (...events: JobEvent[]): CronPlan => ({ events, next: Infinity });

function newJob(cronJob: KubeObject, zone: Zone, time: number): KubeObject {
  const template = mapOf(at(cronJob, 'spec', 'jobTemplate'));
  const { labels, annotations } = mapOf(template.metadata) as KubeObject['metadata'];
  const metadata = {
    name: jobNameOf(cronJob, time),
    ...(labels && { labels }),
    annotations: { ...annotations, [SCHEDULED_AT]: formatIn(zone, time) },
    ownerReferences: [controllerReference(cronJob)],
  };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: template.spec };
}

export function planRun(cronJob: KubeObject, { active, lastScheduleTime }: History, now: number): CronPlan {
  const spec = mapOf(cronJob.spec);
  if (isDeleting(cronJob)) return halted();
  const timeZone = textOr(spec.timeZone, 'UTC');
  if (!isTimeZone(timeZone))
    return halted(warning('UnknownTimeZone', `invalid timeZone: "${timeZone}": unknown time zone ${timeZone}`));
  if (spec.suspend === true) return halted();
  const source = text(spec.schedule);
  const quoted = JSON.stringify(source);
  const fault = scheduleError(source);
  if (fault !== undefined) return halted(warning('UnparseableSchedule', `unparseable schedule: ${quoted} : ${fault}`));

  const events: JobEvent[] = [];
  if (source.includes('TZ')) {
    const message = `CRON_TZ or TZ used in schedule ${quoted} is not officially supported, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details`;
    events.push(warning('UnsupportedSchedule', message));
  }
  const schedule = parseSchedule(source);
  const zone = zoneNamed(timeZone);
  const { due, manyMissed, next } = timetableOf(
    schedule,
    'zone' in schedule && schedule.zone !== undefined ? zoneNamed(schedule.zone) : zone,
    lastScheduleTime || Date.parse(cronJob.metadata.creationTimestamp!),
    present(spec.startingDeadlineSeconds) ? now - int(spec.startingDeadlineSeconds) * 1000 : 0,
    now,
  );
  if (due === undefined && next === Infinity) {
    const message = `invalid schedule: ${source} : time difference between two schedules is less than 1 second`;
    return halted(...events, warning('InvalidSchedule', message));
  }
  if (manyMissed) {
    const message = 'too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew';
    events.push(warning('TooManyMissedTimes', message));
  }
  if (due === undefined || active.some(({ name }) => name === jobNameOf(cronJob, due))) return { events, next };
  if (spec.concurrencyPolicy === 'Forbid' && active.length > 0) {
    const message = 'Not starting job because prior execution is running and concurrency policy is Forbid';
    return { events: [...events, { type: 'Normal', reason: 'JobAlreadyActive', message }], next };
  }
  return { start: { time: due, job: newJob(cronJob, zone, due) }, events, next };
}
