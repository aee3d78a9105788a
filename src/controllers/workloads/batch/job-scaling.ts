/** Which pods a Job creates and deletes. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { int, mapOf, present } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { BURST, burstOf } from '../pods.ts';
import { delayAfter } from './job-memory.ts';
import { awaitsTermination, isIndexed, isSuspended, type JobPod, newIndexedPod, newPod } from './job-pods.ts';
import type { Progress } from './job-progress.ts';

export interface Scaling {
  create: readonly KubeObject[];
  /** Surplus pods. They lose the finalizer first, or they would count as failed. */
  remove: readonly JobPod[];
  /** The active pods of a Job that is ending. */
  stop: readonly JobPod[];
  /** When a delayed pod is due. */
  due: number;
}

const UNCHANGED: Scaling = { create: [], remove: [], stop: [], due: Infinity };

const byRank = (a: JobPod, b: JobPod): number =>
  a.rank.map((value, i) => value - b.rank[i]!).find((difference) => difference !== 0) ?? 0;

function wantedActive({ job, succeeded }: Progress, active: number): number {
  const { completions, parallelism } = mapOf(job.spec);
  if (isSuspended(job)) return 0;
  if (!present(completions)) return succeeded > 0 ? active : int(parallelism);
  return Math.max(0, Math.min(int(completions) - succeeded, int(parallelism)));
}

/** Pods with a wrong or duplicate index, and then as many as are still too many. */
function surplusOf(job: KubeObject, active: readonly JobPod[], wanted: number): JobPod[] {
  const indexes = new Set(active.map(({ index }) => index));
  if (active.length <= wanted && (!isIndexed(job) || (indexes.size === active.length && !indexes.has(-1)))) return [];
  // One without the finalizer is left from an interrupted removal, and its result would not count.
  const ranked = active.toSorted((a, b) => Number(a.tracked) - Number(b.tracked) || byRank(a, b));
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
    ...UNCHANGED,
    create: pending.filter(({ due }) => due <= now).map(({ index, last }) => newIndexedPod(job, index, last)),
    due: Math.min(...pending.map(({ due }) => due).filter((due) => due > now)),
  };
}

/** No pod is created before `retryAt`. */
export function planScaling(progress: Progress, retryAt: number, now: number): Scaling {
  const { job, pods, verdict } = progress;
  const active = pods.filter((pod) => pod.active);
  if (verdict !== undefined) return { ...UNCHANGED, stop: active };
  if (isDeleting(job)) return UNCHANGED;
  const wanted = wantedActive(progress, active.length);
  const surplus = surplusOf(job, active, wanted);
  if (surplus.length > 0) return { ...UNCHANGED, remove: surplus.slice(0, BURST) };
  const running = pods.filter((pod) => pod.active || (pod.terminating && awaitsTermination(job)));
  const missing = Math.min(wanted - running.length, burstOf(job));
  if (missing <= 0) return UNCHANGED;
  if (retryAt > now) return { ...UNCHANGED, due: retryAt };
  if (isIndexed(job)) return fillIndexes(progress, running, missing, now);
  return { ...UNCHANGED, create: Array(missing).fill(newPod(job)) };
}
