import { compareViews, isRelated } from '../../../src/protocol/groups/group.ts';
import type { Forwarding, PurgeRequest, Tombstone } from '../../../src/protocol/groups/join.ts';
import { encodeFailure } from '../../../src/protocol/wire/messages.ts';
import { concatBytes } from '../../../src/util/bytes.ts';
import { jsonBytes } from '../../../src/util/json-bytes.ts';
import type { Driver } from '../driver/driver.ts';
import type { Rejection } from '../driver/rejection.ts';
import { IdentityStore } from '../sql/identity.ts';

/** The tombstone after a purge. A late request never replaces a deletion or a newer forwarding. */
export function nextTombstone(present: Tombstone | undefined, request: Tombstone, knownIds: number[]): Tombstone {
  const highestId = Math.max(request.highestId, present?.highestId ?? 0, ...knownIds);
  if (present === undefined || request.forwarding === undefined) return { highestId, forwarding: request.forwarding };
  const [old, next] = [present.forwarding, request.forwarding];
  const stays = old === undefined || (isRelated(old.group, next.group) && compareViews(old, next) >= 0);
  return { highestId, forwarding: stays ? old : next };
}

/** Replaces all storage by a tombstone. Nothing is awaited in between, so no request can bootstrap the empty disk. */
export async function purgeStorage(storage: DurableObjectStorage, request: PurgeRequest): Promise<void> {
  const identity = new IdentityStore(storage.sql);
  const deletions = identity.read()?.tombstone === undefined ? [storage.deleteAlarm(), storage.deleteAll()] : [];
  storage.transactionSync(() => identity.writeTombstone(request));
  await Promise.all(deletions);
}

/** A purged replica's response to calls, watches and Raft frames. */
export function tombstoneResponse({ forwarding }: Tombstone): Uint8Array {
  if (forwarding === undefined) return encodeFailure('deleted', 0);
  return withForwarding(encodeFailure('notReplica', 0), forwarding);
}

/** Between its removal and its purge a replica knows no leader. The voters that it knows lead callers to the group. */
export function rejectionResponse(driver: Driver, { status, revision }: Rejection): Uint8Array {
  const failure = encodeFailure(status, driver.leader, revision);
  if (driver.leader !== 0) return failure;
  return withForwarding(failure, forwardingOf(driver));
}

export function forwardingOf(driver: Driver): Forwarding {
  const { membership, applied, leader } = driver.status();
  return { voters: membership.voters, leader, applied, group: driver.group };
}

function withForwarding(failure: Uint8Array, forwarding: Forwarding): Uint8Array {
  return concatBytes([failure, jsonBytes(forwarding)]);
}
