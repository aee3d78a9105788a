/**
 * The label index: a sorted set of postings, each a term's hash followed by a key. Rows are billed, so a row holds a
 * block of postings, and changes collect in one buffer row before they are merged into the blocks.
 */

import { compareKeys, inRange, isBefore, successor } from '../../../src/protocol/storage/key-order.ts';
import { lowerBound } from '../../../src/util/lower-bound.ts';
import { checksum } from '../../keyspace/checksum.ts';
import type { KeyBatch, Range } from '../../keyspace/storage.ts';
import { verify } from './damage.ts';
import { firstRow, type Sql } from './sql.ts';

const BLOCK_POSTINGS = 128;
const BUFFER_POSTINGS = 512;
/** Keeps a row below the platform's 2 MB when keys are long. */
const ROW_CHARACTERS = 64_000;
const HASH_LENGTH = 7;
/** Bounds below and above every posting. */
const [BUFFER, LAST] = ['', '~'];

/** Postings to add (true) and to remove (false). */
export type PostingChanges = Map<string, boolean>;

interface Block {
  /** No posting of the block is greater, and all of the next block's are. */
  bound: string;
  postings: string[];
}

/** Terms may collide: lists check each candidate's metadata. */
export function postingOf(term: string, key: string): string {
  return checksum(term).toString(36).padStart(HASH_LENGTH, '0') + key;
}

/** Returns a function that reads a term's first keys in a range. It is valid until the next write. */
export function postingsReader(sql: Sql): (term: string, range: Range) => KeyBatch {
  const buffer = [...readBuffer(sql)];
  return (term, range) => {
    const hash = postingOf(term, '');
    const wanted = { from: hash + range.from, end: hash + range.end };
    const { bound, postings } = readBlock(sql, wanted.from);
    if (isBefore(bound, wanted.end)) wanted.end = successor(bound);
    const isWanted = (posting: string) => posting.startsWith(hash) && inRange(posting, wanted);
    const found = postings.filter(isWanted);
    for (const [posting, isPresent] of buffer) if (isWanted(posting)) setPresence(found, posting, isPresent);
    return { keys: found.map((posting) => posting.slice(HASH_LENGTH)), end: wanted.end.slice(HASH_LENGTH) };
  };
}

export function writePostings(sql: Sql, changes: PostingChanges): void {
  if (changes.size === 0) return;
  const buffer = readBuffer(sql);
  for (const [posting, isPresent] of changes) {
    if (buffer.get(posting) === !isPresent) buffer.delete(posting);
    else buffer.set(posting, isPresent);
  }
  if (buffer.size > BUFFER_POSTINGS || lengthOf([...buffer.keys()]) > ROW_CHARACTERS) {
    merge(sql, buffer);
    buffer.clear();
  }
  writeRow(sql, BUFFER, [...buffer]);
}

/** Deletes part of the index. Returns whether it is empty now. */
export function clearPostings(sql: Sql): boolean {
  sql.exec('DELETE FROM postings WHERE bound IN (SELECT bound FROM postings LIMIT 256)');
  return firstRow(sql, 'SELECT 1 FROM postings LIMIT 1') === undefined;
}

function merge(sql: Sql, changes: PostingChanges): void {
  const sorted = [...changes.keys()].sort(compareKeys);
  for (let at = 0; at < sorted.length;) {
    const block = readBlock(sql, sorted[at]!);
    for (; at < sorted.length && !isBefore(block.bound, sorted[at]!); at++)
      setPresence(block.postings, sorted[at]!, changes.get(sorted[at]!)!);
    writeBlock(sql, block);
  }
}

function setPresence(postings: string[], posting: string, isPresent: boolean): void {
  const at = lowerBound(postings, (other) => isBefore(other, posting));
  if ((postings[at] === posting) === isPresent) return;
  if (isPresent) postings.splice(at, 0, posting);
  else postings.splice(at, 1);
}

function readBuffer(sql: Sql): PostingChanges {
  const row = firstRow(sql, 'SELECT bound, checksum, data FROM postings WHERE bound = ?', BUFFER);
  return new Map(row && parseRow<[string, boolean]>(row));
}

/** The block that holds a posting, or would hold it. */
function readBlock(sql: Sql, posting: string): Block {
  const row = firstRow(
    sql,
    'SELECT bound, checksum, data FROM postings WHERE bound >= ? ORDER BY bound LIMIT 1',
    posting,
  );
  return row === undefined ? { bound: LAST, postings: [] } : { bound: row[0] as string, postings: parseRow(row) };
}

function writeBlock(sql: Sql, { bound, postings }: Block): void {
  const half = postings.length >> 1;
  if (postings.length > BLOCK_POSTINGS || (half > 0 && lengthOf(postings) > ROW_CHARACTERS)) {
    writeBlock(sql, { bound: postings[half - 1]!, postings: postings.slice(0, half) });
    writeBlock(sql, { bound, postings: postings.slice(half) });
  } else writeRow(sql, bound, postings);
}

function parseRow<T>(row: unknown[]): T[] {
  const [bound, stored, data] = row as [string, number, string];
  verify('live', 0, stored, checksum(data, checksum(bound)));
  return JSON.parse(data) as T[];
}

function writeRow(sql: Sql, bound: string, items: unknown[]): void {
  if (items.length === 0) {
    sql.exec('DELETE FROM postings WHERE bound = ?', bound);
    return;
  }
  const data = JSON.stringify(items);
  const query = 'INSERT OR REPLACE INTO postings (bound, checksum, data) VALUES (?, ?, ?)';
  sql.exec(query, bound, checksum(data, checksum(bound)), data);
}

function lengthOf(postings: readonly string[]): number {
  return postings.reduce((sum, { length }) => sum + length, 0);
}
