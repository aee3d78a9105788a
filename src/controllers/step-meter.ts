/** Counts the computation of a controller's run, in the steps of `work-meter.ts`, and divides it into slices. */
import { yieldToOthers } from '../keyspace/pages.ts';
import { MAX_STEPS, metered, newMeter, spend } from '../util/work-meter.ts';

/** About 20 ms. */
export const SLICE_STEPS = 2_000_000;
/** What resuming a computation costs. */
const YIELD_STEPS = 20;

/**
 * A computation without I/O that can be interrupted wherever it yields. It counts its work with `spend`. The work between
 * two yields must be at most linear in the objects that it looks at.
 */
export type Sliced<T> = Generator<void, T, void>;

/** The work since the isolate last served others. Concurrent runs share one, or their slices would add up. */
export class Slice {
  steps = 0;
  #ending: Promise<void> | undefined;

  get isFull(): boolean {
    return this.steps >= SLICE_STEPS;
  }

  end(): Promise<void> {
    this.#ending ??= yieldToOthers().then(() => {
      this.steps = 0;
      this.#ending = undefined;
    });
    return this.#ending;
  }
}

export class StepMeter {
  readonly #charge: (steps: number) => void;
  readonly #slice: Slice;
  #steps = 0;

  constructor(charge: (steps: number) => void, slice = new Slice()) {
    this.#charge = charge;
    this.#slice = slice;
  }

  /** All that were counted so far. */
  get steps(): number {
    return this.#steps;
  }

  /** Counts without yielding. */
  count(steps: number): void {
    this.#steps += steps;
    this.#slice.steps += steps;
    this.#charge(steps);
  }

  /** Call it before the work that it counts. Unlike a pause, it is safe in visitors and parallel branches. */
  async spend(steps: number): Promise<void> {
    while (this.#slice.isFull) await this.#slice.end();
    this.count(steps);
  }

  /** Runs `work` in one piece and counts what it spends. Throws `WorkExceeded` beyond the work limit of a request. */
  async measure<T>(work: (spent: () => number) => T): Promise<T> {
    while (this.#slice.isFull) await this.#slice.end();
    const meter = newMeter();
    const spent = (): number => MAX_STEPS - meter.steps;
    try {
      return metered(meter, () => work(spent));
    } finally {
      this.count(spent());
    }
  }

  /** Runs a computation slice by slice. */
  async run<T>(computation: Sliced<T>): Promise<T> {
    for (;;) {
      const result = await this.measure((spent) => {
        for (;;) {
          spend(YIELD_STEPS);
          const next = computation.next();
          if (next.done || this.#slice.steps + spent() >= SLICE_STEPS) return next;
        }
      });
      if (result.done) return result.value;
    }
  }
}

/** The steps to decode, inspect or encode an object of this size. */
export const stepsOfBytes = (bytes: number): number => 500 + 8 * bytes;
