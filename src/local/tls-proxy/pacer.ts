/** For this long after a small response, more are expected. */
const SMALL_MS = 25;
const PAUSE_MS = 1;

/**
 * Interleaves large responses with small ones. The proxy has one thread, so without this a flood of lists would delay every
 * other user's requests, whatever priority and fairness decided in the Worker.
 */
export class Pacer {
  readonly #waiting: (() => void)[] = [];
  #smallAt = Number.NEGATIVE_INFINITY;

  noteSmall(): void {
    this.#smallAt = performance.now();
  }

  /** Responses that have `started` go first, so that they finish. */
  enqueue(resume: () => void, started: boolean): void {
    const waiting = started ? this.#waiting.unshift(resume) : this.#waiting.push(resume);
    if (waiting === 1) this.#schedule();
  }

  #schedule(): void {
    if (performance.now() - this.#smallAt < SMALL_MS) setTimeout(() => this.#run(), PAUSE_MS);
    else setImmediate(() => this.#run());
  }

  /** One chunk of one response per iteration of the event loop. */
  #run(): void {
    const resume = this.#waiting.shift();
    if (this.#waiting.length > 0) this.#schedule();
    resume?.();
  }
}
