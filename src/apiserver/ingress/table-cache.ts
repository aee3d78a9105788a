import { BudgetedCache } from '../../util/budgeted-cache.ts';
import type { MemoryBudget } from '../../util/memory-budget.ts';

export const CACHE_BYTES: number = 8 << 20;
/** Leaves room for its cluster's list of namespaces. */
const MAX_ORDINARY_BYTES = 7 << 20;
/** The share of all caches in the isolate's memory. A larger table would evict every other entry, and then itself. */
const MAX_LARGE_BYTES = 24 << 20;

/**
 * A table that the cache refused would be read for every request. So the latest that is too large is kept beside the
 * others. All count in full against the isolate's memory, which evicts them when it is needed.
 */
export class TableCache<V extends {}> {
  readonly #sizeOf: (value: V) => number;
  readonly #ordinary: BudgetedCache<string, V>;
  readonly #large: BudgetedCache<string, V>;
  #largeKey = '';

  constructor(sizeOf: (value: V) => number, budget?: MemoryBudget) {
    this.#sizeOf = sizeOf;
    this.#ordinary = new BudgetedCache(CACHE_BYTES, sizeOf, budget);
    this.#large = new BudgetedCache(Number.MAX_SAFE_INTEGER, sizeOf, budget);
  }

  get(key: string): V | undefined {
    return this.#ordinary.get(key) ?? this.#large.get(key);
  }

  /** Measures the value again if it is already cached. */
  set(key: string, value: V): void {
    const bytes = this.#sizeOf(value);
    this.#large.delete(key);
    this.#ordinary.delete(key);
    if (bytes <= MAX_ORDINARY_BYTES) this.#ordinary.set(key, value);
    else if (bytes <= MAX_LARGE_BYTES) {
      this.#large.delete(this.#largeKey);
      this.#largeKey = key;
      this.#large.set(key, value);
    }
  }
}
