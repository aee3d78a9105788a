/** Up to this size, keeping expired history for days costs less than waking the group to compact it. */
const SMALL_BYTES = 2 << 20;
/** Sizes are reported in steps of this factor, from the floor upwards. */
const STEP = 1.25;
const FLOOR_BYTES = 1 << 20;

/** Decides from a managed tenant's database size when compaction may wait, and when the size is reported. */
export class DatabaseSize {
  readonly #bytes: () => number;
  #step: number;

  constructor(bytes: () => number) {
    this.#bytes = bytes;
    this.#step = this.#currentStep();
  }

  get isSmall(): boolean {
    return this.#bytes() <= SMALL_BYTES;
  }

  /** Since the last call. The steps are fixed, so slow growth across many evictions is noticed without a stored value. */
  crossedStep(): boolean {
    const before = this.#step;
    this.#step = this.#currentStep();
    return this.#step !== before;
  }

  #currentStep(): number {
    return Math.ceil(Math.log(Math.max(1, this.#bytes() / FLOOR_BYTES)) / Math.log(STEP));
  }
}
