import type { Bindings } from '../protocol/bindings.ts';
import type { PurgeRequest, Tombstone } from '../protocol/join.ts';
import { UnavailableError } from '../protocol/keyspace.ts';
import type { Members } from '../protocol/members.ts';
import { decodeAnswer } from '../protocol/messages.ts';
import type { Route } from './route.ts';
import { mainRoute, type ShardRef } from './tenant-routes.ts';

const PURGE_MS = 10_000;

/** Replaces one replica's storage by a tombstone. Throws UnavailableError. */
async function purgeReplica(route: Route, id: number, tombstone: Tombstone): Promise<Tombstone> {
  const request: PurgeRequest = { tenant: route.tenant, shard: route.shard, id, ...tombstone };
  try {
    const body = new TextEncoder().encode(JSON.stringify(request));
    const { status, payload } = decodeAnswer(await route.link(id).call('purge', body, PURGE_MS));
    if (status !== 'ok') throw new Error(status);
    return JSON.parse(new TextDecoder().decode(payload)) as Tombstone;
  } catch (cause) {
    throw new UnavailableError(`replica ${id} could not be purged: ${String(cause)}`, { cause });
  }
}

/** Purges a replica that the group no longer needs. From then on it forwards its callers to the voters. */
export async function purgeRemoved(
  route: Route,
  id: number,
  { highestId, voters, leader, applied }: Members,
): Promise<void> {
  await purgeReplica(route, id, { highestId, forwarding: { voters, leader, applied } });
}

/**
 * Purges every replica that a tenant's `main` shard ever had. Ids only grow, and each replica names the highest that it knew,
 * so `ref` may be outdated. Idempotent; throws UnavailableError until all are purged.
 */
export async function purgeShard(env: Bindings, ref: ShardRef): Promise<void> {
  const route = mainRoute(env, ref);
  for (let purged = 0, highestId = Math.max(...ref.members); purged < highestId; ) {
    const ids = Array.from({ length: highestId - purged }, (_, index) => purged + index + 1);
    const tombstones = await Promise.all(ids.map((id) => purgeReplica(route, id, { highestId })));
    purged = highestId;
    highestId = Math.max(...tombstones.map((tombstone) => tombstone.highestId));
  }
}
