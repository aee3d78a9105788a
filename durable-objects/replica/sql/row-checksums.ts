import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import { checksum } from '../../keyspace/checksum.ts';
import type { Version } from '../../keyspace/storage.ts';

export function liveChecksum(key: string, revision: Revision): number {
  return checksum(`${revision} ${key}`);
}

/** Covers every column of a version. The record is covered through its own checksum. */
export function rowChecksum({
  revision,
  key,
  previous,
  deleted,
  expires,
  proposal,
  made,
  checksum: sum,
}: Version): number {
  return checksum(`${revision} ${previous} ${deleted} ${expires} ${made} ${proposal} ${key}`, sum);
}
