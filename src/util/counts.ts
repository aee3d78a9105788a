/** Adds to a key's count. A key whose count is 0 is absent. */
export function increase<K>(counts: Map<K, number>, key: K, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

export const sum = (values: Iterable<number>): number => [...values].reduce((a, b) => a + b, 0);
