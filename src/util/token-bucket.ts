/** Allows `burst` operations at once and one more per interval. */
export class TokenBucket {
  readonly #burst: number;
  readonly #intervalMs: number;
  #emptyAt = Number.NEGATIVE_INFINITY;

  constructor(burst: number, intervalMs: number) {
    this.#burst = burst;
    this.#intervalMs = intervalMs;
  }

  /** Fails unless `reserve` tokens remain. */
  take(now: number, reserve = 0): boolean {
    // The clock may have stepped back.
    this.#emptyAt = Math.min(this.#emptyAt, now);
    const next = Math.max(this.#emptyAt, now - this.#burst * this.#intervalMs) + this.#intervalMs;
    if (next + reserve * this.#intervalMs > now) return false;
    this.#emptyAt = next;
    return true;
  }

  /** Call it after {@link take} has failed. At least 1. */
  msUntilToken(now: number): number {
    return Math.max(1, Math.ceil(this.#emptyAt + this.#intervalMs - now));
  }
}
