import { BudgetedCache } from './budgeted-cache.ts';
import { isFromFuture } from './elapsed.ts';
import { heapSize } from './heap-size.ts';

/** An LRU cache of plain data under the isolate's memory budget. Entries expire by the caller's clock, which tests control. */
export class ExpiringCache<V> {
  readonly #entries: BudgetedCache<string, { value: V; at: number; expires: number }>;
  readonly #milliseconds: number;

  /** Keeps `limit` entries of up to `entryBytes`, or fewer larger ones, for at most `milliseconds` each. */
  constructor(limit: number, milliseconds: number, entryBytes = 1024) {
    this.#entries = new BudgetedCache(limit * entryBytes, (entry, key) =>
      Math.max(entryBytes, heapSize(entry) + key.length),
    );
    this.#milliseconds = milliseconds;
  }

  get(key: string, now: number): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (entry.expires > now && !isFromFuture(entry.at, now)) return entry.value;
    this.#entries.delete(key);
    return undefined;
  }

  /** `milliseconds`: how long this entry is good, where it is not as long as the others. */
  set(key: string, value: V, now: number, milliseconds = this.#milliseconds): void {
    this.#entries.set(key, { value, at: now, expires: now + milliseconds });
  }
}

/** Lower-case hexadecimal of bytes. */
export function hex(bytes: ArrayBuffer): string {
  return [...new Uint8Array(bytes)].map((b) => b.toString(16).padStart(2, '0')).join('');
}
