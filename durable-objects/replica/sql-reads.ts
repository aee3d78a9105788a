import type { Revision } from '../../src/protocol/keyspace.ts';
import { checksum } from '../keyspace/checksum.ts';
import type { LiveKey, Range, Version } from '../keyspace/storage.ts';
import { DamagedError, verify } from './damage.ts';
import { liveChecksum, rowChecksum } from './row-checksums.ts';
import { blob, firstRow, joinParts, type Sql } from './sql.ts';
import { readProposal } from './sql-answers.ts';

const COLUMNS = 'v.revision, v.key, v.previous, v.deleted, v.expires, v.proposal, v.record, v.checksum';
const LIVE = `${COLUMNS}, l.key, l.revision, l.checksum`;
const JOINED = `SELECT ${LIVE} FROM live l LEFT JOIN versions v ON v.revision = l.revision`;
const VERSION = `SELECT ${COLUMNS} FROM versions v WHERE v.revision = ?`;
const HISTORY = `SELECT ${COLUMNS} FROM versions v WHERE v.revision > ? AND v.key >= ? AND v.key < ? ORDER BY v.revision`;
const SCAN = `${JOINED} WHERE l.key >= ? AND l.key < ? ORDER BY l.key`;
const PARTS = 'SELECT record FROM version_parts WHERE revision = ? ORDER BY part';

/** Reads records and history from a replica's SQLite. Throws DamagedError for a row with a wrong checksum. */
export class SqlReads {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** Two lookups: SQLite compiles the join anew on every run. */
  newest(key: string): Version | undefined {
    const row = firstRow(this.#sql, 'SELECT revision, checksum FROM live WHERE key = ?', key);
    if (row === undefined) return undefined;
    const [revision, stored] = row as [number, unknown];
    verify('live', 0, stored, liveChecksum(key, revision));
    return liveVersion(this.version(revision), key, revision);
  }

  version(revision: Revision): Version | undefined {
    const row = firstRow(this.#sql, VERSION, revision);
    return row && this.#version(row);
  }

  *scan({ from, end }: Range, term?: string): Iterable<Version> {
    const rows =
      term === undefined
        ? this.#sql.exec(SCAN, from, end)
        : this.#sql.exec(
            `SELECT ${LIVE} FROM terms t JOIN live l ON l.key = t.key LEFT JOIN versions v ON v.revision = l.revision
             WHERE t.term = ? AND t.key >= ? AND t.key < ? ORDER BY t.key`,
            term,
            from,
            end,
          );
    for (const row of rows.raw()) {
      const [key, revision, stored] = row.slice(-3) as [string, number, unknown];
      verify('live', 0, stored, liveChecksum(key, revision));
      yield liveVersion(row[0] === null ? undefined : this.#version(row), key, revision);
    }
  }

  *keys({ from, end }: Range, limit = -1): Iterable<LiveKey> {
    const query = 'SELECT key, revision, checksum FROM live WHERE key >= ? AND key < ? ORDER BY key LIMIT ?';
    for (const row of this.#sql.exec(query, from, end, limit).raw()) {
      const [key, revision, stored] = row as [string, number, unknown];
      verify('live', 0, stored, liveChecksum(key, revision));
      yield { key, revision };
    }
  }

  count({ from, end }: Range): number {
    return Number(firstRow(this.#sql, 'SELECT count(*) FROM live WHERE key >= ? AND key < ?', from, end)?.[0]);
  }

  *termKeys(term: string): Iterable<string> {
    for (const [key] of this.#sql.exec('SELECT key FROM terms WHERE term = ?', term).raw()) yield key as string;
  }

  *history(after: Revision, { from, end }: Range): Iterable<Version> {
    for (const row of this.#sql.exec(HISTORY, after, from, end).raw()) yield this.#version(row);
  }

  stateBefore(after: Revision, { from, end }: Range): Map<string, Revision> {
    const query = `SELECT key, previous, min(revision) FROM versions
      WHERE revision > ? AND key >= ? AND key < ? GROUP BY key`;
    const state = new Map<string, Revision>();
    for (const [key, previous] of this.#sql.exec(query, after, from, end).raw())
      state.set(key as string, previous as number);
    return state;
  }

  #version(row: unknown[]): Version {
    const [revision, key, previous, deleted, expires, proposal, first, stored] = row;
    const record = joinParts(this.#sql, blob(first), PARTS, revision as number);
    const carried = proposal === null ? undefined : readProposal(blob(proposal));
    const version: Version = {
      revision: revision as number,
      key: key as string,
      previous: previous as number,
      deleted: deleted === 1,
      expires: expires as number,
      proposal: carried?.id ?? '',
      made: carried?.made ?? 0,
      record,
      checksum: checksum(record),
    };
    verify('versions', version.revision, stored, rowChecksum(version));
    return version;
  }
}

/** Checks what the live index led to. */
function liveVersion(version: Version | undefined, key: string, revision: Revision): Version {
  if (version === undefined) throw new DamagedError('versions', revision, 'the row is missing');
  if (version.key !== key || version.deleted) throw new DamagedError('live', 0, `${key} is not at ${revision}`);
  return version;
}
