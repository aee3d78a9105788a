import { type Consistency, isUnconfirmed, type Revision } from '../../../../src/protocol/storage/keyspace.ts';
import { elapsedSince } from '../../../../src/util/elapsed.ts';
import type { Ready } from '../../../raft/types.ts';
import type { Core } from '../core.ts';
import { earliest } from '../leadership/leader-alarm.ts';
import { Rejection } from '../rejection.ts';
import { KeyLocks } from '../writes/key-locks.ts';
import { PendingWrites } from '../writes/pending-writes.ts';
import { ReadIndexQueue, RevisionWaits } from './read-index-queue.ts';

const FUTURE_WAIT_MS = 3_000;
/** A replica that has no proof this recent of being current asks a quorum, even for a relaxed read. */
const MAX_STALE_MS = 30_000;

/**
 * Delays each read until the applied state is as fresh as its consistency requires. Without it, a deposed leader or a
 * lagging follower would serve stale data. It also holds the key locks.
 */
export class ReadBarrier {
  readonly #core: Core;
  readonly #reads: ReadIndexQueue;
  readonly #waits = new RevisionWaits();
  readonly #locks = new KeyLocks();
  readonly pendingWrites = new PendingWrites();
  /** Whether this instance has caught up with a leader's commit. Before, it may lag what it served before a restart. */
  #current = false;
  /** When the last read arrived that a quorum has confirmed. */
  #confirmedAt = -Infinity;

  constructor(core: Core) {
    this.#core = core;
    this.#reads = new ReadIndexQueue(core.node, core.random());
  }

  /** Whether any read is waiting. */
  get pending(): boolean {
    return this.#reads.pending || this.#waits.pending;
  }

  /** When {@link tick} is due. Undefined while nothing waits. */
  get deadline(): number | undefined {
    return earliest(this.#waits.deadline, this.#locks.deadline);
  }

  /** Resolves when the state is fresh enough for `consistency`, or throws a rejection. */
  async readable(consistency: Consistency, suspect: number): Promise<void> {
    const { node, log } = this.#core;
    this.#core.touch(this.#core.now());
    if (consistency.type === 'any' && this.#isFresh) return;
    await this.#core.findLeader(suspect);
    const unconfirmed = isUnconfirmed(consistency);
    if (unconfirmed && !node.isLeader) throw new Rejection('notLeader');
    // A new leader may not have applied what the last one acknowledged.
    if (unconfirmed && log.term(node.applied) === node.term) return;
    if (
      unconfirmed ||
      consistency.type === 'linearizable' ||
      !(consistency.type === 'exact' ? this.#current : this.#isFresh)
    ) {
      const arrivedAt = this.#core.now();
      await this.linearizable();
      this.#confirmedAt = arrivedAt;
    }
    if (consistency.type !== 'notOlderThan' && consistency.type !== 'exact') return;
    await this.reached(consistency.revision);
    const { compacted } = this.#core.state().scalars;
    if (consistency.type === 'exact' && consistency.revision < compacted) throw new Rejection('compacted', compacted);
  }

  /** An applied entry proves that every write acknowledged before its time is applied too. */
  get #isFresh(): boolean {
    const isRecent = (time: number): boolean => elapsedSince(time, this.#core.now()) < MAX_STALE_MS;
    return this.#current && (isRecent(this.#confirmedAt) || isRecent(this.#core.state().scalars.time));
  }

  /** Resolves once everything committed before the call is applied. */
  linearizable(): Promise<void> {
    const read = this.#reads.add();
    this.#core.scheduleStep();
    return read;
  }

  /** Resolves when a revision is applied. Rejects with `future` after 3 s. */
  async reached(revision: Revision): Promise<void> {
    if (revision <= this.#core.state().scalars.revision) return;
    const wait = this.#waits.add(revision, this.#core.now() + FUTURE_WAIT_MS);
    this.#core.arm();
    await wait;
  }

  async lock(key: string): Promise<void> {
    const acquired = this.#locks.take(key, this.#core.now());
    this.#core.arm();
    await acquired;
  }

  /** Call it when the lock's holder has proposed, or has read the key again. */
  unlock(key: string): void {
    this.#locks.release(key, this.#core.now());
  }

  tick(now: number): void {
    this.applied(now);
    this.#locks.settle(now);
  }

  /** Settles the waits for a revision. Call it when the revision or the time has advanced. */
  applied(now: number): void {
    this.#waits.settle(this.#core.state().scalars.revision, now);
  }

  /** Submits the queued reads to the Raft core. */
  ask(now: number): void {
    this.#reads.ask(now);
  }

  /** Call it after each `Ready`. Releases the reads that are confirmed and applied. */
  settle({ readStates, droppedReads, softState }: Ready, isReplay: boolean): void {
    const { node, log } = this.#core;
    this.#current ||=
      !isReplay && node.leader !== 0 && log.term(node.commit) === node.term && node.applied === node.commit;
    this.#reads.settle(readStates, droppedReads, this.#core.state().scalars.applied);
    if (softState !== undefined) this.#reads.rejectBeyond(node.commit);
    if (node.isLeader) return;
    this.#locks.releaseAll();
    this.pendingWrites.releaseAll();
  }

  /** The leader is unreachable, so read-index requests may be lost. */
  rejectReads(): void {
    this.#reads.rejectAll();
  }

  stop(): void {
    this.#reads.rejectAll();
    this.#waits.rejectAll();
    this.#locks.releaseAll();
  }
}
