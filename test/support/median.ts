/** The middle item by `value`, or the higher of the two in the middle. */
export const medianBy = <T>(items: readonly T[], value: (item: T) => number): T =>
  items.toSorted((a, b) => value(a) - value(b))[items.length >> 1]!;

export const median = (numbers: readonly number[]): number => medianBy(numbers, Number);
