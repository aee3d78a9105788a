import type { MemoryBudget, Reservation } from '../../../../src/util/memory-budget.ts';
import type { Change } from '../../../keyspace/state.ts';
import { isRenewal } from '../../sql/packs.ts';
import { keepsSpares } from '../../sql/spare-rows.ts';
import type { Core } from '../core.ts';
import type { Host } from '../host.ts';
import { Deferral } from './deferral.ts';

/** Longer than the time between two compactions, whose flush then is the only one. */
const LATEST_MS = 80_000;
/** How long a flush that is needed waits for an append, whose sync it can share. Also the pause between deletion steps. */
const SOON_MS = 100;
/** These bound memory, the length of a flush and the replay after a restart. */
const MAX_BYTES = 1 << 20;
const MAX_ENTRIES = 512;
/** What one waking may change, besides renewals, before it ends with a flush. A group that then stays idle replays little. */
const SPARSE = { changes: 32, bytes: 256 << 10 };
/** The bound while half of the isolate's budget is in use. */
const PRESSED_BYTES = 64 << 10;

/**
 * Writes applied changes to the state tables, then frees what compaction has made obsolete. The log is the durable copy, so
 * changes can wait: a key's `live` row and the scalars are billed once per flush. Under steady traffic they wait much
 * longer ({@link Deferral}). Under sparse traffic a replica also sleeps with them, and its next instance replays them.
 */
export class WriteBack {
  readonly #core: Core;
  readonly #memory: MemoryBudget;
  readonly #charged: Reservation;
  readonly #deferral: Deferral;
  /** The compaction point of the last pruning. */
  #pruned = 0;
  #dueAt: number | undefined;
  /** The compaction whose space has been freed. */
  #freed: { compacted: number; logFloor: number } | undefined;
  /** The previous instance may have stopped while it was freeing space. */
  #neverRan = true;
  /** Since the last flush or sleep, without renewals. */
  #changed = { changes: 0, bytes: 0 };

  constructor(core: Core, host: Pick<Host, 'memory' | 'unflushed' | 'freeBytes'>) {
    this.#core = core;
    this.#memory = host.memory;
    this.#charged = host.unflushed ?? host.memory.charge(0);
    this.#deferral = new Deferral(core, host);
    this.#freed = { ...core.state().scalars };
  }

  /** When to flush; undefined while there is nothing to do. Counts from the first call after a change. */
  deadline(now: number): number | undefined {
    const delay = this.#delay();
    this.#dueAt = delay === undefined ? undefined : Math.min(this.#dueAt ?? Number.POSITIVE_INFINITY, now + delay);
    return this.#dueAt;
  }

  runIfDue(): void {
    const isLate = (this.#dueAt ?? Number.POSITIVE_INFINITY) <= this.#core.now();
    if (!this.#isDeferred()) {
      if (isLate || this.#isFull()) this.flush();
    } else if (isLate) this.#dueAt = undefined;
  }

  changed(changes: readonly Change[]): void {
    for (const { version } of changes) {
      if (isRenewal(version)) this.#deferral.renewed();
      else {
        this.#changed.changes++;
        this.#changed.bytes += version.record.length;
      }
    }
  }

  /** Call it after a start has applied the log. A long replay happens only once. */
  replayed(): void {
    if (this.#isFull()) this.flush();
    this.slept();
  }

  slept(): void {
    this.#changed = { changes: 0, bytes: 0 };
  }

  /** Call after each batch of entries: a replay or a large value must not pile up until the next append. */
  applied(entries: number, bytes: number): void {
    const state = this.#core.state();
    if (entries > 0) this.#deferral.applied(entries, bytes);
    if (!this.#isDeferred()) {
      if (state.unflushedBytes > 2 * MAX_BYTES) this.flush();
    } else if (state.scalars.compacted > this.#pruned) {
      this.#pruned = state.scalars.compacted;
      state.prune();
    }
    this.#charge();
  }

  /** Call it after a state transfer is installed. */
  inherited(): void {
    this.#deferral.interrupt();
  }

  /** The log is truncated outside of the flush's transaction, which would keep a copy of every page that it frees. */
  flush(): void {
    const { log, transfer } = this.#core;
    const state = this.#core.state();
    this.#dueAt = undefined;
    this.#neverRan = false;
    this.slept();
    state.pinned = transfer.pinned;
    const moreVersions = state.sweep();
    const { compacted, logFloor, applied } = state.scalars;
    const spares = keepsSpares(state.scalars) ? this.#deferral.logSpares : undefined;
    const moreEntries = log.truncate(Math.min(logFloor, applied, transfer.floor), spares);
    this.#deferral.flushed();
    if (moreVersions || moreEntries) this.#freed = undefined;
    else if (!state.pinned) this.#freed = { compacted, logFloor };
    this.#charge();
  }

  stop(): void {
    this.#charged.release();
  }

  #charge(): void {
    const state = this.#core.state();
    const { unappliedBytes, isLeader } = this.#core.node;
    // A leader also holds the requests that its entries were copied from.
    this.#charged.resize(state.unflushedBytes + state.outcomeBytes + unappliedBytes * (isLeader ? 2 : 1));
  }

  #delay(): number | undefined {
    const { unflushed, scalars } = this.#core.state();
    const { isQuiescent } = this.#core.node;
    if (isQuiescent && this.#isDueBeforeSleep()) return 0;
    const latest = unflushed && !isQuiescent ? LATEST_MS : undefined;
    if (this.#isDeferred()) return latest;
    const freed = this.#freed?.compacted === scalars.compacted && this.#freed.logFloor === scalars.logFloor;
    if (freed && !this.#isFull()) return latest;
    return isQuiescent && unflushed ? 0 : SOON_MS;
  }

  #isDueBeforeSleep(): boolean {
    if (!this.#core.state().unflushed) return this.#neverRan;
    return this.#changed.changes >= SPARSE.changes || this.#changed.bytes >= SPARSE.bytes;
  }

  /** A shard whose whole history is compacted is idle, short of space, or has been told to drop its history. */
  #isDeferred(): boolean {
    if (this.#freed === undefined || !keepsSpares(this.#core.state().scalars)) return false;
    if (this.#core.node.isQuiescent && this.#isDueBeforeSleep()) return false;
    return this.#deferral.isAllowed(this.#freed.compacted);
  }

  #isFull(): boolean {
    const { unflushedBytes, unflushedEntries } = this.#core.state();
    if (unflushedBytes > MAX_BYTES || unflushedEntries >= MAX_ENTRIES) return true;
    const memory = this.#memory;
    return unflushedBytes > PRESSED_BYTES && memory.usage.reserved > memory.limit / 2;
  }
}
