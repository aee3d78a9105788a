/** Changes of a group's membership: the operation `members` of a replica. Rare, hence JSON. */

import type { Layout } from '../storage/layout.ts';
import type { Group } from './group.ts';

/**
 * - `show`: what the replica knows; any replica serves it.
 * - `add`: adds a replica that has never been a member as a learner.
 * - `replace`: gives that learner the vote of `old`, which leaves the group, once it has caught up.
 * - `remove`: removes a learner.
 * - `reconfigure`: makes exactly these members the voters, once they have caught up. A leader that leaves hands over first.
 * - `transfer`: hands leadership to a voter.
 *
 * All but `show` are for the leader, and are idempotent. A leader rejects one that it
 * cannot carry out yet as `unavailable`, and the caller retries.
 */
export type MembersRequest = MembersAction & {
  /** The number of the run that asks. The leader rejects it once a later run has written to this group. */
  run?: number | undefined;
};

type MembersAction =
  | { action: 'show' }
  | { action: 'add'; id: number }
  | { action: 'replace'; id: number; old: number }
  | { action: 'remove'; id: number }
  | { action: 'reconfigure'; voters: number[] }
  | { action: 'transfer'; to: number };

/** The membership that is in force after applying the log up to `applied`. */
export interface Members {
  leader: number;
  applied: number;
  voters: number[];
  learners: number[];
  /** While a change is under way: the voters before it. */
  votersOutgoing: number[];
  /** The highest id that was ever a member's: ids are not used again. */
  highestId: number;
  /** On a leader: what each member still lacks of the log. */
  behind: { id: number; entries: number; state: string }[];
  /** The Raft term. Like `roundTrips`, absent from the first release's responses. */
  term?: number;
  /** Smoothed round trips from this replica to the peers that respond, their disk writes included. */
  roundTrips?: { id: number; ms: number }[];
  layout?: Layout;
  group?: Group | undefined;
}
