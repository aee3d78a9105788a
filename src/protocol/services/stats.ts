/** What replicas, the control loops and the launcher report to a scrape of `/metrics`, as JSON. */

import type { Members } from '../groups/members.ts';
import type { ObjectUsage } from './object-usage.ts';

/** The response to a replica's `peekstats` operation. */
export interface ReplicaStats
  extends Pick<Members, 'leader' | 'applied' | 'voters' | 'votersOutgoing' | 'learners' | 'layout' | 'group'> {
  term: number;
  commit: number;
  /** Quiescent, or loaded from disk and not needed since. In the second case it knows no leader. */
  idle: boolean;
  revision: number;
  compacted: number;
  /** Puts and deletes since the shard was created. Absent in older releases. */
  writes?: number;
  databaseBytes: number;
  quotaBytes: number;
  /** The id of the upload that the replica runs. Absent in older releases and under `gunwale start`. */
  codeVersion?: string | undefined;
  /** How long its object has been in memory. Absent in older releases. */
  uptimeMs?: number;
  /** Absent in older releases. */
  usage?: ObjectUsage;
  /** A code of `storage-error.ts`. */
  fault?: number | undefined;
}

export interface QueueStats {
  name: string;
  /** Items that are due and have not started. */
  depth: number;
  /** Sum and maximum of the ages of the runs in progress. */
  unfinishedSeconds: number;
  longestSeconds: number;
}
