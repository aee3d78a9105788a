import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { Pins } from './pins.ts';

/** How much history is kept for watches to resume and pages to stay consistent. */
export interface RetentionLimits {
  /** Milliseconds of log time. */
  ms: number;
  revisions: number;
  bytes: number;
}

export const RETENTION: RetentionLimits = { ms: 300_000, revisions: 200_000, bytes: 256 << 20 };

/** Log time between two marks; history ends on a mark. */
const MARK_MS = 5_000;
/** A compaction costs several rows on every replica, so expired history is collected for this long at most. */
const BATCH_MS = 60_000;
/** How long a read of an old revision suspends the size limits for it. */
const HOLD_MS = 30_000;

interface Mark {
  time: number;
  /** Newest revision and bytes written by then. */
  revision: Revision;
  bytes: number;
  heldUntil?: number;
}

/** Remembers when revisions were made, roughly, to tell where history may end. Not part of the replicated state. */
export class Retention {
  readonly pins = new Pins();
  readonly #limits: RetentionLimits;
  #marks: Mark[] = [];
  #bytes = 0;

  constructor(limits = RETENTION) {
    this.#limits = limits;
  }

  /** Notes that `revision` was made at a log time and added that many bytes. */
  note(time: number, revision: Revision, bytes: number): void {
    this.#bytes += bytes;
    const last = this.#marks.at(-1);
    if (last === undefined || time - last.time >= MARK_MS) this.#marks.push({ time, revision, bytes: this.#bytes });
    else {
      last.revision = revision;
      last.bytes = this.#bytes;
    }
  }

  /** Drops the marks of compacted history. A follower never calls {@link take}. */
  forget(compacted: Revision): void {
    while (this.#marks.length > 0 && this.#marks[0]!.revision <= compacted) this.#marks.shift();
  }

  /** A paged read is at `revision`. The time limit still applies to it, as clients expect of a continue token. */
  hold(time: number, revision: Revision): void {
    const mark = this.#marks.find((next) => next.revision > revision);
    if (mark !== undefined) mark.heldUntil = time + HOLD_MS;
  }

  /** Whether {@link take} would free enough to be worth a compaction. */
  isDue(time: number): boolean {
    const [first] = this.#marks;
    if (first === undefined || time < this.pins.keepsUntil(first.revision)) return false;
    const batchMs = Math.min(BATCH_MS, this.#limits.ms) - MARK_MS;
    return this.#isOld(first, time - batchMs) || this.#isOld(this.#marks.at(-1)!, time) || this.#isExcess(first, time);
  }

  #isOld(mark: Mark, time: number): boolean {
    return mark.time + MARK_MS + this.#limits.ms <= time;
  }

  #isExcess({ revision, bytes, heldUntil = 0 }: Mark, time: number): boolean {
    if (time < heldUntil) return false;
    return this.#marks.at(-1)!.revision - revision > this.#limits.revisions || this.#bytes - bytes > this.#limits.bytes;
  }

  /** The highest revision that may be compacted at a time; 0 for none. Forgets it: the caller compacts or asks later. */
  take(time: number): Revision {
    const pinned = this.pins.oldest(time) ?? Infinity;
    let target = 0;
    for (let first = this.#marks[0]; first !== undefined; first = this.#marks[0]) {
      if (first.revision > pinned || (!this.#isOld(first, time) && !this.#isExcess(first, time))) break;
      target = first.revision;
      this.#marks.shift();
    }
    return target;
  }

  /** Log time at which {@link take} answers for all of the history, if nothing more is written; undefined without one. */
  get due(): number | undefined {
    const last = this.#marks.at(-1);
    return last && Math.max(this.pins.keepsUntil(last.revision), last.time + MARK_MS + this.#limits.ms);
  }
}
