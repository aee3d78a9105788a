import { isBefore, successor } from '../../../src/protocol/storage/key-order.ts';
import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import { metaBytesOf } from '../../../src/protocol/storage/records.ts';
import { checksum } from '../../keyspace/checksum.ts';
import type { Lookup } from '../../keyspace/index-terms.ts';
import {
  BATCH_ROWS,
  EVERYTHING,
  type KeyBatch,
  type KeyChange,
  type LiveKey,
  type Range,
  type RecordRef,
  type Version,
} from '../../keyspace/storage.ts';
import { DamagedError, verify } from './damage.ts';
import { readProposal } from './outcomes.ts';
import { isRenewal, PackReader } from './packs.ts';
import { postingsReader } from './postings.ts';
import { liveChecksum, rowChecksum } from './row-checksums.ts';
import { blob, firstRow, joinParts, PART_BYTES, type Sql } from './sql.ts';

const COLUMNS = 'v.revision, v.key, v.previous, v.deleted, v.expires, v.proposal, v.record, v.checksum';
const LIVE = `${COLUMNS}, l.key, l.revision, l.checksum`;
const JOINED = `SELECT ${LIVE} FROM live l LEFT JOIN versions v ON v.revision = l.revision`;
const VERSION = `SELECT ${COLUMNS} FROM versions v WHERE v.revision = ?`;
const HISTORY = `SELECT ${COLUMNS} FROM versions v
  WHERE v.revision > ? AND v.revision <= ? AND v.key >= ? AND v.key < ? ORDER BY v.revision`;
const SCAN = `${JOINED} WHERE l.key >= ? AND l.key < ? ORDER BY l.key`;
const PARTS = 'SELECT record FROM version_parts WHERE revision = ? ORDER BY part';
const REF = 'l.key, l.revision, l.checksum, l.size, l.record_checksum';
const META_REF = `${REF}, l.meta_checksum, l.meta`;
const BATCH = `key >= ? AND key < ? ORDER BY key LIMIT ${BATCH_ROWS}`;
const REFS = `SELECT ${REF} FROM live l WHERE ${BATCH}`;
const META_REFS = `SELECT ${META_REF} FROM live l WHERE ${BATCH}`;
const TERM_KEYS = `SELECT key FROM terms WHERE term = ? AND ${BATCH}`;
/** CROSS JOIN and LEFT JOIN keep the array in the outer loop, so rows come in its order. */
const REFS_OF = `SELECT ${META_REF} FROM json_each(?) j CROSS JOIN live l ON l.key = j.value`;
const RECORDS = 'SELECT v.record FROM json_each(?) j LEFT JOIN versions v ON v.revision = j.value';
const SIZE = 'SELECT length(record) FROM versions WHERE revision = ?';
const SIZE_AND_START = 'SELECT length(record), substr(record, 1, 1024) FROM versions WHERE revision = ?';
const LONG_START = 'SELECT substr(record, 1, 16384) FROM versions WHERE revision = ?';
const PARTS_SIZE = 'SELECT total(length(record)) FROM version_parts WHERE revision = ?';
const CHANGES = `SELECT revision, key, previous, deleted FROM versions
  WHERE revision > ? AND revision <= ? AND key >= ? AND key < ? ORDER BY revision`;

/** Reads records and history. A wrong checksum throws DamagedError, so that a corrupt record is never served. */
export class SqlReads {
  readonly #sql: Sql;
  readonly #packs: PackReader;

  constructor(sql: Sql) {
    this.#sql = sql;
    this.#packs = new PackReader(sql);
  }

