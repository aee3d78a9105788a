import { requestEntityTooLarge } from '../status/status.ts';

/** Bounds the work of a patch that makes many changes to one large list or map, which is their product. */
export class Work {
  readonly #limit: number;
  readonly #what: string;
  #spent = 0;

  /** `what`: the unit of `limit`, for the error. */
  constructor(limit: number, what: string) {
    this.#limit = limit;
    this.#what = what;
  }

  /** Throws 413. */
  spend(steps: number): void {
    this.#spent += steps;
    if (this.#spent > this.#limit)
      throw requestEntityTooLarge(`Request entity too large: exceeded the limit of ${this.#limit} ${this.#what}`);
  }
}
