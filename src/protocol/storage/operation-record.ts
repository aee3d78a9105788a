/**
 * The record that fences a cluster's management operations. A run takes over by writing it in `main`, and the revision of
 * that write is the run's number. Each other shard has a copy with the number of the last run that wrote there.
 */
import type { Revision, StoredRecord } from './keyspace.ts';

export const OPERATION_KEY = '/gunwale/operation';

/** Of the record in `main`, or of a copy. */
export const runNumberOf = (record: StoredRecord | undefined): Revision =>
  Number(record?.meta.fields.number ?? record?.modRevision ?? 0);

/** Ends a run because a later one has taken over. It is not reported. */
export class SupersededError extends Error {
  constructor() {
    super('another run has taken over the management of this cluster');
  }
}
