/** Maintains the live keys and the label index. Both derive from the versions, so they can be rebuilt if corrupt. */

import { isBefore } from '../../../src/protocol/storage/key-order.ts';
import type { RecordMeta, Revision } from '../../../src/protocol/storage/keyspace.ts';
import { decodeMeta, metaBytesOf, metaOf } from '../../../src/protocol/storage/records.ts';
import { checksum } from '../../keyspace/checksum.ts';
import { labelTermsOf } from '../../keyspace/index-terms.ts';
import { type Changes, EVERYTHING, type Version } from '../../keyspace/storage.ts';
import { clearPostings, type PostingChanges, postingOf, writePostings } from './postings.ts';
import { indexedTo, type SqlReads } from './reads.ts';
import { liveChecksum } from './row-checksums.ts';
import { bulkInsert, exchangingRows, type Sql } from './sql.ts';

/** Larger metadata is read from the version. */
const MAX_META_BYTES = 16 << 10;
const BUILD_ROWS = 256;
const BUILD_BYTES = 2 << 20;
const BUILD_POSTINGS = 1_024;
const REBUILD_ROWS = 1_024;

const insertKeys = bulkInsert('INSERT OR REPLACE INTO live (key, revision, checksum)', 3);
const COLUMNS = ['key', 'revision', 'checksum', 'size', 'record_checksum', 'meta_checksum', 'meta'];
const insertRefs = bulkInsert(`INSERT OR REPLACE INTO live (${COLUMNS.join(', ')})`, COLUMNS.length);
const exchangeRefs = exchangingRows('live', COLUMNS, 1);

/** Call it while the versions that it replaces are still stored. */
export function writeLive(sql: Sql, reads: SqlReads, live: Changes['live']): void {
  if (live.size === 0) return;
  const versions = [...live.values()];
  const end = indexedTo(sql) ?? '';
  const indexed = versions.filter(({ key }) => isBefore(key, end));
  writePostings(sql, postingChanges(reads, indexed));
  const removed = versions.filter(({ deleted }) => deleted).map(({ key }) => [key]);
  const created = versions.filter(({ deleted, previous }) => !deleted && previous === 0).map(rowOf);
  const updated = versions.filter(({ deleted, previous }) => !deleted && previous > 0).map(rowOf);
  insertRefs(sql, [...exchangeRefs(sql, removed, created), ...updated]);
}

/** One bounded step of indexing existing records. Call it in a transaction. */
export function buildIndex(sql: Sql, reads: SqlReads): void {
  const from = indexedTo(sql);
  if (from === null && !clearPostings(sql)) return;
  const changes: PostingChanges = new Map();
  const rows: ReturnType<typeof rowOf>[] = [];
  let { end } = EVERYTHING;
  let bytes = 0;
  for (const { key } of [...reads.keys({ from: from ?? '', end }, BUILD_ROWS + 1)]) {
    if (rows.length >= BUILD_ROWS || bytes >= BUILD_BYTES || changes.size >= BUILD_POSTINGS) {
      end = key;
      break;
    }
    const version = reads.newest(key)!;
    addChanges(changes, key, undefined, metaOf(version.record));
    rows.push(rowOf(version));
    bytes += version.record.length;
  }
  insertRefs(sql, rows);
  writePostings(sql, changes);
  sql.exec('UPDATE scalars SET indexed_to = ?', end);
}

/**
 * One step of deriving the live keys from the versions again. The first, with `after` 0, also schedules a rebuild of the
 * label index. Returns the next step's `after`, or undefined at the end.
 */
export function rebuildLive(sql: Sql, after: Revision): Revision | undefined {
  if (after === 0) {
    sql.exec('DELETE FROM live');
    sql.exec('UPDATE scalars SET indexed_to = NULL');
  }
  const query = 'SELECT key, revision, deleted FROM versions WHERE revision > ? ORDER BY revision LIMIT ?';
  const rows = [...sql.exec(query, after, REBUILD_ROWS).raw()] as [string, number, number][];
  const kept: [string, number, number][] = [];
  for (const [key, revision, deleted] of new Map(rows.map((row) => [row[0], row])).values()) {
    if (deleted === 0) kept.push([key, revision, liveChecksum(key, revision)]);
    else sql.exec('DELETE FROM live WHERE key = ?', key);
  }
  insertKeys(sql, kept);
  return rows[REBUILD_ROWS - 1]?.[1];
}

function rowOf({ key, revision, record, checksum: recordChecksum }: Version): (string | number | Uint8Array | null)[] {
  const meta = metaBytesOf(record);
  const keyChecksum = liveChecksum(key, revision);
  const copy = meta.length > MAX_META_BYTES ? [null, null] : [checksum(meta, keyChecksum), meta];
  return [key, revision, keyChecksum, record.length, recordChecksum, ...copy];
}

/** Compares new versions with the live rows that they are about to replace. */
function postingChanges(reads: SqlReads, versions: readonly Version[]): PostingChanges {
  const replaced = new Map<string, RecordMeta>();
  for (const { key, meta } of reads.refsOf(versions.map(({ key }) => key)))
    replaced.set(key, meta === undefined ? metaOf(reads.newest(key)!.record) : decodeMeta(meta));
  const changes: PostingChanges = new Map();
  for (const { key, deleted, record } of versions)
    addChanges(changes, key, replaced.get(key), deleted ? undefined : metaOf(record));
  return changes;
}

function addChanges(changes: PostingChanges, key: string, before?: RecordMeta, after?: RecordMeta): void {
  const oldTerms = before === undefined ? [] : labelTermsOf(key, before);
  const newTerms = after === undefined ? [] : labelTermsOf(key, after);
  if (oldTerms.length === newTerms.length && oldTerms.every((term, i) => term === newTerms[i])) return;
  // Compared as postings, because two terms of one record may have the same hash.
  const removed = new Set(oldTerms.map((term) => postingOf(term, key)));
  for (const posting of new Set(newTerms.map((term) => postingOf(term, key))))
    if (!removed.delete(posting)) changes.set(posting, true);
  for (const posting of removed) changes.set(posting, false);
}
