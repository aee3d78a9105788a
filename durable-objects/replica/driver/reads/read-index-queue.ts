import type { Revision } from '../../../../src/protocol/storage/keyspace.ts';
import type { RawNode } from '../../../raft/node.ts';
import type { ReadState } from '../../../raft/types.ts';
import { Rejection } from '../rejection.ts';

interface Waiter {
  resolve: () => void;
  reject: (reason: Rejection) => void;
}

/** The limit of each of the two queues. */
const MAX_READS = 20_000;

/**
 * Linearizable reads in the ReadIndex protocol. A batch is closed before its request is made: a read that joined a
 * request in flight could miss a write that was acknowledged in between.
 */
export class ReadIndexQueue {
  readonly #node: RawNode;
  #arrived: Waiter[] = [];
  #asked = new Map<number, Waiter[]>();
  #confirmed: { index: number; waiters: Waiter[] }[] = [];
  #lastContext: number;
  #count = 0;

  /**
   * `random`, in [0, 1), picks the first context. The leader's response to a read from before a restart may still arrive,
   * and would confirm a new read with the same context at a stale index.
   */
  constructor(node: RawNode, random: number) {
    this.#node = node;
    this.#lastContext = Math.floor(random * 2 ** 52);
  }

  get pending(): boolean {
    return this.#count > 0;
  }

  /** Resolves when a linearizable read that arrives now may be served. The caller must schedule a step. */
  add(): Promise<void> {
    if (this.#count >= MAX_READS) return Promise.reject(new Rejection('overloaded'));
    this.#count++;
    return new Promise((resolve, reject) => {
      this.#arrived.push({ resolve, reject });
    });
  }

  /** Submits the queued reads to the Raft core as one request. */
  ask(now: number): void {
    if (this.#arrived.length === 0) return;
    const waiters = this.#arrived;
    this.#arrived = [];
    const context = ++this.#lastContext;
    if (this.#node.readIndex(context, now).ok) this.#asked.set(context, waiters);
    else this.#reject(waiters);
  }

  /** Records the core's confirmations, and releases the reads whose index is applied. */
  settle(confirmed: readonly ReadState[], dropped: readonly number[], applied: number): void {
    for (const { context, index } of confirmed) this.#confirmed.push({ index, waiters: this.#take(context) });
    for (const context of dropped) this.#reject(this.#take(context));
    if (this.#confirmed.length === 0) return;
    this.#confirmed = this.#confirmed.filter(({ index, waiters }) => {
      if (index > applied) return true;
      this.#count -= waiters.length;
      for (const { resolve } of waiters) resolve();
      return false;
    });
  }

  /** The leader has changed. The next one may drop the entries after `commit`, and never reach their indexes. */
  rejectBeyond(commit: number): void {
    for (const { index, waiters } of this.#confirmed) if (index > commit) this.#reject(waiters);
    this.#confirmed = this.#confirmed.filter(({ index }) => index <= commit);
  }

  rejectAll(): void {
    for (const context of [...this.#asked.keys()]) this.#reject(this.#take(context));
    for (const { waiters } of this.#confirmed.splice(0)) this.#reject(waiters);
    this.#reject(this.#arrived.splice(0));
  }

  #take(context: number): Waiter[] {
    const waiters = this.#asked.get(context) ?? [];
    this.#asked.delete(context);
    return waiters;
  }

  #reject(waiters: Waiter[]): void {
    this.#count -= waiters.length;
    for (const { reject } of waiters) reject(new Rejection('unavailable'));
  }
}

/** Reads that wait for a revision to be applied. */
export class RevisionWaits {
  #waits: { revision: Revision; waiter: Waiter; deadline: number }[] = [];

  get pending(): boolean {
    return this.#waits.length > 0;
  }

  /** When the oldest wait times out. */
  get deadline(): number | undefined {
    return this.#waits[0]?.deadline;
  }

  /** Resolves once `revision` is applied. Rejects with `future` when {@link settle} sees the deadline pass. */
  add(revision: Revision, deadline: number): Promise<void> {
    if (this.#waits.length >= MAX_READS) return Promise.reject(new Rejection('overloaded'));
    return new Promise((resolve, reject) => {
      this.#waits.push({ revision, deadline, waiter: { resolve, reject } });
    });
  }

  rejectAll(): void {
    for (const { waiter } of this.#waits.splice(0)) waiter.reject(new Rejection('unavailable'));
  }

  settle(revision: Revision, now: number): void {
    if (this.#waits.length === 0) return;
    this.#waits = this.#waits.filter((wait) => {
      if (wait.revision <= revision) wait.waiter.resolve();
      else if (wait.deadline <= now) wait.waiter.reject(new Rejection('future', revision));
      else return true;
      return false;
    });
  }
}
