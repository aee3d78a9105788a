import { LRUCache } from 'lru-cache';
import { elapsedSince } from '../util/elapsed.ts';

const MAX_OBJECTS = 1_000;

/** Fails calls to an object at once for a while after one has failed, so that only the first caller waits for a timeout. */
export class CircuitBreaker {
  readonly #failures = new LRUCache<string, { error: unknown; at: number }>({ max: MAX_OBJECTS });
  readonly #openMs: number;

  constructor(openMs: number) {
    this.#openMs = openMs;
  }

  async call<T>(object: string, call: () => Promise<T>): Promise<T> {
    const last = this.#failures.get(object);
    if (last !== undefined && elapsedSince(last.at) < this.#openMs) throw last.error;
    try {
      return await call();
    } catch (error) {
      this.#failures.set(object, { error, at: Date.now() });
      throw error;
    }
  }
}
