import { LRUCache } from 'lru-cache';

/** The defaults of client-go's spam filter. */
const BURST = 25;
const REFILL_MS = 300_000;
const MAX_SOURCES = 1_024;

/** Limits the events about one object. It lives in memory, so hibernation refills it. */
export class EventFilter {
  /** By source, when its bucket is full again. */
  readonly #fullAt = new LRUCache<string, number>({ max: MAX_SOURCES });

  admits(source: string, now: number): boolean {
    const fullAt = Math.max(this.#fullAt.get(source) ?? 0, now) + REFILL_MS;
    if (fullAt > now + BURST * REFILL_MS) return false;
    this.#fullAt.set(source, fullAt);
    return true;
  }
}
