import type { Node } from './summaries.ts';

/** Nodes without any are absent. */
export type PodCounts = Map<Node, number>;

/** Estimated heap sizes of a Map or Set, and of each entry with its share of the spare capacity. */
export const HEAP = { collection: 184, mapEntry: 36, setEntry: 28 } as const;
