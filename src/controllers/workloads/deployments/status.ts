/** The status of a Deployment, and its conditions. */
import { at, condition, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { allOf, type SetSummary, type Sets } from './revisions.ts';
import { limitsOf, sum, totalReplicas } from './scaling.ts';

const PROGRESSING = 'Progressing';
const FAILURE = 'ReplicaFailure';
const COMPLETED = 'NewReplicaSetAvailable';
const TIMED_OUT = 'ProgressDeadlineExceeded';
const PAUSED = 'DeploymentPaused';
/** The value that means "no deadline". */
const MAX_INT32 = 2 ** 31 - 1;

export interface Progress {
  status: 'True' | 'False' | 'Unknown';
  reason: string;
  message: string;
}

const without = (status: JsonObject, type: string): JsonObject => ({
  ...status,
  conditions: objects(status.conditions).filter((one) => one.type !== type),
});

/** A changed condition moves to the end. A new message alone is no change, unless `renew` is set. */
function withCondition(status: JsonObject, next: JsonObject, time: string, renew = false): JsonObject {
  const type = text(next.type);
  const before = condition(status.conditions, type);
  const isSameStatus = before !== undefined && before.status === next.status;
  if (isSameStatus && before.reason === next.reason && !renew) return status;
  const lastTransitionTime = isSameStatus ? before.lastTransitionTime : time;
  const others = objects(without(status, type).conditions);
  return { ...status, conditions: [...others, { ...next, lastUpdateTime: time, lastTransitionTime }] };
}

const deadlineSeconds = (deployment: KubeObject): number => int(at(deployment, 'spec', 'progressDeadlineSeconds'));

const progressOf = (status: JsonObject): JsonObject | undefined => condition(status.conditions, PROGRESSING);

/** Only a Deployment with a deadline reports its progress. */
export function withProgress(deployment: KubeObject, status: JsonObject, progress: Progress, now: Date): JsonObject {
  if (deadlineSeconds(deployment) === MAX_INT32) return status;
  const renew = progress.reason === 'ReplicaSetUpdated';
  return withCondition(status, { type: PROGRESSING, ...progress }, formatTime(now), renew);
}

/** The stored status, with a pause, its end or a newly found set noted. Time in a pause does not count against the deadline. */
export function statusBefore(deployment: KubeObject, current: SetSummary | undefined, now: Date): JsonObject {
  const status = mapOf(deployment.status);
  const before = progressOf(status);
  const isPaused = at(deployment, 'spec', 'paused') === true;
  const note = (progress: Progress): JsonObject => withProgress(deployment, status, progress, now);
  if (before?.reason === TIMED_OUT) return status;
  if (isPaused) return note({ status: 'Unknown', reason: PAUSED, message: 'Deployment is paused' });
  if (before?.reason === PAUSED)
    return note({ status: 'Unknown', reason: 'DeploymentResumed', message: 'Deployment is resumed' });
  if (before !== undefined || current === undefined) return status;
  return note({ status: 'True', reason: 'FoundNewReplicaSet', message: `Found new replica set "${current.name}"` });
}

/** Unknown while a set's controller does not report it. */
function terminating(all: readonly SetSummary[]): number | undefined {
  const isKnown = ({ status }: SetSummary): boolean =>
    status.terminatingReplicas !== undefined || int(status.observedGeneration) === 0;
  return all.every(isKnown) ? sum(all, ({ status }) => int(status.terminatingReplicas)) : undefined;
}

/** The status with its counts and availability up to date. Go leaves out a count of 0. */
export function withCounts(
  deployment: KubeObject,
  before: JsonObject,
  sets: Sets,
  { now, countsTerminating }: { now: Date; countsTerminating: boolean },
): JsonObject {
  const all = allOf(sets);
  const total = (field: string): number => sum(all, ({ status }) => int(status[field]));
  const status = {
    observedGeneration: deployment.metadata.generation,
    replicas: total('replicas') || undefined,
    updatedReplicas: int(sets.current?.status.replicas) || undefined,
    readyReplicas: total('readyReplicas') || undefined,
    availableReplicas: total('availableReplicas') || undefined,
    unavailableReplicas: Math.max(0, totalReplicas(all) - total('availableReplicas')) || undefined,
    terminatingReplicas: countsTerminating ? terminating(all) : undefined,
    conditions: before.conditions,
    collisionCount: before.collisionCount,
  };
  const availability =
    total('availableReplicas') >= limitsOf(deployment).minAvailable
      ? { status: 'True', reason: 'MinimumReplicasAvailable', message: 'Deployment has minimum availability.' }
      : {
          status: 'False',
          reason: 'MinimumReplicasUnavailable',
          message: 'Deployment does not have minimum availability.',
        };
  return withCondition(status, { type: 'Available', ...availability }, formatTime(now));
}

export const isComplete = (deployment: KubeObject, status: JsonObject): boolean =>
  [status.replicas, status.updatedReplicas, status.availableReplicas].every(
    (count) => int(count) === int(at(deployment, 'spec', 'replicas')),
  );

function hasAdvanced(before: JsonObject, status: JsonObject): boolean {
  const outdated = ({ replicas, updatedReplicas }: JsonObject): number => int(replicas) - int(updatedReplicas);
  const grew = (field: string): boolean => int(status[field]) > int(before[field]);
  return outdated(status) < outdated(before) || ['updatedReplicas', 'readyReplicas', 'availableReplicas'].some(grew);
}

/** When the rollout times out; Infinity if it is over. Times are stored in whole seconds, hence one more. */
export function deadlineOf(deployment: KubeObject, status: JsonObject): number {
  const progress = progressOf(status);
  if (progress === undefined || progress.reason === COMPLETED || progress.reason === TIMED_OUT) return Infinity;
  return (Date.parse(text(progress.lastUpdateTime)) || 0) + (deadlineSeconds(deployment) + 1) * 1000;
}

function progressNow(deployment: KubeObject, status: JsonObject, { current }: Sets, now: Date): Progress | undefined {
  // Losing or gaining pods after a rollout is not another rollout.
  if (progressOf(status)?.reason === COMPLETED && status.replicas === status.updatedReplicas) return undefined;
  const subject = current ? `ReplicaSet "${current.name}"` : `Deployment "${deployment.metadata.name}"`;
  if (isComplete(deployment, status))
    return { status: 'True', reason: COMPLETED, message: `${subject} has successfully progressed.` };
  if (hasAdvanced(mapOf(deployment.status), status))
    return { status: 'True', reason: 'ReplicaSetUpdated', message: `${subject} is progressing.` };
  if (deadlineOf(deployment, status) > now.getTime()) return undefined;
  return { status: 'False', reason: TIMED_OUT, message: `${subject} has timed out progressing.` };
}

/** Adds the progress of the rollout, and a set's failure to create or delete pods, to a status with current counts. */
export function withRollout(deployment: KubeObject, counted: JsonObject, sets: Sets, now: Date): JsonObject {
  const progress = progressNow(deployment, counted, sets, now);
  const tracked = deadlineSeconds(deployment) === MAX_INT32 ? without(counted, PROGRESSING) : counted;
  const status = progress ? withProgress(deployment, tracked, progress, now) : tracked;
  const failure = [sets.current, ...sets.old].map((set) => condition(set?.status.conditions, FAILURE)).find(Boolean);
  return failure ? withCondition(status, failure, text(failure.lastTransitionTime)) : without(status, FAILURE);
}

const COUNTS = [
  'replicas',
  'updatedReplicas',
  'readyReplicas',
  'availableReplicas',
  'unavailableReplicas',
  'terminatingReplicas',
];

/** The part of a status that changes with each pod. */
export type Tally = { counts: Record<string, number | undefined>; progressedAt: string };

export const tallyOf = (status: JsonObject): Tally => ({
  counts: Object.fromEntries(
    COUNTS.map((field) => [field, status[field] === undefined ? undefined : int(status[field])]),
  ),
  progressedAt: text(progressOf(status)?.lastUpdateTime),
});

export function withTally(status: JsonObject, { counts, progressedAt }: Tally): JsonObject {
  const conditions = objects(status.conditions).map((one) =>
    one.type === PROGRESSING ? { ...one, lastUpdateTime: progressedAt } : one,
  );
  return { ...status, ...counts, conditions };
}

/** The order of the conditions does not count, since progress moves its condition to the end. */
export function differsInTallyOnly(before: JsonObject, status: JsonObject): boolean {
  const byType = ({ conditions, ...rest }: JsonObject): JsonObject => ({
    ...rest,
    conditions: objects(conditions).sort((a, b) => (text(a.type) < text(b.type) ? -1 : 1)),
  });
  const tally = tallyOf(status);
  return (
    !deepEqual(tallyOf(before), tally) && deepEqual(byType(withTally(before, tally)), byType(withTally(status, tally)))
  );
}
