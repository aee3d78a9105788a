import { LRUCache } from 'lru-cache';

/** An LRU cache whose entries expire by the caller's clock, which tests control. */
export class ExpiringCache<V> {
  readonly #entries: LRUCache<string, { value: V; expires: number }>;
  readonly #milliseconds: number;

  /** `limit` entries for at most `milliseconds` each. */
  constructor(limit: number, milliseconds: number) {
    this.#entries = new LRUCache({ maxSize: limit, sizeCalculation: () => 1 });
    this.#milliseconds = milliseconds;
  }

  get(key: string, now: number): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (entry.expires > now) return entry.value;
    this.#entries.delete(key);
    return undefined;
  }

  /** `milliseconds`: how long this entry is good, where it is not as long as the others. */
  set(key: string, value: V, now: number, milliseconds = this.#milliseconds): void {
    this.#entries.set(key, { value, expires: now + milliseconds });
  }
}

/** Lower-case hexadecimal of bytes. */
export function hex(bytes: ArrayBuffer): string {
  return [...new Uint8Array(bytes)].map((b) => b.toString(16).padStart(2, '0')).join('');
}
