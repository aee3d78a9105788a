/** The longest that a client is told to wait, in seconds. */
const MAX_SECONDS = 32;

/**
 * How long clients whose requests a priority level refuses are told to wait: doubled while refusals go on, a second less
 * when they become few (upstream's rule, once for each second with a refusal). Times are whole seconds.
 */
export class RetryAfter {
  /** Refusals by second, the present one last. */
  #refusals: { at: number; count: number }[] = [];
  #seconds = 1;
  #raisedAt = 0;

  /** Counts a refusal; gives what to say. */
  refused(now: number): number {
    const last = this.#refusals.at(-1);
    if (last?.at === now) {
      last.count++;
      return this.#seconds;
    }
    this.#refusals = this.#refusals.filter(({ at }) => now - at <= 2 * this.#seconds);
    this.#adjust(now);
    this.#refusals.push({ at: now, count: 1 });
    return this.#seconds;
  }

  #adjust(now: number): void {
    const seconds = this.#seconds;
    const recent = this.#refusals.reduce((sum, { at, count }) => (now - at <= seconds ? sum + count : sum), 0);
    if (recent >= 3 * seconds && now - this.#raisedAt >= seconds) {
      this.#seconds = Math.min(2 * seconds, MAX_SECONDS);
      this.#raisedAt = now;
    } else if (recent < seconds) this.#seconds = Math.max(1, seconds - 1);
  }
}
