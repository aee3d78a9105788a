import { LRUCache } from 'lru-cache';
import { type CacheAccount, isolateMemory, type MemoryBudget } from './memory-budget.ts';

/** An LRU cache of at most `maxBytes` that also evicts when the isolate needs the memory. */
export class BudgetedCache<K extends {}, V extends {}> {
  readonly #entries: LRUCache<K, V>;
  readonly #account: CacheAccount;

  /** `sizeOf` returns a positive integer. For `isCostly`, see {@link MemoryBudget.cache}. */
  constructor(
    maxBytes: number,
    sizeOf: (value: V, key: K) => number,
    budget: MemoryBudget = isolateMemory,
    isCostly = false,
  ) {
    this.#entries = new LRUCache({ maxSize: maxBytes, sizeCalculation: sizeOf });
    this.#account = budget.cache(() => {
      this.#entries.pop();
      return this.bytes;
    }, isCostly);
  }

  get bytes(): number {
    return this.#entries.calculatedSize;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  /** Measures the value again if it is already cached. */
  set(key: K, value: V): void {
    if (this.#entries.peek(key) === value) this.#entries.delete(key);
    this.#entries.set(key, value);
    this.#account.update(this.bytes);
  }

  delete(key: K): void {
    if (this.#entries.delete(key)) this.#account.update(this.bytes);
  }
}
