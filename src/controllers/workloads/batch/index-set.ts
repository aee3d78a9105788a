type Interval = readonly [first: number, last: number];

/** Completion indexes, kept as intervals because a Job may have two billion. */
export class IndexSet {
  readonly #intervals: readonly Interval[];

  private constructor(intervals: readonly Interval[]) {
    const merged: [number, number][] = [];
    for (const [first, last] of intervals.toSorted((a, b) => a[0] - b[0])) {
      const previous = merged.at(-1);
      if (previous === undefined || first > previous[1] + 1) merged.push([first, last]);
      else previous[1] = Math.max(previous[1], last);
    }
    this.#intervals = merged;
  }

  /** Reads `1,3-5`, without what lies at or above `completions`. */
  static parse(list: string, completions: number): IndexSet {
    const intervals = list.split(',').map((fragment): Interval => {
      const [first = NaN, last = first] = fragment.split('-').map((limit) => Number.parseInt(limit, 10));
      return [first, Math.min(last, completions - 1)];
    });
    return new IndexSet(intervals.filter(([first, last]) => first <= last));
  }

  get size(): number {
    return this.#intervals.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  }

  has(index: number): boolean {
    for (let [low, high] = [0, this.#intervals.length]; low < high;) {
      const middle = (low + high) >> 1;
      const [first, last] = this.#intervals[middle]!;
      if (index < first) high = middle;
      else if (index > last) low = middle + 1;
      else return true;
    }
    return false;
  }

  with(indexes: readonly number[]): IndexSet {
    return new IndexSet([...this.#intervals, ...indexes.map((index): Interval => [index, index])]);
  }

  union(other: IndexSet): IndexSet {
    return new IndexSet([...this.#intervals, ...other.#intervals]);
  }

  /** The lowest indexes below `completions` that are not in the set. */
  firstMissing(count: number, completions: number): number[] {
    const missing: number[] = [];
    let index = 0;
    for (const [first, last] of [...this.#intervals, [completions, completions] as const]) {
      for (; index < Math.min(first, completions) && missing.length < count; index++) missing.push(index);
      index = last + 1;
    }
    return missing;
  }

  toString(): string {
    return this.#intervals
      .map(([first, last]) => (first === last ? first : `${first}${last === first + 1 ? ',' : '-'}${last}`))
      .join(',');
  }
}
