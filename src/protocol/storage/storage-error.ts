/** Failures of a replica's database. A response carries the code in place of a revision, which earlier releases ignore. */

import { SPENDING_LIMIT, SPENDING_LIMIT_ERROR } from '../spending-limit.ts';
import type { ReplicaResponse } from '../wire/messages.ts';
import { UnavailableError } from './keyspace.ts';

/** A code is the position here plus one. The runtime names SQLite's result only in the message. */
const STORAGE_ERRORS: readonly [result: RegExp, description: string][] = [
  [/SQLITE_FULL|database or disk is full/, 'its disk is full'],
  [/SQLITE_CORRUPT|SQLITE_NOTADB|disk image is malformed/, 'its database has a corrupt page: replace the replica'],
  [/SQLITE_IOERR|disk I\/O error/, 'its disk reports an I/O error'],
  [SPENDING_LIMIT_ERROR, SPENDING_LIMIT],
];

export const CORRUPT = 2;

export const describeStorageError = (code: number): string | undefined => STORAGE_ERRORS[code - 1]?.[1];

export class StorageFailedError extends UnavailableError {}

/** 0 for any other error. */
export const storageErrorCode = (error: unknown): number =>
  STORAGE_ERRORS.findIndex(([result]) => result.test(String(error))) + 1;

export function storageErrorOf(code: number, replica: number): StorageFailedError | undefined {
  const cause = describeStorageError(code);
  return cause === undefined ? undefined : new StorageFailedError(`replica ${replica} cannot serve, because ${cause}`);
}

export const storageErrorIn = (
  { status, revision }: ReplicaResponse,
  replica: number,
): StorageFailedError | undefined =>
  status === 'unavailable' || status === 'unknown' ? storageErrorOf(revision, replica) : undefined;
