import type { Revision } from '../../../../src/protocol/storage/keyspace.ts';
import { SPARE_LIMIT, type SpareLimit, STEP_ROWS } from '../../sql/spare-rows.ts';
import type { Core } from '../core.ts';
import type { Host } from '../host.ts';

/** One deferral at most. The first two bound the replay after a restart, the third how long the log keeps old values. */
export const DEFERRAL: Readonly<{ entries: number; bytes: number; ms: number }> = {
  entries: 16_000,
  bytes: 16 << 20,
  ms: 3_600_000,
};
/** Traffic above this rate would fill the memory before its history is compacted. */
const BURST = { entries: 512, bytes: 1 << 20, ms: 20_000 };
/** Renewals show the size of the cluster, and gain even from a short deferral. Each raises that rate by this much. */
const PER_RENEWAL = { entries: 4, bytes: 8 << 10 };
/** The shares of the isolate's memory budget, and of the space left below the quota, that a deferral may use. */
const MEMORY_SHARE = 1 / 4;
const SPACE_SHARE = 1 / 8;

/**
 * Decides whether applied changes stay in memory across compactions. Under slow, steady traffic most versions are then
 * compacted before they are written, and a write costs little more than its row in the log.
 */
export class Deferral {
  readonly #core: Core;
  readonly #host: Pick<Host, 'memory' | 'freeBytes'>;
  #window = { end: 0, entries: 0, bytes: 0 };
  /** History up to here came in a burst, or before this instance started. It may be too large to delete in one flush. */
  #burstRevision: Revision;
  /** Since the last write-back: when it was, and the size of the entries and of the stored records that they replace. */
  #since: { time: number; bytes: number };
  #allowedBytes = 0;

  constructor(core: Core, host: Pick<Host, 'memory' | 'freeBytes'>) {
    this.#core = core;
    this.#host = host;
    this.#burstRevision = core.state().scalars.revision;
    this.#since = { time: core.now(), bytes: 0 };
  }

  renewed(): void {
    this.#window.entries -= PER_RENEWAL.entries;
    this.#window.bytes -= PER_RENEWAL.bytes;
  }

  /** Call after each batch of entries. */
  applied(entries: number, bytes: number): void {
    const now = this.#core.now();
    if (now >= this.#window.end) {
      this.#window = { end: now + BURST.ms, entries: 0, bytes: 0 };
      const freeBytes = this.#host.freeBytes(this.#core.state());
      this.#allowedBytes = Math.min(DEFERRAL.bytes, freeBytes * SPACE_SHARE);
    }
    this.#window.entries += entries;
    this.#window.bytes += bytes;
    this.#since.bytes += bytes;
    if (this.#window.entries >= BURST.entries || this.#window.bytes > BURST.bytes) this.interrupt();
  }

  /** No deferral until the present history is compacted and its space is freed. */
  interrupt(): void {
    this.#burstRevision = this.#core.state().scalars.revision;
  }

  flushed(): void {
    this.#since = { time: this.#core.now(), bytes: 0 };
  }

  /** `freed`: the compaction point up to which the last write-back has freed space. */
  isAllowed(freed: Revision): boolean {
    const { log, transfer } = this.#core;
    const { memory } = this.#host;
    const { storedRevision, scalars } = this.#core.state();
    // Once compaction has passed the stored history, the next write-back must delete all of it at once.
    const isTooLong = scalars.compacted > storedRevision && storedRevision - freed > DEFERRAL.entries;
    if (freed < this.#burstRevision || isTooLong) return false;
    if (transfer.pinned || memory.usage.reserved > memory.limit * MEMORY_SHARE) return false;
    return (
      log.lastIndex() - log.firstIndex() < DEFERRAL.entries &&
      this.#since.bytes < this.#allowedBytes &&
      this.#core.now() - this.#since.time < DEFERRAL.ms
    );
  }

  /** The next deferral overwrites the log rows of this one. */
  get logSpares(): SpareLimit {
    if (this.#core.state().scalars.compacted < this.#burstRevision) return SPARE_LIMIT;
    return { rows: DEFERRAL.entries + STEP_ROWS, bytes: Math.max(SPARE_LIMIT.bytes, this.#allowedBytes) };
  }
}
