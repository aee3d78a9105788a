import type { Condition, Revision } from './keyspace.ts';

/** The condition that a record is as it was read. Without a revision, it must still be absent. */
export const atRevision = (key: string, revision: Revision | undefined): Condition =>
  revision === undefined ? { type: 'absent', key } : { type: 'revision', key, revision };
