/** What the scheduler remembers between runs: the writes in progress, and the pods whose writes failed. */

import { increase } from '../../../util/counts.ts';
import { backoff } from '../../../util/delay.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { AllocationFence } from './allocation-fence.ts';
import type { PlannedAllocation } from './device-state.ts';
import type { Decision } from './plan.ts';
import type { PendingPod } from './summaries.ts';

const NOTE = 'scheduler/backoff';
/** Upstream's `podInitialBackoffSeconds` and `podMaxBackoffSeconds`. */
const FIRST_DELAY_MS = 1_000;
const MAX_DELAY_MS = 10_000;
/** Further pods start their backoff anew after hibernation. */
const MAX_STORED = 500;
/** Writes in progress. The limit for the replicas of one owner leaves room for other pods. */
const MAX_WRITES = 1_024;
const MAX_WRITES_PER_GROUP = 128;

/** `outdated`: the decision rested on objects that have changed. `released`: the pod has given up a claim's devices. */
export type WriteResult = 'written' | 'released' | 'outdated' | 'failed' | { refusal: string };

/** Restricts the planning of a pod whose write is in progress or has failed. */
export interface Hold {
  /** Replaces the stored nomination. Empty if the pod has no room. */
  node?: string;
  isBinding?: boolean;
  /** Only its status may not be written. It is still placed if it fits. */
  isPlanned?: boolean;
  /** The allocations that are being written for it. */
  allocations?: PlannedAllocation[];
}

interface Backoff {
  failures: number;
  failedAt: number;
  until: number;
  hold: Hold;
}

const groupOf = ({ shape }: PendingPod): string => JSON.stringify([shape.namespace, shape.owner ?? shape.labels]);

function holdWhileWriting(decision: Decision): Hold {
  if (decision.type === 'wait') return { isPlanned: decision.release === undefined };
  if (decision.type === 'preempt') return { node: decision.pod.nominated };
  const allocations = decision.claims?.reservations.flatMap(({ planned }) => planned ?? []) ?? [];
  return decision.type === 'bind'
    ? { node: decision.node, isBinding: true, allocations }
    : { node: decision.pod.nominated, allocations };
}

function holdAfter(decision: Decision, result: WriteResult): Hold {
  if (result === 'released') return { node: '' };
  if (decision.type === 'wait' || decision.type === 'preempt') return { isPlanned: true };
  return result === 'outdated' ? {} : { node: '' };
}

export class Progress {
  static readonly #all = new WeakMap<object, Progress>();

  /** Whether a run has been requested that has not started. */
  isWoken = false;
  readonly fence: AllocationFence = new AllocationFence();
  /** With the time at which each began. */
  readonly #writes = new Map<Decision, number>();
  readonly #groups = new Map<string, number>();
  readonly #backoffs: Map<string, Backoff>;
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(backoffs: [string, Backoff][] = []) {
    this.#backoffs = new Map(backoffs);
  }

  /** It lives as long as the cluster's views: until hibernation, a restart or a restore. */
  static async of(cluster: ControllerClient): Promise<Progress> {
    const { views } = cluster.connection.run;
    if (!Progress.#all.has(views)) Progress.#all.set(views, new Progress(await cluster.notes.get(NOTE)));
    return Progress.#all.get(views)!;
  }

  async save(cluster: ControllerClient): Promise<void> {
    await cluster.notes.set(NOTE, this.hasFailures ? [...this.#backoffs].slice(0, MAX_STORED) : undefined);
  }

  get isWriting(): boolean {
    return this.#writes.size > 0;
  }

  /** How many of the writes in progress began after this time. */
  writesAfter(time: number): number {
    return [...this.#writes.values()].filter((startedAt) => startedAt > time).length;
  }

  get hasFailures(): boolean {
    return this.#backoffs.size > 0;
  }

  /** The end of the next delay that is still growing. The queue's own retries cover the others, and let it hibernate. */
  nextRetry(after: number): number {
    return [...this.#backoffs.values()]
      .filter(({ failedAt, until }) => until > after && until - failedAt < MAX_DELAY_MS)
      .reduce((first, { until }) => Math.min(first, until), Infinity);
  }

  /** By uid. */
  holds(now: number): Map<string, Hold> {
    const holds = new Map<string, Hold>();
    for (const [uid, { until, hold }] of this.#backoffs) if (until > now) holds.set(uid, hold);
    for (const write of this.#writes.keys())
      if (write.type !== 'wait' || !holds.has(write.pod.uid)) holds.set(write.pod.uid, holdWhileWriting(write));
    return holds;
  }

  isBinding(uid: string): boolean {
    return [...this.#writes.keys()].some(({ type, pod }) => type === 'bind' && pod.uid === uid);
  }

  /** Sets `failedAt`, and forgets the failures of pods that are neither pending nor held. */
  review(pending: readonly PendingPod[]): void {
    if (!this.hasFailures) return;
    for (const pod of pending) pod.failedAt = this.#backoffs.get(pod.uid)?.failedAt ?? 0;
    const present = new Set([...pending, ...[...this.#writes.keys()].map(({ pod }) => pod)].map(({ uid }) => uid));
    for (const uid of this.#backoffs.keys()) if (!present.has(uid)) this.#backoffs.delete(uid);
  }

  /** Returns false if too many writes are in progress. */
  begin(decision: Decision, now: number): boolean {
    const group = groupOf(decision.pod);
    const count = this.#groups.get(group) ?? 0;
    if (count >= MAX_WRITES_PER_GROUP || this.#writes.size >= MAX_WRITES) return false;
    increase(this.#groups, group, 1);
    this.#writes.set(decision, now);
    return true;
  }

  end(decision: Decision): void {
    this.#writes.delete(decision);
    increase(this.#groups, groupOf(decision.pod), -1);
  }

  record(decision: Decision, result: WriteResult, now: number): void {
    const { uid } = decision.pod;
    if (result === 'written') return void this.#backoffs.delete(uid);
    const failures = (this.#backoffs.get(uid)?.failures ?? 0) + 1;
    const isFirstRace = result === 'outdated' && failures === 1;
    const delay = isFirstRace ? 0 : backoff(FIRST_DELAY_MS, failures - 1, MAX_DELAY_MS);
    this.#backoffs.set(uid, { failures, failedAt: now, until: now + delay, hold: holdAfter(decision, result) });
  }

  /** Runs one read at a time, because each holds a snapshot of the cluster. */
  inTurn<T>(read: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(read);
    this.#turn = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }
}
