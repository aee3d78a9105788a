/** Linear-time replacements for searching a list once per item. */

/** The indexes of the values that equal an earlier one. */
export function repeatedIndexes(values: readonly unknown[]): Set<number> {
  const seen = new Set<unknown>();
  const repeated = new Set<number>();
  for (const [i, value] of values.entries()) {
    if (seen.has(value)) repeated.add(i);
    seen.add(value);
  }
  return repeated;
}

/** The first item for each key. */
export function firstByKey<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, T> {
  return new Map(items.toReversed().map((item) => [keyOf(item), item]));
}
