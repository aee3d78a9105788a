import { type Consistency, isUnconfirmed, type Revision } from '../../../src/protocol/keyspace.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';
import type { Ready } from '../../raft/types.ts';
import type { Core } from './core.ts';
import { KeyLocks } from './key-locks.ts';
import { PendingWrites } from './pending-writes.ts';
import { ReadIndexQueue, RevisionWaits } from './read-index-queue.ts';
import { Rejection } from './rejection.ts';

const FUTURE_WAIT_MS = 3_000;
/** A replica that has no proof this recent of being current asks a quorum, even for a relaxed read. */
const MAX_STALE_MS = 30_000;

/** When the state may be read, and whose turn it is to read what is to be changed. */
export class ReadBarrier {
  readonly #core: Core;
  readonly #reads: ReadIndexQueue;
  readonly #waits = new RevisionWaits();
  readonly #turns = new KeyLocks();
  readonly pendingWrites = new PendingWrites();
  /** Whether a leader's own commit has shown how far this replica had answered before it was restarted. */
  #current = false;
  /** When the last read arrived that a quorum has confirmed. */
  #confirmedAt = -Infinity;

  constructor(core: Core) {
    this.#core = core;
    this.#reads = new ReadIndexQueue(core.node, core.random());
  }

  /** Whether anybody waits for something to be applied. */
  get pending(): boolean {
    return this.#reads.pending || this.#waits.pending;
  }

  /** When {@link tick} is due; undefined while nobody waits. */
  get deadline(): number | undefined {
    const [wait, turn] = [this.#waits.deadline, this.#turns.deadline];
    return wait === undefined || turn === undefined ? (wait ?? turn) : Math.min(wait, turn);
  }

  /** Resolves when the state may be read as fresh as asked; refuses otherwise. */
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

  /** Resolves when a revision is applied; refuses with `future` after 3 s. */
  async reached(revision: Revision): Promise<void> {
    if (revision <= this.#core.state().scalars.revision) return;
    const wait = this.#waits.add(revision, this.#core.now() + FUTURE_WAIT_MS);
    this.#core.arm();
    await wait;
  }

  /** Resolves when it is this read's turn on the key. */
  async lock(key: string): Promise<void> {
    const turn = this.#turns.take(key, this.#core.now());
    this.#core.arm();
    await turn;
  }

  /** A read shows that the holder of the key's turn is done. */
  unlock(key: string): void {
    this.#turns.release(key, this.#core.now());
  }

  /** Lets time pass. */
  tick(now: number): void {
    this.applied(now);
    this.#turns.settle(now);
  }

  /** The state has come further, or time has. */
  applied(now: number): void {
    this.#waits.settle(this.#core.state().scalars.revision, now);
  }

  /** Puts the reads that have arrived to the core. */
  ask(now: number): void {
    this.#reads.ask(now);
  }

  /** A turn of the core has been carried out: lets the reads go that it answered. */
  settle({ readStates, droppedReads, softState }: Ready): void {
    const { node, log } = this.#core;
    this.#current ||= node.leader !== 0 && log.term(node.commit) === node.term && node.applied === node.commit;
    this.#reads.settle(readStates, droppedReads, this.#core.state().scalars.applied);
    if (softState !== undefined) this.#reads.rejectBeyond(node.commit);
    if (node.isLeader) return;
    this.#turns.releaseAll();
    this.pendingWrites.releaseAll();
  }

  /** The leader was not reached: what was asked of it may be lost. */
  rejectQuestions(): void {
    this.#reads.rejectAll();
  }

  /** Gives up all that waits. */
  stop(): void {
    this.#reads.rejectAll();
    this.#waits.rejectAll();
    this.#turns.releaseAll();
  }
}
