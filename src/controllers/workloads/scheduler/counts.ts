import type { Node } from './summaries.ts';

/** Nodes without any are absent. */
export type PodCounts = Map<Node, number>;

/** Estimated heap sizes of a Map or Set, and of each entry with its share of the spare capacity. */
export const HEAP = { collection: 184, mapEntry: 36, setEntry: 28 } as const;

export function increase<K>(counts: Map<K, number>, key: K, by: number): void {
  const sum = (counts.get(key) ?? 0) + by;
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}
