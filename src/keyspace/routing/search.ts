/** Finds a group whose known replicas are gone without a forwarding address, or tells that its storage is lost. */

import { compareViews } from '../../protocol/groups/group.ts';
import type { JoinResponse } from '../../protocol/groups/join.ts';
import type { Members } from '../../protocol/groups/members.ts';
import { isTotalLoss, StorageLostError } from '../../protocol/storage/keyspace.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { readIdentity } from './join.ts';
import { purgeRemoved } from './purge.ts';
import { askMembers, type Route } from './route.ts';
import { ShardDeletedError } from './tombstone.ts';

/** The search ends after this many empty objects in a row: each disk of three replicas lost ten times. */
const MAX_GAP = 30;
const MAX_UNREACHABLE = 3;
/** How long the result of a search stands: if it found lost storage, and otherwise. */
const [LOSS_MS, PAUSE_MS] = [30_000, 2_000];

/** The identity at each id that was read; undefined if the object is unreachable. */
type Sighting = Map<number, JoinResponse | undefined>;

/**
 * Whether the group may have moved to ids that none of these replicas knows. Even a survivor may have been replaced
 * without learning of it. Except on one machine, a scan needs evidence, because a first call fixes an object's
 * location.
 */
export function mayHaveMovedOn({ together }: Route, seen: Iterable<JoinResponse | undefined>): boolean {
  const all = [...seen];
  const isUnforwarded = (identity: JoinResponse | undefined): boolean =>
    identity?.state === 'retired' && !identity.tombstone;
  if (all.some(isUnforwarded) || !all.some((identity) => identity?.state === 'started')) return true;
  return together === true && all.includes(null);
}

/** Tries one id at a time until one is accepted, or `gap` ids in a row beyond the known ones are empty. */
export async function scanIds(
  route: Route,
  accept: (id: number, identity: JoinResponse | undefined) => Promise<boolean> | boolean,
  gap: number = MAX_GAP,
  maxUnreachable: number = MAX_UNREACHABLE,
): Promise<void> {
  let [end, unreachable] = [Math.max(...route.members) + gap, 0];
  for (let id = 1; id <= end; id++) {
    const identity = await readIdentity(route, id);
    if (await accept(id, identity)) return;
    if (identity) end = Math.max(end, id + gap, identity.tombstone?.highestId ?? 0);
    if (identity === undefined && id > end - gap && ++unreachable >= maxUnreachable) return;
  }
}

const isGone = (identity: JoinResponse | undefined): boolean => identity === null || identity?.state === 'retired';

/**
 * Handles a `notReplica` response: bootstraps a new shard, or searches for the group. Returns whether to retry at once.
 * Throws ShardAbsentError, or StorageLostError if no replica is left, so that lost data never passes for an empty
 * shard.
 */
export async function findGroup(route: Route, now: number): Promise<boolean> {
  if (await route.join()) return true;
  const { memory } = route;
  const before = route.members.join();
  const { at = -Infinity, loss: earlier } = memory.search ?? {};
  if (elapsedSince(at, now) >= (earlier?.loss.unreachable.length === 0 ? LOSS_MS : PAUSE_MS)) {
    memory.search = { at: now, loss: earlier };
    memory.search = { at: now, loss: await search(route) };
  }
  const error = memory.search?.loss;
  if (error !== undefined && isTotalLoss(error.loss)) throw error;
  return route.members.join() !== before;
}

/** Why a shard does not serve, if a recent search found lost storage. */
export function lossOf({ memory }: Route, now: number): StorageLostError | undefined {
  return memory.search !== undefined && now - memory.search.at < 2 * LOSS_MS ? memory.search.loss : undefined;
}

/** If the route's members have lost their quorum for good, points it to the group at other ids, or returns the loss. */
async function search(route: Route): Promise<StorageLostError | undefined> {
  const known = route.members;
  const seen: Sighting = new Map(
    await Promise.all(known.map(async (id) => [id, await readIdentity(route, id)] as const)),
  );
  if ([...seen.values()].some((identity) => identity?.tombstone && !identity.tombstone.forwarding))
    throw new ShardDeletedError();
  const lacksQuorum = (voters: readonly number[]): boolean =>
    voters.filter((id) => isGone(seen.get(id))).length * 2 >= voters.length;
  if (!lacksQuorum(known)) return undefined;
  const hasBegun = [...seen.values()].some((identity) => identity && identity.state !== 'prepared');
  if (!hasBegun && !(await route.existed())) return undefined;
  let newest: Members | undefined;
  const silent: number[] = [];
  const isAlive = (): boolean => newest !== undefined && !lacksQuorum(newest.voters);
  const accept = async (id: number, identity: JoinResponse | undefined): Promise<boolean> => {
    seen.set(id, identity);
    const members =
      identity?.state === 'started' ? (await askMembers(route, id, { action: 'show' }))?.members : undefined;
    if (identity === undefined || (identity?.state === 'started' && members === undefined)) silent.push(id);
    if (members?.voters.length && (newest === undefined || compareViews(members, newest) > 0)) newest = members;
    return isAlive();
  };
  await scanIds(route, accept, mayHaveMovedOn(route, seen.values()) ? MAX_GAP : 0);
  if (newest !== undefined) route.know(newest);
  if (isAlive()) return void (await leaveForwarding(route, newest!, seen));
  const voters = newest?.voters ?? known;
  const survivors = [...seen].filter(([, identity]) => identity?.state === 'started').map(([id]) => id);
  // The group may live on at a later id that did not respond.
  const unreachable = [...new Set([...voters.filter((id) => seen.get(id) === undefined), ...silent])].filter(
    (id) => id >= Math.min(...voters),
  );
  const missing = voters.filter((id) => isGone(seen.get(id)));
  return new StorageLostError({ cluster: route.cluster, shard: route.shard, missing, survivors, unreachable });
}

/** Spares other isolates the search. It touches no replica that could still be needed. */
async function leaveForwarding(route: Route, members: Members, seen: Sighting): Promise<void> {
  const current = [...members.voters, ...members.votersOutgoing, ...members.learners];
  const removed = [...seen].filter(([id, at]) => isGone(at) && id <= members.highestId && !current.includes(id));
  await Promise.allSettled(removed.map(([id]) => purgeRemoved(route, id, members)));
}
