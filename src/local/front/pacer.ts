/** Large responses that continue in one iteration of the event loop, by one chunk each. */
const BATCH = 2;
/** For this long after a small response, more are expected. */
const SMALL_MS = 10;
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

  #run(): void {
    const batch = this.#waiting.splice(0, BATCH);
    if (this.#waiting.length > 0) this.#schedule();
    for (const resume of batch) resume();
  }
}
