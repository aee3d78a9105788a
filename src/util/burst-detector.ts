/** Tells a run of events from sparse ones. A burst is `count` events within `ms`, and lasts for `ms` after the last of them. */
export class BurstDetector {
  readonly #ms: number;
  /** The times of the last events, as a ring. */
  readonly #times: number[];
  #next = 0;
  #until = Number.NEGATIVE_INFINITY;

  constructor({ count, ms }: { count: number; ms: number }) {
    this.#ms = ms;
    this.#times = Array(count).fill(Number.NEGATIVE_INFINITY);
  }

  /** When the last burst ends or has ended. */
  get until(): number {
    return this.#until;
  }

  /** Records an event. Returns whether a burst is in progress. */
  note(now: number): boolean {
    this.#times[this.#next] = now;
    this.#next = (this.#next + 1) % this.#times.length;
    if (now - this.#times[this.#next]! < this.#ms) this.#until = now + this.#ms;
    return now < this.#until;
  }
}
