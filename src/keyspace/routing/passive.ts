/**
 * Passive reads return what one replica has applied. They start no election, heartbeat or timer, so an idle cluster stays
 * idle. They come from the leader that a majority has named within 30 s, if there is one.
 */

import type { Standing } from '../../protocol/groups/recovery.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { GetResult, Revision } from '../../protocol/storage/keyspace.ts';
import { storageErrorCode, storageErrorIn } from '../../protocol/storage/storage-error.ts';
import { encodeFailure } from '../../protocol/wire/messages.ts';
import {
  call,
  OPERATIONS,
  type ReplicaOperation,
  responseTo,
  type TypedResponse,
} from '../../protocol/wire/operations.ts';
import type { Route } from './route.ts';
import { impatientLink, NO_KEYS } from './silence.ts';
import { followTombstone } from './tombstone.ts';

const TIMEOUT_MS = 2_000;

/** `impatient`: gives up on a replica that is much slower than a majority. */
export async function readPassive<Request, Result>(
  route: Route,
  id: number,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
  mode?: 'impatient',
): Promise<TypedResponse<Result> | undefined> {
  try {
    return await call(
      mode ? impatientLink(route, id) : route.link(id),
      operation,
      request,
      TIMEOUT_MS * route.timeoutScale,
    );
  } catch (error) {
    logPlatformError(`passive read of replica ${route.shard}/${id}`, error);
    // An object whose database cannot be opened throws.
    const fault = storageErrorCode(error);
    return fault === 0 ? undefined : responseTo(operation, encodeFailure('unavailable', 0, fault));
  }
}

/** The cheapest call that a replica serves; undefined if it is unreachable. */
export const ping = (route: Route, id: number): Promise<TypedResponse<GetResult> | undefined> =>
  readPassive(route, id, OPERATIONS.passiveGet, NO_KEYS);

/** Undefined if the replica does not serve. */
export async function appliedRevisions(
  route: Route,
  id: number,
): Promise<Pick<GetResult, 'revision' | 'policyRevision'> | undefined> {
  const response = await ping(route, id);
  if (response !== undefined) followTombstone(route, response);
  return response?.status === 'ok' ? response.result() : undefined;
}

/**
 * Reads from all members. An isolate's first read takes the first response, and later ones that of the leader that a
 * majority names. Undefined unless a replica serves it.
 */
function survey<Request, Result>(
  route: Route,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
): Promise<TypedResponse<Result> | undefined> {
  const { memory, members } = route;
  const { isFirst } = memory.contact;
  const served = new Map<number, TypedResponse<Result>>();
  return new Promise((resolve) => {
    const reads = members.map(async (id) => {
      const response = await readPassive(route, id, operation, request, 'impatient');
      if (response?.status !== 'ok') return;
      const { leader } = response;
      served.set(id, response);
      const isAgreed = [...served.values()].filter((other) => other.leader === leader).length * 2 > members.length;
      if (leader !== 0 && (isAgreed || memory.leader === 0)) memory.leader = leader;
      if (isAgreed) memory.contact.confirm();
      if (isFirst || (isAgreed && leader === 0)) resolve(response);
      else if (isAgreed && served.has(leader)) resolve(served.get(leader)!);
    });
    const ended = Promise.all(reads).then(() => resolve(served.get(memory.leader) ?? [...served.values()][0]));
    route.keep?.(ended);
  });
}

/** Reads from the leader if possible. Undefined if it takes a normal read, as with replicas of an older version. */
export async function readPassively<Request, Result>(
  route: Route,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
  now: number,
): Promise<TypedResponse<Result> | undefined> {
  const { contact } = route.memory;
  const isDue = route.multiRegion && route.keep !== undefined && !contact.isConfirmed;
  const surveys = isDue && (contact.beginSurvey() || contact.isFirst);
  return (
    (surveys ? await survey(route, operation, request) : undefined) ?? readOneByOne(route, operation, request, now)
  );
}

async function readOneByOne<Request, Result>(
  route: Route,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
  now: number,
): Promise<TypedResponse<Result> | undefined> {
  const { memory } = route;
  const untried = new Set(route.members.filter((id) => (memory.avoid.get(id) ?? 0) <= now));
  let fromFollower: TypedResponse<Result> | undefined;
  while (untried.size > 0) {
    const id = untried.has(memory.leader) ? memory.leader : Math.min(...untried);
    untried.delete(id);
    const response = await readPassive(route, id, operation, request, 'impatient');
    if (response === undefined || storageErrorIn(response, id)) route.failed(id, now);
    else if (followTombstone(route, response) && !route.members.includes(id))
      return readOneByOne(route, operation, request, now);
    // A replica that has lost its storage must not hide those that have not.
    else if (response.status === 'notReplica') continue;
    else if (response.status !== 'ok') return undefined;
    else if (untried.has(response.leader)) [memory.leader, fromFollower] = [response.leader, response];
    else return response;
  }
  return fromFollower;
}

/** The newest policy revision among the first majority of replicas to respond; undefined without a majority. */
export async function majorityPolicyRevision(route: Route): Promise<Revision | undefined> {
  const asked = route.members.join();
  const revision = await firstMajority(route);
  return revision ?? (route.members.join() === asked ? undefined : firstMajority(route));
}

function firstMajority(route: Route): Promise<Revision | undefined> {
  const { members } = route;
  const revisions: Revision[] = [];
  return new Promise((resolve, reject) => {
    const pings = members.map(async (id) => {
      const applied = await appliedRevisions(route, id);
      if (applied !== undefined) revisions.push(applied.policyRevision);
      if (revisions.length * 2 > members.length) resolve(Math.max(...revisions));
    });
    Promise.all(pings).then(() => resolve(undefined), reject);
  });
}

/**
 * The policy revision in force, if a majority of the voters have applied their whole logs. One of them has every committed
 * entry, so this is as current as a linearizable read. Undefined if a replica that responds first is busy, or a majority
 * does not respond.
 */
export function idlePolicyRevision(route: Route): Promise<Revision | undefined> {
  const { members } = route;
  const isIdle = ({ applied, lastIndex, lacksOnlyBackgroundWrites, voters, votersOutgoing }: Standing): boolean =>
    (applied === lastIndex || lacksOnlyBackgroundWrites === true) &&
    votersOutgoing.length === 0 &&
    voters.length === members.length &&
    voters.every((id) => members.includes(id));
  const revisions: Revision[] = [];
  return new Promise((resolve, reject) => {
    const reads = members.map(async (id) => {
      const response = await readPassive(route, id, OPERATIONS.standing, undefined, 'impatient');
      if (response?.status !== 'ok') return;
      const standing = response.result();
      if (standing.policyRevision === undefined || !isIdle(standing)) resolve(undefined);
      else if (revisions.push(standing.policyRevision) * 2 > members.length) resolve(Math.max(...revisions));
    });
    const ended = Promise.all(reads).then(() => resolve(undefined), reject);
    route.keep?.(ended);
  });
}
