/** What a replica can store. */
import { Buffer } from 'node:buffer';
import { Reader } from '../wire/bytes.ts';
import type { WorkItem } from './keyspace.ts';
import { decodeMeta, HEADER } from './records.ts';

export const MAX_PROPOSAL_BYTES: number = 12 << 20;
/** A longer record continues in further rows. */
export const ROW_PART_BYTES = 1_900_000;
/** workerd's limit for a row, less the small columns. */
const MAX_ROW_BYTES = 2_200_000 - 128;

/** Whether each row that a put leads to fits SQLite. One that does not would stop every replica at its next write-back. */
export function fitsRow(key: string, body: Uint8Array, work: readonly Pick<WorkItem, 'item'>[]): boolean {
  const room = MAX_ROW_BYTES - Buffer.byteLength(key);
  if (work.some(({ item }) => Buffer.byteLength(item) > MAX_ROW_BYTES)) return false;
  // The body holds the terms.
  if (HEADER + body.length <= room) return true;
  const reader = new Reader(body);
  reader.skip();
  return ROW_PART_BYTES <= room && decodeMeta(reader.bytes()).terms.every((term) => Buffer.byteLength(term) <= room);
}
