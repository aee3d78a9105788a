/**
 * Inserts, updates and deletes are each billed as one row. Overwriting a dead row therefore costs half as much as deleting
 * it and inserting another, so the log and the history each keep some dead rows as spares.
 */
import type { Scalars } from '../keyspace/storage.ts';

/** Less than `PART_BYTES`, so that a spare never has further parts. */
export const SPARE_BYTES = 1 << 20;
/** Bounds of one step of deleting dead rows. */
export const STEP_ROWS = 2_000;
const STEP_BYTES = 8 << 20;

/** A shard whose whole history is compacted is idle or short of space, and keeps no spares. */
export function keepsSpares({ compacted, revision }: Readonly<Scalars>): boolean {
  return compacted < revision;
}

/** Given the sizes of the oldest dead rows, up to `STEP_ROWS`: how many to delete now, and whether another step is due. */
export function planDeletion(sizes: readonly number[], keepSpares: boolean): { count: number; more: boolean } {
  const partial = sizes.length >= STEP_ROWS;
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const excess = partial || !keepSpares ? Number.POSITIVE_INFINITY : total - SPARE_BYTES;
  let [count, bytes] = [0, 0];
  while (count < sizes.length && bytes < Math.min(excess, STEP_BYTES)) bytes += sizes[count++]!;
  return { count, more: partial || (count < sizes.length && bytes < excess) };
}
