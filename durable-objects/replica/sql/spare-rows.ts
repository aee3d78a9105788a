/**
 * Inserts, updates and deletes are each billed as one row. Overwriting a dead row therefore costs half as much as deleting
 * it and inserting another, so the log and the history each keep some dead rows as spares.
 */
import type { Scalars } from '../../keyspace/storage.ts';

export interface SpareLimit {
  rows: number;
  bytes: number;
}

/** Bounds of one step of deleting dead rows. */
export const STEP_ROWS = 2_000;
const STEP_BYTES = 8 << 20;
/** Less than `PART_BYTES`, so that a spare version never has further parts. */
export const SPARE_LIMIT: Readonly<SpareLimit> = { rows: STEP_ROWS, bytes: 1 << 20 };

/** A shard whose whole history is compacted is idle or short of space, and keeps no spares. */
export function keepsSpares({ compacted, revision }: Readonly<Scalars>): boolean {
  return compacted < revision;
}

/**
 * How many rows to delete now, and whether another step is due. `sizes` are those of the oldest dead rows: up to the limit
 * of spares, or `STEP_ROWS` if none are kept.
 */
export function planDeletion(sizes: readonly number[], spares?: SpareLimit): { count: number; more: boolean } {
  const partial = sizes.length >= (spares?.rows ?? STEP_ROWS);
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const excess = partial || !spares ? Number.POSITIVE_INFINITY : total - spares.bytes;
  let [count, bytes] = [0, 0];
  while (count < Math.min(sizes.length, STEP_ROWS) && bytes < Math.min(excess, STEP_BYTES)) bytes += sizes[count++]!;
  return { count, more: partial || (count < sizes.length && bytes < excess) };
}
