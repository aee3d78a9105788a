/**
 * Finds the dead rows of `versions`. A version at or below the compaction point makes the one it replaced unreadable, and
 * itself too if it is a tombstone. `scalars.swept` is the revision up to which those rows are gone.
 */
import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import { STEP_ROWS } from './spare-rows.ts';
import { firstRow, PART_BYTES, type Sql } from './sql.ts';

const UNSWEPT = `SELECT v.revision, v.deleted, p.revision, length(p.record)
  FROM versions v LEFT JOIN versions p ON p.revision = v.previous
  WHERE v.revision > ? AND v.revision <= ? ORDER BY v.revision LIMIT ?`;
const DEAD = `SELECT previous FROM versions WHERE revision > ?1 AND revision <= ?2 AND previous > 0
  UNION ALL SELECT revision FROM versions WHERE revision > ?1 AND revision <= ?2 AND deleted = 1`;
const EXISTING = 'SELECT v.revision FROM json_each(?) j CROSS JOIN versions v ON v.revision = j.value';

export interface Unswept {
  revision: Revision;
  /** The rows that this version makes unreadable, and their size without further parts. */
  dead: Revision[];
  bytes: number;
}

/** Not cached: the transaction that moved it may have been rolled back. */
export function sweptRevision(sql: Sql): Revision {
  return Number(firstRow(sql, 'SELECT swept FROM scalars')?.[0] ?? 0);
}

export function unswept(sql: Sql, swept: Revision, compacted: Revision, limit: number): Unswept[] {
  if (swept >= compacted) return [];
  return Array.from(sql.exec(UNSWEPT, swept, compacted, limit).raw(), (row) => {
    const [revision, deleted, replaced, bytes] = row as [number, number, number | null, number | null];
    const dead = replaced === null ? [] : [replaced];
    if (deleted === 1) dead.push(revision);
    return { revision, dead, bytes: bytes ?? 0 };
  });
}

/** About `count` dead rows. Once the caller has overwritten or deleted them all, history is swept up to `to`. */
export function spareVersions(
  sql: Sql,
  swept: Revision,
  compacted: Revision,
  count: number,
): { spares: Revision[]; to: Revision } {
  const spares: Revision[] = [];
  let to = swept;
  // Creates leave no dead row, hence the wider search.
  for (const { revision, dead, bytes } of unswept(sql, swept, compacted, Math.min(count + 256, STEP_ROWS))) {
    if (spares.length >= count || bytes >= PART_BYTES) break;
    spares.push(...dead);
    to = revision;
  }
  return { spares, to };
}

/**
 * All dead rows of a store whose whole history is compacted, and the `obsolete` ones. These go together: once a version is
 * gone, nothing leads to the one that it replaced. They are spares as above, but may have further parts.
 */
export function allSpareVersions(
  sql: Sql,
  swept: Revision,
  obsolete: readonly Revision[],
): { spares: Revision[]; to: Revision } {
  const rows = unswept(sql, swept, Number.MAX_SAFE_INTEGER, -1);
  const dead = JSON.stringify([...rows.flatMap(({ dead }) => dead), ...obsolete]);
  const spares = Array.from(sql.exec(EXISTING, dead).raw(), ([revision]) => revision as Revision);
  return { spares, to: rows.at(-1)?.revision ?? swept };
}

export function deleteParts(sql: Sql, revisions: readonly Revision[]): void {
  sql.exec('DELETE FROM version_parts WHERE revision IN (SELECT value FROM json_each(?))', JSON.stringify(revisions));
}

export function deleteDead(sql: Sql, swept: Revision, to: Revision): void {
  sql.exec(`DELETE FROM version_parts WHERE revision IN (${DEAD})`, swept, to);
  sql.exec(`DELETE FROM versions WHERE revision IN (${DEAD})`, swept, to);
  sql.exec('UPDATE scalars SET swept = ?', to);
}
