/** The messages that turn an empty object into a replica. They are rare, so they use JSON. */
import { parseJsonBytes } from '../../util/json-bytes.ts';
import type { Group } from './group.ts';

/**
 * - `prepared`: it has a token and takes no part.
 * - `started`: it is a replica; the log says whether it is a member.
 * - `retired`: it was removed from its group and falls silent for good.
 */
export type JoinState = 'prepared' | 'started' | 'retired';

/** The members that took over from a removed replica, as of log index `applied`. */
export interface Forwarding {
  voters: number[];
  leader: number;
  applied: number;
  group?: Group | undefined;
}

/** The voters that a rejection names, if any. */
export function forwardingIn({ status, payload }: { status: string; payload: Uint8Array }): Forwarding | undefined {
  return status === 'ok' || payload.length === 0 ? undefined : parseJsonBytes<Forwarding>(payload);
}

/** All that a purged replica keeps. */
export interface Tombstone {
  /** The highest replica id that it knew of, so that a repeated purge finds the others. */
  highestId: number;
  /** The same for the controllers' generation. */
  generation?: number | undefined;
  /** Absent if the whole shard is deleted. */
  forwarding?: Forwarding;
}

/** The identity row of a replica's disk. */
export interface Identity extends Named {
  /**
   * Random. It distinguishes this disk from any other that the id has had, so a lost disk's votes are not cast again.
   */
  token: string;
  state: JoinState;
  /** The tokens of all first members by id, once this one has agreed to them. Absent on a replica that joined later. */
  founders?: Record<number, string>;
  /** Absent on a replica that joined under an earlier release. */
  group?: Group;
  /** Set once a `retired` replica's data is gone. */
  tombstone?: Tombstone;
}

interface Named {
  tenant: string;
  shard: string;
  id: number;
}

/**
 * The steps of a join. `peek` writes nothing; `prepare` gives an empty disk its row; `adopt` makes it agree to the list
 * of first members; `start` lets it take part, as a first member (`founders`) or as one that joins `group` and learns the
 * members from the log; `retire` ends that. All are idempotent; all but the first two act only on the disk whose token they name.
 */
export type JoinRequest = Named &
  (
    | { step: 'peek' }
    | { step: 'prepare'; rebuilt?: boolean }
    | { step: 'adopt'; token: string; founders: Record<number, string>; supersede?: boolean }
    | { step: 'start'; token: string; founders?: Record<number, string>; group?: Group | undefined }
    | { step: 'retire'; token: string }
  );

/** Deletes a replica's data for good, in any state. The response is its {@link Tombstone}. */
export type PurgeRequest = Named & Tombstone;

/** The identity after the step; null if the disk is still empty. */
export type JoinResponse = Identity | null;
