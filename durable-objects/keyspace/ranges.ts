import { positionOf } from '../../src/protocol/storage/key-order.ts';
import type { CacheAccount, MemoryBudget } from '../../src/util/memory-budget.ts';
import { RECORD_OVERHEAD } from './cache.ts';
import type { Range, Version } from './storage.ts';

type Entry = Pick<Version, 'key' | 'revision' | 'record'>;

interface CachedRange extends Range {
  /** All live versions in the range, in key order. */
  versions: Entry[];
  bytes: number;
}

/** Ranges remembered at once: each write looks at all of them. */
const MAX_RANGES = 16;

/** Whole ranges of live versions that were lately listed, kept up to date by every write. */
export class RangeCache {
  readonly #bytes: number;
  readonly #account: CacheAccount | undefined;
  /** Last used last. */
  #ranges: CachedRange[] = [];

  /** At most about `bytes` are kept. */
  constructor(bytes: number, budget?: MemoryBudget) {
    this.#account = budget?.cache(() => {
      this.#ranges.shift();
      return this.#size();
    });
    this.#bytes = bytes;
  }

  /** The live versions from `range.from` on, when some remembered range that ends where this one does covers it. */
  get({ from, end }: Range): readonly Entry[] | undefined {
    const at = this.#ranges.findIndex((range) => range.end === end && range.from <= from);
    const found = this.#ranges[at];
    if (found === undefined) return undefined;
    if (at < this.#ranges.length - 1) this.#ranges.push(...this.#ranges.splice(at, 1));
    return found.from === from ? found.versions : found.versions.slice(positionOf(found.versions, from));
  }

  /** Caches all live records of a range, unless they are cached already or too large. */
  remember(range: Range, entries: () => Entry[]): void {
    if (this.get(range) !== undefined) return;
    const versions = entries();
    const bytes = versions.reduce((sum, version) => sum + sizeOf(version), RECORD_OVERHEAD);
    if (bytes > this.#bytes) return;
    this.#ranges.push({ ...range, versions, bytes });
    this.#trim();
  }

  /** Takes in what was just written. */
  apply(version: Version): void {
    const { key, deleted } = version;
    for (const range of this.#ranges) {
      if (key < range.from || key >= range.end) continue;
      const { versions } = range;
      const at = positionOf(versions, key);
      const known = versions[at]?.key === key ? versions[at] : undefined;
      if (known !== undefined) range.bytes -= sizeOf(known);
      if (!deleted) range.bytes += sizeOf(version);
      versions.splice(at, known === undefined ? 0 : 1, ...(deleted ? [] : [version]));
    }
    this.#trim();
  }

  #trim(): void {
    let bytes = this.#size();
    while (bytes > this.#bytes || this.#ranges.length > MAX_RANGES) bytes -= this.#ranges.shift()!.bytes;
    this.#account?.update(bytes);
  }

  #size(): number {
    return this.#ranges.reduce((sum, range) => sum + range.bytes, 0);
  }
}

function sizeOf({ record }: Entry): number {
  return record.length + RECORD_OVERHEAD;
}
