/** Which pods a Job creates and deletes while its outcome is open. */
import { int, mapOf, present } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { isDeleting } from '../../../../src/resources/controlled.ts';
import { BURST, burstOf, inDeletionOrder } from '../pods.ts';
import {
  awaitsTermination,
  isIndexed,
  isSuspended,
  type JobPod,
  limitsEachIndex,
  newIndexedPod,
  newPod,
} from './job-pods.ts';
import type { Progress } from './job-progress.ts';

export const FIRST_DELAY_MS = 10_000;
const MAX_DELAY_MS = 600_000;

export interface Scaling {
  create: readonly KubeObject[];
  remove: readonly JobPod[];
  /** When a delayed pod is due. */
  due: number;
}

export const UNCHANGED: Scaling = { create: [], remove: [], due: Infinity };

const delayAfter = (failures: number): number => Math.min(FIRST_DELAY_MS * 2 ** (failures - 1), MAX_DELAY_MS);

/** Follows from the failures since the last success. A deleted pod without the finalizer may have been scaled away. */
function retryTime(pods: readonly JobPod[]): number {
  const known = pods.filter(({ tracked, deletedAt }) => tracked || deletedAt === undefined);
  const latest = (some: readonly JobPod[]): number => some.reduce((last, pod) => Math.max(last, pod.finishedAt), 0);
  const lastSuccess = latest(known.filter((pod) => pod.succeeded));
  const failures = known.filter((pod) => pod.failed && pod.finishedAt > lastSuccess);
  return failures.length === 0 ? 0 : latest(failures) + delayAfter(failures.length);
}

function wantedActive({ job, succeeded }: Progress, active: number): number {
  const { completions, parallelism } = mapOf(job.spec);
  if (isSuspended(job)) return 0;
  if (!present(completions)) return succeeded > 0 ? active : int(parallelism);
  return Math.max(0, Math.min(int(completions) - succeeded, int(parallelism)));
}

/** Pods with a wrong or duplicate index, and then as many as are still too many. */
function surplusOf(job: KubeObject, active: readonly JobPod[], wanted: number, now: number): JobPod[] {
  const byObject = new Map(active.map((pod) => [pod.object, pod]));
  // One without the finalizer is left from an interrupted removal, and its result would not count.
  const ranked = inDeletionOrder([...byObject.keys()], now)
    .map((object) => byObject.get(object)!)
    .sort((a, b) => Number(a.tracked) - Number(b.tracked));
  const best = new Map(ranked.map((pod) => [pod.index, pod]));
  const isMisplaced = (pod: JobPod): boolean => isIndexed(job) && (pod.index < 0 || best.get(pod.index) !== pod);
  const misplaced = ranked.filter(isMisplaced);
  const all = [...misplaced, ...ranked.filter((pod) => !isMisplaced(pod))];
  return all.slice(0, Math.max(misplaced.length, active.length - wanted));
}

function fillIndexes(progress: Progress, running: readonly JobPod[], count: number, now: number): Scaling {
  const { job, succeededIndexes, failedIndexes, awaitingRetry } = progress;
  const taken = succeededIndexes.union(failedIndexes).with(running.map(({ index }) => index).filter((i) => i >= 0));
  const pending = taken.firstMissing(count, int(mapOf(job.spec).completions)).map((index) => {
    const last = awaitingRetry.get(index);
    return { index, last, due: last ? last.finishedAt + delayAfter(last.failures + last.ignoredFailures + 1) : 0 };
  });
  return {
    create: pending.filter(({ due }) => due <= now).map(({ index, last }) => newIndexedPod(job, index, last)),
    remove: [],
    due: Math.min(...pending.map(({ due }) => due).filter((due) => due > now)),
  };
}

export function planScaling(progress: Progress, now: number): Scaling {
  const { job, pods, verdict } = progress;
  if (verdict !== undefined || isDeleting(job)) return UNCHANGED;
  const active = pods.filter((pod) => pod.active);
  const wanted = wantedActive(progress, active.length);
  const surplus = surplusOf(job, active, wanted, now);
  if (surplus.length > 0) return { ...UNCHANGED, remove: surplus.slice(0, BURST) };
  const running = pods.filter((pod) => pod.active || (pod.terminating && awaitsTermination(job)));
  const missing = Math.min(wanted - running.length, burstOf(job));
  if (missing <= 0) return UNCHANGED;
  const due = limitsEachIndex(job) ? 0 : retryTime(pods);
  if (due > now) return { ...UNCHANGED, due };
  if (isIndexed(job)) return fillIndexes(progress, running, missing, now);
  return { ...UNCHANGED, create: Array(missing).fill(newPod(job)) };
}
