/**
 * Passive reads return what one replica has applied. They start no election, heartbeat or timer, so an idle cluster stays
 * idle. They are current unless the replica is cut off from the leader.
 */
import type { GetResult, Revision } from '../protocol/keyspace.ts';
import { type Answer, decodeAnswer, decodeGetAnswer, encodeGet } from '../protocol/messages.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { Route } from './route.ts';
import { followTombstone } from './tombstone.ts';

const TIMEOUT_MS = 2_000;
const NO_KEYS = encodeGet({ keys: [], consistency: { type: 'any' } });

export async function peek(route: Route, id: number, operation: string, body: Uint8Array): Promise<Answer | undefined> {
  try {
    return decodeAnswer(await route.link(id).call(`peek${operation}`, body, TIMEOUT_MS * route.timeoutScale));
  } catch (error) {
    logPlatformError(`passive read of replica ${route.shard}/${id}`, error);
    return undefined;
  }
}

/** The cheapest call that a replica serves; undefined if it is unreachable. */
export const ping = (route: Route, id: number): Promise<Answer | undefined> => peek(route, id, 'get', NO_KEYS);

/** Undefined if the replica does not serve. */
export async function appliedRevisions(
  route: Route,
  id: number,
): Promise<Pick<GetResult, 'revision' | 'policyRevision'> | undefined> {
  const response = await ping(route, id);
  if (response !== undefined) followTombstone(route, response);
  return response?.status === 'ok' ? decodeGetAnswer(response.payload) : undefined;
}

/** Reads from the leader if possible. Undefined if it takes a normal read, as with replicas of an older version. */
export async function readPassively(
  route: Route,
  operation: string,
  body: Uint8Array,
  now: number,
): Promise<Uint8Array | undefined> {
  const { memory } = route;
  const untried = new Set(route.members.filter((id) => (memory.avoid.get(id) ?? 0) <= now));
  let fromFollower: Uint8Array | undefined;
  while (untried.size > 0) {
    const id = untried.has(memory.leader) ? memory.leader : Math.min(...untried);
    untried.delete(id);
    const response = await peek(route, id, operation, body);
    if (response === undefined) route.failed(id, now);
    else if (followTombstone(route, response) && !route.members.includes(id))
      return readPassively(route, operation, body, now);
    // A replica that has lost its storage must not hide those that have not.
    else if (response.status === 'notReplica') continue;
    else if (response.status !== 'ok') return undefined;
    else if (untried.has(response.leader)) [memory.leader, fromFollower] = [response.leader, response.payload];
    else return response.payload;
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
