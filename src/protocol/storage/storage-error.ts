/** Failures of a replica's database. A response carries the code in place of a revision, which earlier releases ignore. */

import { SPENDING_LIMIT, SPENDING_LIMIT_ERROR } from '../spending-limit.ts';
import type { ReplicaResponse } from '../wire/messages.ts';
import { UnavailableError } from './keyspace.ts';

/** A code is the position here plus one. The runtime names SQLite's result only in the message. */
const FAULTS: readonly [result: RegExp, description: string][] = [
  [/SQLITE_FULL|database or disk is full/, 'its disk is full'],
  [/SQLITE_CORRUPT|SQLITE_NOTADB|disk image is malformed/, 'its database has a corrupt page: replace the replica'],
  [/SQLITE_IOERR|disk I\/O error/, 'its disk reports an I/O error'],
  [SPENDING_LIMIT_ERROR, SPENDING_LIMIT],
];

export const CORRUPT = 2;

export const describeFault = (code: number): string | undefined => FAULTS[code - 1]?.[1];

export class StorageFaultError extends UnavailableError {}

/** 0 for any other error. */
export const faultCodeOf = (error: unknown): number => FAULTS.findIndex(([result]) => result.test(String(error))) + 1;

export function faultOf(code: number, replica: number): StorageFaultError | undefined {
  const fault = describeFault(code);
  return fault === undefined ? undefined : new StorageFaultError(`replica ${replica} cannot serve, because ${fault}`);
}

export const faultIn = ({ status, revision }: ReplicaResponse, replica: number): StorageFaultError | undefined =>
  status === 'unavailable' || status === 'unknown' ? faultOf(revision, replica) : undefined;
