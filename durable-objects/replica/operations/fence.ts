/** Prevents a split brain: keeps different groups apart, and ends the replicas that a recovery left behind. */

import { type GroupTag, isFenced, isForeign, isRelated, tagOf } from '../../../src/protocol/groups/group.ts';
import type { Forwarding, Identity } from '../../../src/protocol/groups/join.ts';
import { forwardingIn } from '../../../src/protocol/groups/join.ts';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { decodeResponse, encodeFailure, STATUSES } from '../../../src/protocol/wire/messages.ts';
import type { Driver } from '../driver/driver.ts';
import { forwardingOf, tombstoneResponse } from './tombstone.ts';

const NOT_REPLICA = STATUSES.indexOf('notReplica');

/** The response to a peer that is not of this replica's group; undefined if it may be served. */
export function rejectStranger(driver: Driver, peer: number, tag: GroupTag | undefined): Uint8Array | undefined {
  if (isFenced(driver.group?.recovery, peer, tag))
    return tombstoneResponse({ highestId: 0, forwarding: forwardingOf(driver) });
  if (!isForeign(tagOf(driver.group), tag)) return undefined;
  logPlatformError('call from a peer', new Error(`replica ${peer} belongs to another group of the same name`));
  return encodeFailure('notReplica', 0);
}

/** The recovered group, if a peer's response says that this replica was left behind. */
export function successorIn(response: Uint8Array, { id, group }: Identity): Forwarding | undefined {
  if (response[0] !== NOT_REPLICA) return undefined;
  const forwarding = forwardingIn(decodeResponse(response));
  if (forwarding === undefined) return undefined;
  return isRelated(group, forwarding.group) && isFenced(forwarding.group?.recovery, id, tagOf(group))
    ? forwarding
    : undefined;
}

/** Whether the group that wants to purge a replica is its own, or has succeeded it. */
export function mayPurge(identity: Identity | undefined, { group, voters }: Forwarding): boolean {
  // A replica that never started has no data, whichever list of first members it adopted.
  const own = identity?.state === 'prepared' ? undefined : identity?.group;
  return isRelated(own, group) && !voters.some((id) => isFenced(own?.recovery, id, tagOf(group)));
}
