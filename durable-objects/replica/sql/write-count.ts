import type { Revision } from '../../../src/protocol/storage/keyspace.ts';

const KEY = 'skipped-revisions';

export interface Skips {
  total: number;
  /** Where the last jump ended. */
  through: Revision;
}

/**
 * Counts a shard's puts and deletes at no cost: each takes one revision. Only the revisions that a restore skips are
 * stored, beside the state so that its format and digest stay the same.
 */
export class WriteCount {
  readonly #kv: Pick<SyncKvStorage, 'get' | 'put'>;

  constructor(kv: Pick<SyncKvStorage, 'get' | 'put'>) {
    this.#kv = kv;
  }

  get skips(): Skips {
    return this.#kv.get<Skips>(KEY) ?? { total: 0, through: 0 };
  }

  at(revision: Revision): number {
    const { total, through } = this.skips;
    return Math.max(revision, through) - total;
  }

  /** The log is applied again after a crash, so a jump may be known already. */
  skipped(from: Revision, to: Revision): void {
    const { total, through } = this.skips;
    if (to > through) this.#kv.put(KEY, { total: total + to - from, through: to } satisfies Skips);
  }

  /** Adopts the skips of a transferred state. */
  inherit(skips: Skips): void {
    if (skips.through > this.skips.through) this.#kv.put(KEY, skips);
  }
}
