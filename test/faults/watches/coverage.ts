/** Counts what a run has checked, so that one which checked too little fails. */
export class Coverage {
  readonly counts = new Map<string, number>();
  readonly #minimums = new Map<string, number>();

  count(what: string, amount = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + amount);
  }

  require(what: string, minimum = 1): void {
    this.#minimums.set(what, minimum);
  }

  shortfalls(): string[] {
    return [...this.#minimums].flatMap(([what, minimum]) => {
      const count = this.counts.get(what) ?? 0;
      return count < minimum ? [`${what}: ${count} checked, fewer than ${minimum}`] : [];
    });
  }
}
