import { type Consistency, FutureRevisionError, type Revision } from '../../protocol/storage/keyspace.ts';

const LINEARIZABLE: Consistency = { type: 'linearizable' };

/** Reads a state at or after `revision`. A quorum confirms the read if there is no revision, or the replica stays behind it. */
export async function readFrom<T>(
  revision: Revision | undefined,
  read: (consistency: Consistency) => Promise<T>,
): Promise<T> {
  try {
    return await read(revision ? { type: 'notOlderThan', revision } : LINEARIZABLE);
  } catch (error) {
    if (revision && error instanceof FutureRevisionError) return read(LINEARIZABLE);
    throw error;
  }
}
