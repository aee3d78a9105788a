import { inRange } from '../../src/protocol/storage/key-order.ts';
import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { lowerBound } from '../../src/util/lower-bound.ts';
import type { CacheAccount, MemoryBudget } from '../../src/util/memory-budget.ts';
import { RECORD_OVERHEAD } from './cache.ts';
import type { Range, Version } from './storage.ts';

/** The newest versions, in revision order without gaps: for watchers that lag a little. */
export class Recent {
  readonly #limit: number;
  readonly #account: CacheAccount | undefined;
  /** Trimming replaces the array, because the budget may evict during an iteration. */
  #versions: Version[] = [];
  #bytes = 0;

  /** At most about twice `bytes` are kept. */
  constructor(bytes: number, budget?: MemoryBudget) {
    this.#account = budget?.cache(() => this.#trim(this.#bytes / 2));
    this.#limit = bytes;
  }

  push(version: Version): void {
    this.#versions.push(version);
    this.#bytes += version.record.length + RECORD_OVERHEAD;
    if (this.#bytes > 2 * this.#limit) this.#trim(this.#limit);
    this.#account?.update(this.#bytes);
  }

  get(revision: Revision): Version | undefined {
    return at(this.#versions, revision);
  }

  /** Versions after a revision in a range of keys; undefined when some may be missing. */
  after(revision: Revision, range: Range, through = Infinity): Iterable<Version> | undefined {
    const first = this.#versions[0];
    return first !== undefined && revision + 1 >= first.revision
      ? between(this.#versions, revision, through, range)
      : undefined;
  }

  #trim(bytes: number): number {
    let drop = 0;
    for (; this.#bytes > bytes; drop++) this.#bytes -= this.#versions[drop]!.record.length + RECORD_OVERHEAD;
    this.#versions = this.#versions.slice(drop);
    return this.#bytes;
  }
}

/** Of versions in revision order, those of `after < revision <= through` in a range of keys. */
export function* between(
  versions: readonly Version[],
  after: Revision,
  through: Revision,
  range: Range,
): Iterable<Version> {
  for (let i = position(versions, after + 1); i < versions.length && versions[i]!.revision <= through; i++)
    if (inRange(versions[i]!.key, range)) yield versions[i]!;
}

/** The version of a revision among versions in revision order. */
export function at(versions: readonly Version[], revision: Revision): Version | undefined {
  const found = versions[position(versions, revision)];
  return found?.revision === revision ? found : undefined;
}

/** Index of the first version at or above a revision. */
function position(versions: readonly Version[], revision: Revision): number {
  return lowerBound(versions, (version) => version.revision < revision);
}
