import type { Bindings } from '../../protocol/bindings.ts';
import type { PurgeRequest, Tombstone } from '../../protocol/groups/join.ts';
import type { Members } from '../../protocol/groups/members.ts';
import { UnavailableError } from '../../protocol/storage/keyspace.ts';
import { recordedIds } from '../../protocol/storage/layout.ts';
import { call, OPERATIONS } from '../../protocol/wire/operations.ts';
import { MAIN } from '../shared/shards.ts';
import { readIdentity } from './join.ts';
import type { Route } from './route.ts';
import { type ShardRef, shardRoute } from './tenant-routes.ts';

const PURGE_MS = 10_000;
/** More ids than one move passes over. */
const LOOKAHEAD = 10;

export class PurgeError extends UnavailableError {
  readonly id: number;
  readonly shard: string;

  constructor(id: number, cause: unknown, shard: string = MAIN) {
    super(`replica ${id}${shard === MAIN ? '' : ` of shard ${shard}`} could not be purged: ${String(cause)}`, {
      cause,
    });
    [this.id, this.shard] = [id, shard];
  }
}

/** Replaces a replica's storage by a tombstone, without which a late call could create it again. Throws PurgeError. */
async function purgeReplica(route: Route, id: number, tombstone: Tombstone): Promise<Tombstone> {
  const request: PurgeRequest = { tenant: route.tenant, shard: route.shard, id, ...tombstone };
  try {
    const { status, result } = await call(route.link(id), OPERATIONS.purge, request, PURGE_MS);
    if (status !== 'ok') throw new Error(status);
    return result();
  } catch (cause) {
    throw new PurgeError(id, cause, route.shard);
  }
}

/** Purges a replica that the group no longer needs. From then on it forwards its callers to the voters. */
export async function purgeRemoved(
  route: Route,
  id: number,
  { highestId, voters, leader, applied, group }: Members,
): Promise<void> {
  await purgeReplica(route, id, { highestId, forwarding: { voters, leader, applied, group } });
}

/**
 * Purges every id up to `through` that is no longer a member, and returns the errors by id. Earlier tombstones are written
 * again, so that each forwards in one hop and a lost disk gets its own back. The last change of members must be settled.
 */
export async function purgeFormerMembers(
  route: Route,
  members: Members,
  through: number = members.highestId,
): Promise<Map<number, Error>> {
  const current = [...members.voters, ...members.votersOutgoing, ...members.learners];
  const used = members.layout ? recordedIds(members.layout) : Array.from({ length: through }, (_, index) => index + 1);
  const former = used.filter((id) => id <= through && !current.includes(id));
  const errors = new Map<number, Error>();
  await Promise.all(
    former.map((id) => purgeRemoved(route, id, members).catch((error: Error) => errors.set(id, error))),
  );
  return errors;
}

/**
 * Purges every replica that a shard ever had. Ids only grow, and each replica names the highest that it knew,
 * so `ref` may be outdated. Idempotent; throws UnavailableError until all but the `lost` ones are purged.
 * Returns the last generation of the tenant's controllers.
 */
export async function purgeShard(env: Bindings, ref: ShardRef, lost: readonly number[] = []): Promise<number> {
  const route = shardRoute(env, ref);
  let generation = 0;
  for (let purged = 0, highestId = Math.max(...ref.members); purged < highestId;) {
    const ids = Array.from({ length: highestId - purged }, (_, index) => purged + index + 1);
    const purge = (id: number): Promise<Tombstone> =>
      purgeReplica(route, id, { highestId }).catch(async (error: unknown) => {
        if (!lost.includes(id)) throw error;
        return { highestId: await highestUsed(route, highestId) };
      });
    const tombstones = await Promise.all(ids.map(purge));
    purged = highestId;
    highestId = Math.max(...tombstones.map((tombstone) => tombstone.highestId));
    generation = Math.max(generation, ...tombstones.map((tombstone) => tombstone.generation ?? 0));
  }
  return generation;
}

/** A lost replica may be the only one that knew of later ids. */
async function highestUsed(route: Route, known: number): Promise<number> {
  const ids = Array.from({ length: LOOKAHEAD }, (_, index) => known + index + 1);
  const identities = await Promise.all(ids.map((id) => readIdentity(route, id)));
  return ids.findLast((_, index) => identities[index]) ?? known;
}
