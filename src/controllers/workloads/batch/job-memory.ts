/** What a Job's controller must remember although the pods that showed it may be gone. */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { backoff } from '../../../util/delay.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type Ending, type JobPod, limitsEachIndex } from './job-pods.ts';
import type { Progress, Verdict } from './job-progress.ts';

const FIRST_DELAY_MS = 10_000;
const MAX_DELAY_MS = 600_000;
const UID_PREFIX = 8;

/** The failures since the last success. */
export interface Streak {
  failures: number;
  lastFailure: number;
  /** Starts of the uids of pods that it includes and that still have the finalizer, so that none is added twice. */
  seen: string[];
}

export interface Memory {
  streak?: Streak | undefined;
  /** Why its pods were stopped. They would otherwise count as failures if the status cannot be written. */
  decision?: { generation: KubeObject['metadata']['generation']; verdict: Verdict } | undefined;
}

const NONE: Streak = { failures: 0, lastFailure: 0, seen: [] };

const keyOf = (item: string): string => `job ${item}`;

export async function recall(cluster: ControllerClient, job: KubeObject): Promise<Memory> {
  const { uid, streak, decision } = (await cluster.notes.get<Memory & { uid: string }>(keyOf(inNamespace(job)))) ?? {};
  if (uid !== job.metadata.uid) return {};
  return { streak, decision: decision?.generation === job.metadata.generation ? decision : undefined };
}

export const remember = (cluster: ControllerClient, job: KubeObject, { streak, decision }: Memory): Promise<void> =>
  cluster.notes.set(keyOf(inNamespace(job)), (streak ?? decision) && { uid: job.metadata.uid, streak, decision });

export const forget = (cluster: ControllerClient, item: string): Promise<void> =>
  cluster.notes.set(keyOf(item), undefined);

export const delayAfter = (failures: number): number => backoff(FIRST_DELAY_MS, failures - 1, MAX_DELAY_MS);

export const retryTime = ({ failures, lastFailure }: Streak = NONE): number =>
  failures === 0 ? 0 : lastFailure + delayAfter(failures);

function extended(streak: Streak, endings: readonly Ending[], now: number): Streak {
  const latest = (some: readonly Ending[]): number => some.reduce((last, pod) => Math.max(last, pod.finishedAt), 0);
  const lastSuccess = latest(endings.filter((pod) => pod.succeeded));
  const before = lastSuccess > 0 ? NONE : streak;
  const failures = endings.filter((pod) => !pod.succeeded && pod.finishedAt > lastSuccess);
  if (failures.length === 0) return before;
  // A node's clock may be ahead.
  return { ...before, failures: before.failures + failures.length, lastFailure: Math.min(now, latest(failures)) };
}

/** Undefined while no pod has failed. Without a streak, one is derived from `all`, the pods that still exist. */
export function nextStreak(
  known: Streak | undefined,
  { job, pods, unrecorded }: Progress,
  all: readonly (JobPod | Ending)[],
  now: number,
): Streak | undefined {
  if (limitsEachIndex(job)) return undefined;
  const idOf = ({ uid }: JobPod): string => uid.slice(0, UID_PREFIX);
  const ended = pods.filter((pod) => pod.tracked && (pod.succeeded || pod.failed));
  const seen = new Set(known?.seen);
  const news = ended.filter((pod) => unrecorded.has(pod) && !seen.has(idOf(pod)));
  const hasFailure = news.some((pod) => pod.failed);
  if (known !== undefined)
    return hasFailure || (known.failures > 0 && news.length > 0)
      ? { ...extended(known, news, now), seen: ended.map(idOf) }
      : known;
  // A deleted pod without the finalizer may have been scaled away.
  const isCounted = (pod: JobPod | Ending): boolean => !('object' in pod) && pod.deletedAt === undefined;
  if (!ended.some((pod) => pod.failed) && !all.some((pod) => !pod.succeeded && isCounted(pod))) return undefined;
  return { ...extended(NONE, [...all.filter(isCounted), ...ended], now), seen: ended.map(idOf) };
}
