/** The work of the batch controllers, besides what `owners.ts` gives them. */
import { at, int, objects, present, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork as work } from '../../../protocol/services/controller-work.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { edited, inNamespace, isNew, type Triggered } from '../change.ts';
import { controllerOf, hasFinalizer, isDeleting } from '../controlled.ts';
import type { Triggers, WorkloadChange } from './types.ts';

export const JOB_TRACKING = 'batch.kubernetes.io/job-tracking';
export const TTL_ACCOUNT = 'ttl-after-finished-controller';
export const CRON_JOB_ACCOUNT = 'cronjob-controller';

export const jobNameOf = ({ metadata }: KubeObject, time: number): string =>
  `${metadata.name}-${Math.floor(time / 60_000)}`;

/** The condition that ended a Job. */
export const finalConditionOf = (job: KubeObject): JsonObject | undefined =>
  objects(at(job, 'status', 'conditions')).find(
    ({ type, status }) => (type === 'Complete' || type === 'Failed') && status === 'True',
  );

/** When a finished Job is to be deleted; Infinity for any other. */
export function expiryOf(job: KubeObject | undefined): number {
  const ttl = at(job, 'spec', 'ttlSecondsAfterFinished');
  if (job === undefined || !present(ttl) || isDeleting(job)) return Infinity;
  const finished = Date.parse(text(finalConditionOf(job)?.lastTransitionTime));
  return Number.isNaN(finished) ? Infinity : finished + int(ttl) * 1000;
}

/** `NAMESPACE/NAME/pod`: a pod whose tracking finalizer perhaps no Job will remove. */
function strayPod(change: WorkloadChange): Triggered {
  const { object: pod } = change;
  if (!hasFinalizer(pod, JOB_TRACKING) || (controllerOf(pod) !== undefined && !isDeleting(pod))) return [];
  const fields = ['deletionTimestamp', 'ownerReferences', 'labels', 'finalizers'];
  const changed = isNew(change) || fields.some((field) => edited(change, 'metadata', field));
  return [changed && work('job', `${inNamespace(pod)}/pod`)];
}

/** `NAMESPACE/UID/gone`: the pods of a deleted Job. The Job's own item ends its waits and removes its note. */
function deletedJob({ object: job, gone }: WorkloadChange): Triggered {
  if (!gone || finalConditionOf(job) !== undefined) return [];
  return [work('job', `${inNamespace(job, job.metadata.uid)}/gone`), work('job', inNamespace(job))];
}

function expiry({ object, old, gone, writer }: WorkloadChange): Triggered {
  const changed = expiryOf(object) !== expiryOf(gone ? undefined : old);
  return [changed && writer !== controllerUser(TTL_ACCOUNT) && work('ttl-after-finished', inNamespace(object))];
}

/** As upstream, a new schedule or time zone does not wake the controller at once: `NAMESPACE/NAME/edited` does, later. */
function cronJob(change: WorkloadChange): Triggered {
  const { object, gone, writer } = change;
  const isRescheduled = edited(change, 'spec', 'schedule') || edited(change, 'spec', 'timeZone');
  return [
    (gone || (!isRescheduled && writer !== controllerUser(CRON_JOB_ACCOUNT))) && work('cronjob', inNamespace(object)),
    (gone || isRescheduled) && work('cronjob', `${inNamespace(object)}/edited`),
  ];
}

/** An expired Job waits until its CronJob's status shows that run. */
function recordedRun(change: WorkloadChange): Triggered {
  if (!edited(change, 'status', 'lastScheduleTime')) return [];
  const { object } = change;
  const name = jobNameOf(object, Date.parse(text(at(object, 'status', 'lastScheduleTime'))));
  const isActive = objects(at(object, 'status', 'active')).some((reference) => reference.name === name);
  const expires = present(at(object, 'spec', 'jobTemplate', 'spec', 'ttlSecondsAfterFinished'));
  return [(expires || !isActive) && work('ttl-after-finished', inNamespace(object, name))];
}

export const batchTriggers: Triggers = {
  '/Pod': strayPod,
  'batch/Job': (change) => [...deletedJob(change), ...expiry(change)],
  'batch/CronJob': (change) => [...cronJob(change), ...recordedRun(change)],
};
