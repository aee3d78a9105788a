import { PROPOSAL_AHEAD_MS, PROPOSAL_WINDOW_MS, stampOf } from '../../src/protocol/storage/commands.ts';
import type { Revision } from '../../src/protocol/storage/keyspace.ts';

/**
 * What a proposal came to. `done`: it made `made` revisions from `first` on (none: `first` is one above the revision it
 * was applied at). `failed`: which condition did not hold, and the revision of the record at its key then (0: none).
 */
export type Answer =
  { type: 'done'; first: Revision; made: number } | { type: 'failed'; failed: number; revision: Revision };

/** An answer with the id of its proposal. */
export interface Answered {
  id: string;
  answer: Answer;
}

/** The proposals with one stamp. Those that made versions made their first at `from <= revision <= to`. */
export interface StampRange {
  stamp: number;
  from: Revision;
  to: Revision;
}

interface Bucket extends StampRange {
  /** By id; undefined while not loaded. An answer of one revision is that revision, to save memory. */
  answers: Map<string, Answer | Revision> | undefined;
  used: boolean;
}

/** A bucket that is not used for a whole period, of log time or of proposals, leaves memory. */
const PERIOD_MS = 2_000;
const PERIOD_PROPOSALS = 5_000;
const ANSWER_BYTES = 100;

/**
 * The answers to the proposals of the last {@link PROPOSAL_WINDOW_MS} of log time, by id. An id names the time that it
 * was made at, so one that is too old to be remembered is known from the id alone, and is never taken for a new one.
 * Only the stamps in use are in memory; a late retry loads its second from storage.
 */
export class Outcomes {
  readonly #load: (range: StampRange) => Iterable<Answered>;
  readonly #buckets = new Map<number, Bucket>();
  #period = { end: 0, proposals: 0 };
  #loaded = 0;

  /** `load` yields every answer of a stamp, flushed or not, and may yield others. */
  constructor(load: (range: StampRange) => Iterable<Answered>) {
    this.#load = load;
  }

  /** Whether a proposal may be applied at a log time: its id is neither too old to be remembered nor from the future. */
  static accepts(id: string, time: number): boolean {
    return !Outcomes.forgets(id, time) && stampOf(id) <= time + PROPOSAL_AHEAD_MS;
  }

  static forgets(id: string, time: number): boolean {
    return stampOf(id) < time - PROPOSAL_WINDOW_MS;
  }

  get bytes(): number {
    return this.#loaded * ANSWER_BYTES;
  }

  get(id: string): Answer | undefined {
    const known = this.#answersOf(this.#bucketOf(id, true)).get(id);
    return typeof known === 'number' ? { type: 'done', first: known, made: 1 } : known;
  }

  /** Registers an answer that `load` yields from now on. */
  set({ id, answer }: Answered): void {
    const bucket = this.#bucketOf(id, false);
    if (answer.type === 'done') {
      bucket.from = Math.min(bucket.from, answer.first);
      bucket.to = Math.max(bucket.to, answer.first);
    }
    if (bucket.answers === undefined) return;
    bucket.answers.set(id, packed(answer));
    this.#loaded++;
  }

  /** Call once per proposal. Forgets what {@link accepts} refuses at a log time, and unloads unused stamps. */
  forget(time: number): void {
    if (time < this.#period.end && ++this.#period.proposals < PERIOD_PROPOSALS) return;
    this.#period = { end: time + PERIOD_MS, proposals: 0 };
    this.#loaded = 0;
    for (const bucket of this.#buckets.values()) {
      if (bucket.stamp < time - PROPOSAL_WINDOW_MS) this.#buckets.delete(bucket.stamp);
      else if (bucket.used) this.#loaded += bucket.answers?.size ?? 0;
      else bucket.answers = undefined;
      bucket.used = false;
    }
  }

  #bucketOf(id: string, loadedIfNew: boolean): Bucket {
    const stamp = stampOf(id);
    let bucket = this.#buckets.get(stamp);
    if (bucket === undefined) {
      bucket = {
        stamp,
        from: Number.MAX_SAFE_INTEGER,
        to: 0,
        answers: loadedIfNew ? new Map() : undefined,
        used: false,
      };
      this.#buckets.set(stamp, bucket);
    }
    return bucket;
  }

  #answersOf(bucket: Bucket): Map<string, Answer | Revision> {
    bucket.used = true;
    if (bucket.answers !== undefined) return bucket.answers;
    const answers = new Map<string, Answer | Revision>();
    for (const { id, answer } of this.#load(bucket)) if (stampOf(id) === bucket.stamp) answers.set(id, packed(answer));
    this.#loaded += answers.size;
    bucket.answers = answers;
    return answers;
  }
}

function packed(answer: Answer): Answer | Revision {
  return answer.type === 'done' && answer.made === 1 ? answer.first : answer;
}
