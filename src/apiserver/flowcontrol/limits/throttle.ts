/** Requests of an idle cluster that run without spacing: at most this many, and one second's. */
const BURST = 10;
/** This much of the rate is accepted at once, the burst included. */
const WINDOW_MS = 1_500;
const MAX_CHARGE_MS = 250;
/** Bounds how long a cluster is rejected after a burst of large transfers. */
const MAX_DEBT_MS = 5_000;
const BYTES_PER_REQUEST = 64 << 10;

/** A rate limit that spaces requests evenly, so that other tenants' requests run between them. Times are in ms. */
export class Throttle {
  readonly #intervalMs: number;
  readonly #burstMs: number;
  #nextAt = Number.NEGATIVE_INFINITY;

  constructor(requestsPerSecond: number) {
    this.#intervalMs = 1_000 / requestsPerSecond;
    this.#burstMs = Math.min(BURST, requestsPerSecond) * this.#intervalMs;
  }

  /** Returns how long the request must wait, or undefined if it is rejected. */
  reserve(now: number): number | undefined {
    const at = this.#earliest(now);
    if (at - now > WINDOW_MS - this.#burstMs) return undefined;
    this.#nextAt = at + this.#intervalMs;
    return Math.max(0, at - now);
  }

  /** Counts a transfer as further requests. One alone never causes a rejection. */
  charge(bytes: number, now: number): void {
    const cost = Math.floor(bytes / BYTES_PER_REQUEST) * this.#intervalMs;
    if (cost > 0) this.#nextAt = this.#earliest(now) + Math.min(cost, MAX_CHARGE_MS);
  }

  #earliest(now: number): number {
    this.#nextAt = Math.min(this.#nextAt, now + MAX_DEBT_MS);
    return Math.max(this.#nextAt, now - this.#burstMs + this.#intervalMs);
  }
}
