/** Counts the computation of a controller's run, in the steps of `work-meter.ts`, and divides it into slices. */
import { yieldToOthers } from '../../keyspace/shared/pages.ts';
import { MAX_STEPS, metered, newMeter, WorkExceeded } from '../../util/work-meter.ts';

/** About 20 ms. */
export const SLICE_STEPS = 2_000_000;
/** What a run that has waited may still spend in a full slice, so that a long computation does not starve it. */
const SHARE_STEPS = SLICE_STEPS / 10;
/** What resuming a computation costs. */
const YIELD_STEPS = 10;
/** No slice comes near it, and V8 keeps it as a small integer. */
const UNLIMITED = 1e9;

/**
 * A computation without I/O. It yields the steps of the work that follows, and can be interrupted there. The functions that
 * it calls may also `spend`. The work between two yields must be at most linear in the objects that it looks at.
 */
export type Sliced<T> = Generator<number, T, void>;

/** The work since the isolate last served others. Concurrent runs share one, or their slices would add up. */
export class Slice {
  steps = 0;
  number = 0;
  #ending: Promise<void> | undefined;

  get isFull(): boolean {
    return this.steps >= SLICE_STEPS;
  }

  end(): Promise<void> {
    this.#ending ??= yieldToOthers().then(() => {
      this.steps = 0;
      this.number++;
      this.#ending = undefined;
    });
    return this.#ending;
  }
}

export class StepMeter {
  readonly #charge: (steps: number) => void;
  readonly #slice: Slice;
  #steps = 0;
  #share = { slice: 0, steps: 0 };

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
    this.#share.steps -= steps;
    this.#charge(steps);
  }

  /** Call it before the work that it counts. Unlike a pause, it is safe in visitors and parallel branches. */
  async spend(steps: number): Promise<void> {
    while (this.#mustWait(steps)) await this.#wait();
    this.count(steps);
  }

  /** Runs `work` in one piece and counts what it spends. Throws `WorkExceeded` beyond the work limit of a request. */
  async measure<T>(work: () => T): Promise<T> {
    while (this.#slice.isFull) await this.#wait();
    const meter = newMeter();
    try {
      return metered(meter, work);
    } finally {
      this.count(MAX_STEPS - meter.steps);
    }
  }

  /** Runs a computation slice by slice. Once it has taken `limit` steps, a `yield` throws `WorkExceeded`, once. */
  async run<T>(computation: Sliced<T>, limit = Infinity): Promise<T> {
    let left = limit;
    const resume = (): IteratorResult<number, T> => {
      if (left >= 0) return computation.next();
      left = Infinity;
      return computation.throw(new WorkExceeded(`work limit exceeded: more than ${limit} steps of computation`));
    };
    let next = { done: false, value: 0 } as IteratorResult<number, T>;
    while (!next.done) {
      while (this.#mustWait(next.value)) await this.#wait();
      const room = Math.max(SLICE_STEPS - this.#slice.steps, this.#share.steps);
      const meter = { steps: UNLIMITED };
      const spent = (): number => UNLIMITED - meter.steps;
      try {
        metered(meter, () => {
          for (; !next.done && spent() < room; next = resume()) meter.steps -= YIELD_STEPS + next.value;
        });
      } finally {
        left -= spent();
        this.count(spent());
      }
    }
    return next.value;
  }

  #mustWait(steps: number): boolean {
    return this.#slice.isFull && steps >= this.#share.steps;
  }

  async #wait(): Promise<void> {
    await this.#slice.end();
    if (this.#share.slice !== this.#slice.number) this.#share = { slice: this.#slice.number, steps: SHARE_STEPS };
  }
}

/** As `filter`. Each test takes `steps`, besides what it spends. */
export function* filterSliced<T>(items: Iterable<T>, test: (item: T) => boolean, steps = 0): Sliced<T[]> {
  const passed: T[] = [];
  for (const item of items) {
    yield steps;
    if (test(item)) passed.push(item);
  }
  return passed;
}

/** As `find`. Each test takes `steps`, besides what it spends. */
export function* findSliced<T>(items: Iterable<T>, test: (item: T) => boolean, steps = 0): Sliced<T | undefined> {
  for (const item of items) {
    yield steps;
    if (test(item)) return item;
  }
  return undefined;
}

/** The steps to decode, inspect or encode an object of this size. */
export const stepsOfBytes = (bytes: number): number => 500 + 8 * bytes;
