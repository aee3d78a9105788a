import type { Revision } from '../../../src/protocol/keyspace.ts';
import type { RawNode } from '../../raft/node.ts';
import type { ReadState } from '../../raft/types.ts';
import { Rejection } from './rejection.ts';

interface Waiter {
  resolve: () => void;
  reject: (reason: Rejection) => void;
}

/** Reads that may wait at once, of both kinds. */
const MAX_READS = 20_000;

/** Reads on their way through ReadIndex: all that arrive before a turn of the core share one question to it. */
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

  /** Resolves when the state machine may answer a linearizable read that arrived now. Run a turn of the core after it. */
  add(): Promise<void> {
    if (this.#count >= MAX_READS) return Promise.reject(new Rejection('overloaded'));
    this.#count++;
    return new Promise((resolve, reject) => {
      this.#arrived.push({ resolve, reject });
    });
  }

  /** Puts what has arrived to the core. */
  ask(now: number): void {
    if (this.#arrived.length === 0) return;
    const waiters = this.#arrived;
    this.#arrived = [];
    const context = ++this.#lastContext;
    if (this.#node.readIndex(context, now).ok) this.#asked.set(context, waiters);
    else this.#refuse(waiters);
  }

  /** Takes the core's answers in and lets go what is applied. */
  settle(confirmed: readonly ReadState[], dropped: readonly number[], applied: number): void {
    for (const { context, index } of confirmed) this.#confirmed.push({ index, waiters: this.#take(context) });
    for (const context of dropped) this.#refuse(this.#take(context));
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
    for (const { index, waiters } of this.#confirmed) if (index > commit) this.#refuse(waiters);
    this.#confirmed = this.#confirmed.filter(({ index }) => index <= commit);
  }

  /** Gives up every read that waits: a message may have been lost. */
  rejectAll(): void {
    for (const context of [...this.#asked.keys()]) this.#refuse(this.#take(context));
    for (const { waiters } of this.#confirmed.splice(0)) this.#refuse(waiters);
    this.#refuse(this.#arrived.splice(0));
  }

  #take(context: number): Waiter[] {
    const waiters = this.#asked.get(context) ?? [];
    this.#asked.delete(context);
    return waiters;
  }

  #refuse(waiters: Waiter[]): void {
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

  /** When the first wait ends in vain. */
  get deadline(): number | undefined {
    return this.#waits[0]?.deadline;
  }

  /** Resolves once `revision` is applied; refused as `future` when {@link settle} sees the deadline pass. */
  add(revision: Revision, deadline: number): Promise<void> {
    if (this.#waits.length >= MAX_READS) return Promise.reject(new Rejection('overloaded'));
    return new Promise((resolve, reject) => {
      this.#waits.push({ revision, deadline, waiter: { resolve, reject } });
    });
  }

  /** Gives up all of them. */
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
