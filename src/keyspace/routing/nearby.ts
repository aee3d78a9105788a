/**
 * Shortcuts through a follower that is much nearer than the leader. Each is optional: whatever goes wrong, the leader
 * serves the request as usual.
 */

import { logPlatformError } from '../../protocol/platform-errors.ts';
import { call, OPERATIONS, type ReplicaOperation, type TypedResponse } from '../../protocol/wire/operations.ts';
import { measureIfSlow } from './nearest.ts';
import type { Route } from './route.ts';
import { unlessSilent } from './silence.ts';
import { followTombstone } from './tombstone.ts';

/** A replica is nearby if the alternative is this many times as far, and this many ms more. */
const NEARBY_FACTOR = 3;
const NEARBY_MARGIN_MS = 10;
const MIN_READ_MS = 1_000;
/** Longer than a follower waits. */
const OUTCOME_MS = 4_000;
const OLDER_CODE_MS = 60_000;

const hasShortcuts = (route: Route): boolean =>
  route.members.length === 3 && route.keep !== undefined && route.multiRegion;

/** Notes how long a call took, and measures the distances if that may pay. */
export function noteLatency(route: Route, ms: number, now: () => number): void {
  if (hasShortcuts(route)) measureIfSlow(route, ms, now, () => muchNearer(route) !== undefined);
}

/** The replica that is much nearer than the leader; or the leader, if it is much nearer than the others. */
function muchNearer({ memory: { roundTrips, leader }, members }: Route): number | undefined {
  const distance = (id: number): number => roundTrips.get(id) ?? Number.MAX_SAFE_INTEGER;
  const [nearest, second] = members.toSorted((a, b) => distance(a) - distance(b)) as [number, number];
  const alternative = distance(nearest === leader ? second : leader);
  return NEARBY_FACTOR * distance(nearest) + NEARBY_MARGIN_MS < alternative ? nearest : undefined;
}

export function nearbyReplica(route: Route, now: number): number | undefined {
  const { roundTrips, isLocating, leader, avoid, nearbyPausedUntil, contact } = route.memory;
  if (leader === 0 || now < nearbyPausedUntil || !hasShortcuts(route)) return undefined;
  const id = isLocating || roundTrips.size === 0 ? contact.nearest : muchNearer(route);
  return id !== undefined && route.members.includes(id) && (avoid.get(id) ?? 0) <= now ? id : undefined;
}

export function nearbyFollower(route: Route, now: number): number | undefined {
  const id = nearbyReplica(route, now);
  return id === route.memory.leader ? undefined : id;
}

/** A follower's result, or undefined if the leader has to be asked. */
export async function readNearby<Request, Result>(
  route: Route,
  follower: number,
  operation: ReplicaOperation<Request, Result>,
  request: Request,
  now: () => number,
): Promise<Result | undefined> {
  const { roundTrips, leader } = route.memory;
  const timeoutMs = Math.max(MIN_READ_MS, 4 * (roundTrips.get(leader) ?? 0));
  const started = now();
  const read = () => callFollower(route, follower, { operation, request, timeoutMs }, now);
  const response = await unlessSilent(route, leader, read).catch(() => undefined);
  if (response !== undefined) noteLatency(route, now() - started, now);
  return response?.result();
}

type Outcome = Promise<TypedResponse<ReturnType<typeof OPERATIONS.outcome.response.decode>>>;

/** Takes the leader's response to a proposal, or that of a nearby follower if it applies the proposal first. */
export const outcomeRace =
  (route: Route, proposal: Uint8Array, now: () => number) =>
  (fromLeader: Outcome): Outcome => {
    const follower = nearbyFollower(route, now());
    if (follower === undefined) return fromLeader;
    const asked = { operation: OPERATIONS.outcome, request: proposal, timeoutMs: OUTCOME_MS };
    const fromFollower = callFollower(route, follower, asked, now);
    route.keep?.(Promise.allSettled([fromLeader, fromFollower]).then(() => undefined));
    return Promise.race([fromLeader, fromFollower.then((response) => response ?? fromLeader)]);
  };

/** Undefined unless the call succeeds. */
async function callFollower<Request, Result>(
  route: Route,
  id: number,
  {
    operation,
    request,
    timeoutMs,
  }: { operation: ReplicaOperation<Request, Result>; request: Request; timeoutMs: number },
  now: () => number,
): Promise<TypedResponse<Result> | undefined> {
  const { memory } = route;
  try {
    const response = await call(route.link(id), operation, request, timeoutMs);
    const { status, leader } = response;
    if (status !== 'deleted') followTombstone(route, response);
    if (leader === id) memory.leader = id;
    if (status === 'malformed') memory.nearbyPausedUntil = now() + OLDER_CODE_MS;
    return status === 'ok' ? response : undefined;
  } catch (error) {
    logPlatformError(`call to replica ${route.shard}/${id}`, error);
    route.failed(id, now());
    return undefined;
  }
}
