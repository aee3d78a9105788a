/** The operations `peekstanding` and `recover` of a replica, which need no quorum. Rare, hence JSON. */

import type { Revision } from '../storage/keyspace.ts';
import type { Recovery } from './group.ts';
import type { Members } from './members.ts';

/**
 * A restore or recovery advances the revision to the clock in these units. No cluster writes that fast, so the result
 * exceeds every revision that was served before, even by another deployment.
 */
export const REVISIONS_PER_MS = 100;

/** How much of its group's history a replica has. */
export interface Standing extends Pick<Members, 'applied' | 'voters' | 'votersOutgoing' | 'highestId' | 'group'> {
  lastIndex: number;
  lastTerm: number;
  /** When the leader accepted the last entry, in ms. */
  lastWriteAt: number;
  /** As of the entries that it has applied. */
  revision: Revision;
  /** Absent in 0.3.0 and earlier. */
  policyRevision?: Revision;
  /** Whether the entries that it has not applied write only leases and events. Absent in 0.4.0 and earlier. */
  lacksOnlyBackgroundWrites?: boolean;
}

/** Makes a replica the only voter of its group. It is rejected unless the replica's epoch is still `from`. */
export interface RecoverRequest {
  from: number;
  recovery: Recovery;
}