  /** Two lookups, because SQLite would compile a join again on every run. */
  newest(key: string): Version | undefined {
    const row = firstRow(this.#sql, 'SELECT revision, checksum FROM live WHERE key = ?', key);
    if (row === undefined) return undefined;
    const [revision, stored] = row as [number, unknown];
    verify('live', 0, stored, liveChecksum(key, revision));
    return liveVersion(this.#row(revision), key, revision);
  }

  version(revision: Revision): Version | undefined {
    const row = this.#row(revision);
    return row === undefined || isRenewal(row) ? (this.#packs.version(revision) ?? row) : row;
  }

  #row(revision: Revision): Version | undefined {
    const row = firstRow(this.#sql, VERSION, revision);
    return row && this.#version(row);
  }

  *scan({ from, end }: Range): Iterable<Version> {
    for (const row of this.#sql.exec(SCAN, from, end).raw()) {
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

  count({ from, end }: Range, limit: number): { count: number; end: string } {
    const keys = 'FROM live WHERE key >= ? AND key < ?';
    const next = firstRow(this.#sql, `SELECT key ${keys} ORDER BY key LIMIT 1 OFFSET ?`, from, end, limit);
    if (next !== undefined) return { count: limit, end: next[0] as string };
    return { count: Number(firstRow(this.#sql, `SELECT count(*) ${keys}`, from, end)?.[0]), end };
  }

  refs({ from, end }: Range, withMeta: boolean): RecordRef[] {
    return Array.from(this.#sql.exec(withMeta ? META_REFS : REFS, from, end).raw(), refOf);
  }

  refsOf(keys: readonly string[]): RecordRef[] {
    return this.#rowsFor(REFS_OF, keys).map(refOf);
  }

  /** No checksum covers this part of a row alone: only malformed metadata, or loading the record, reveals damage. */
  describe(revision: Revision, withMeta: boolean): Pick<RecordRef, 'size' | 'meta'> {
    const [row] = this.#sql.exec(withMeta ? SIZE_AND_START : SIZE, revision).raw();
    if (row === undefined) {
      const record = this.#packs.version(revision)?.record;
      if (record === undefined) throw missing(revision);
      return { size: record.length, ...(withMeta && { meta: metaBytesOf(record) }) };
    }
    let size = row[0] as number;
    if (size >= PART_BYTES) size += Number(firstRow(this.#sql, PARTS_SIZE, revision)?.[0]);
    if (!withMeta) return { size };
    const longer = () => firstRow(this.#sql, LONG_START, revision)?.[0];
    return { size, meta: metaIn(row[1]) ?? metaIn(longer()) ?? metaBytesOf(this.version(revision)!.record).slice() };
  }

  /** Where the ref has the record's checksum, reads one column instead of the whole row. */
  records(refs: readonly RecordRef[]): Uint8Array[] {
    const revisions = refs.filter((ref) => ref.checksum !== undefined).map(({ revision }) => revision);
    const rows = this.#rowsFor(RECORDS, revisions).values();
    return refs.map(({ key, revision, checksum: expected }) => {
      if (expected === undefined) return liveVersion(this.version(revision), key, revision).record;
      const record = joinParts(this.#sql, blob(rows.next().value?.[0]), PARTS, revision);
      if (checksum(record) === expected) return record;
      // This throws if the version is the damaged one.
      liveVersion(this.version(revision), key, revision);
      throw new DamagedError('live', 0, `${key} has the wrong record checksum`);
    });
  }

  isIndexed({ end }: Range): boolean {
    return !isBefore(indexedTo(this.#sql) ?? '', end);
  }

  indexReader(): (lookup: Lookup, range: Range) => KeyBatch {
    let readPostings: ReturnType<typeof postingsReader> | undefined;
    return ({ index, term }, range) => {
      if (index === 'terms') return this.#termBatch(term, range);
      readPostings ??= postingsReader(this.#sql);
      return readPostings(term, range);
    };
  }

  #termBatch(term: string, { from, end }: Range): KeyBatch {
    const keys = Array.from(this.#sql.exec(TERM_KEYS, term, from, end).raw(), ([key]) => key as string);
    return { keys, end: keys.length < BATCH_ROWS ? end : successor(keys.at(-1)!) };
  }

  /** Runs a query over a JSON array of ids, a batch at a time because a parameter's size is limited. */
  #rowsFor(query: string, ids: readonly (string | number)[]): unknown[][] {
    const rows: unknown[][] = [];
    for (let at = 0; at < ids.length; at += BATCH_ROWS)
      rows.push(...this.#sql.exec(query, JSON.stringify(ids.slice(at, at + BATCH_ROWS))).raw());
    return rows;
  }

  *termKeys(term: string): Iterable<string> {
    for (const [key] of this.#sql.exec('SELECT key FROM terms WHERE term = ?', term).raw()) yield key as string;
  }

  history(after: Revision, range: Range, through = Number.MAX_SAFE_INTEGER): Iterable<Version> {
    return this.#packs.over(this.#rows(after, through, range), after, through, range);
  }

  *#rows(after: Revision, through: Revision, { from, end }: Range): Iterable<Version> {
    for (const row of this.#sql.exec(HISTORY, after, through, from, end).raw()) yield this.#version(row);
  }

  changes(after: Revision, through: Revision, range: Range): KeyChange[] {
    const all = this.#packs.over(this.#changedRows(after, through, range), after, through, range);
    return Array.from(all, ({ revision, key, previous, deleted }) => ({ revision, key, previous, deleted }));
  }

  #changedRows(after: Revision, through: Revision, { from, end }: Range): KeyChange[] {
    return Array.from(this.#sql.exec(CHANGES, after, through, from, end).raw(), (row) => {
      const [revision, key, previous, deleted] = row as [number, string, number, number];
      return { revision, key, previous, deleted: deleted === 1 };
    });
  }

  proposalAt(revision: Revision): string {
    const [row] = this.#sql.exec('SELECT proposal FROM versions WHERE revision = ?', revision).raw();
    return row?.[0] ? readProposal(blob(row[0])).id : '';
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

/** The label index covers the keys below this one. Null: it is out of date and must be cleared first. */
export function indexedTo(sql: Sql): string | null {
  const [row] = sql.exec('SELECT indexed_to FROM scalars').raw();
  return row === undefined ? EVERYTHING.end : (row[0] as string | null);
}

function refOf(row: unknown[]): RecordRef {
  const [key, revision, stored, size, recordChecksum] = row as [string, number, unknown, number | null, number | null];
  const keyChecksum = liveChecksum(key, revision);
  verify('live', 0, stored, keyChecksum);
  const meta = row[6] ? blob(row[6]) : undefined;
  if (meta !== undefined) verify('live', 0, row[5], checksum(meta, keyChecksum));
  return { key, revision, size: size ?? undefined, checksum: recordChecksum ?? undefined, meta };
}

/** The metadata in the first bytes of a record; undefined if it is longer. */
function metaIn(start: unknown): Uint8Array | undefined {
  try {
    return metaBytesOf(blob(start));
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

const missing = (revision: Revision): DamagedError => new DamagedError('versions', revision, 'the row is missing');

/** Checks that a live row points to an existing version of its key. */
function liveVersion(version: Version | undefined, key: string, revision: Revision): Version {
  if (version === undefined) throw missing(revision);
  if (version.key !== key || version.deleted) throw new DamagedError('live', 0, `${key} is not at ${revision}`);
  return version;
}
