import type { Sql } from './sql.ts';

/**
 * Where a corrupt row is. The id is a revision for `versions`, an index for `log`, `through` for `packs`, and 0 for
 * `live`, `raft` and `scalars`. `state`: the whole state had diverged from the majority's by the log index `id`.
 */
export type Place = 'versions' | 'log' | 'packs' | 'live' | 'raft' | 'scalars' | 'state';

/** A stored row differs from what was written, and must not be served. */
export class DamagedError extends Error {
  readonly place: Place;
  readonly id: number;

  constructor(place: Place, id: number, detail: string) {
    super(`corrupt row in ${place}, ${id}: ${detail}`);
    this.name = 'DamagedError';
    this.place = place;
    this.id = id;
  }
}

/** Records a corrupt row durably, so that even after a restart nothing is served until it is repaired. */
export function noteDamage(sql: Sql, { place, id, message }: DamagedError): void {
  sql.exec('INSERT OR IGNORE INTO damage (place, id, detail) VALUES (?, ?, ?)', place, id, message);
}

/** The rows to repair. */
export function damage(sql: Sql): { place: Place; id: number }[] {
  const rows = sql.exec('SELECT place, id FROM damage ORDER BY place, id').raw();
  return Array.from(rows, ([place, id]) => ({ place: place as Place, id: id as number }));
}

export function forgetDamage(sql: Sql, place: Place, id: number): void {
  sql.exec('DELETE FROM damage WHERE place = ? AND id = ?', place, id);
}

/** Throws DamagedError if the stored checksum differs. Rows written before checksums existed store NULL, and pass. */
export function verify(place: Place, id: number, stored: unknown, found: number): void {
  if (stored !== null && stored !== found) throw new DamagedError(place, id, `checksum ${found}, stored ${stored}`);
}
