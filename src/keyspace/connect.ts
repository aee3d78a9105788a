/** Assembles the layers through which an isolate reaches a tenant's shards. */

import type { Bindings } from '../protocol/bindings.ts';
import type { Keyspace, Store } from '../protocol/keyspace.ts';
import type { ClaimSeats } from '../protocol/seats.ts';
import { Client } from './client.ts';
import { combineShards, latestInMain, type OpenShard } from './combine.ts';
import { InTurn, type Platform } from './in-turn.ts';
import { LayoutStore } from './layout-store.ts';
import { realTime } from './line.ts';
import { ShardMembers } from './members.ts';
import { nearbyReplica } from './nearby.ts';
import { idlePolicyRevision } from './passive.ts';
import { Remembering } from './recent-records.ts';
import { awaitShard } from './replicated.ts';
import type { Route } from './route.ts';
import { claimSeats } from './seats.ts';
import { isExpendable, MAIN, shardNames } from './shards.ts';
import { SharedLists } from './shared-lists.ts';
import { SharedWatches } from './shared-watches.ts';
import { WORKER } from './surroundings.ts';
import { routeOf, type ShardedTenant } from './tenant-routes.ts';
import type { KeyspaceView } from './view.ts';
import { layered } from './view.ts';

/** Makes a request's view of the keyspace of a tenant. `keep` is the runtime's `waitUntil`. */
export function keyspaceClient(env: Bindings, tenant: ShardedTenant, keep: Platform['keep']): () => KeyspaceView {
  const clientOf = (route: Route, reads?: 'passive'): Store => {
    const client = new Client(route, WORKER, reads);
    return route.shard === MAIN && tenant.decorate ? tenant.decorate(client) : client;
  };
  const connect = (name: string) => {
    const route = routeOf(env, tenant, name, keep)!;
    const platform: Platform = { keep, timeout: (ms, callback) => realTime.timeout(ms * route.timeoutScale, callback) };
    const { lines, floor, lists: memory, feeds, recent, inputs } = route.memory;
    const hasNearbyReplica = () => nearbyReplica(route, WORKER.now()) !== undefined;
    const store = clientOf(route);
    const client = new Remembering(store, recent, WORKER.now, hasNearbyReplica);
    const lists = new SharedLists(client, memory, platform);
    const watches = new SharedWatches(client, lists, feeds, WORKER);
    const shared: Keyspace = {
      get: (keys, consistency) => client.get(keys, consistency),
      propose: (batch, policyRevision) => client.propose(batch, policyRevision),
      list: (request) => lists.list(request),
      watch: (request, signal) => watches.watch(request, signal),
    };
    const cached = inputs.over(shared, WORKER.now);
    return () => ({ keyspace: layered(new InTurn(cached, lines, platform), store), floor });
  };
  const shards = new Map(shardNames(tenant.shards).map((name) => [name, connect(name)]));
  const open = (name: string) => shards.get(name)!();
  const main = routeOf(env, tenant, MAIN, keep)!;
  const confirmation = { keep, readIdle: () => idlePolicyRevision(main) };
  const openPassive: OpenShard = (name) => {
    const route = routeOf(env, tenant, name, keep)!;
    return { keyspace: clientOf(route, 'passive'), floor: route.memory.floor };
  };
  const passive = combineShards(tenant, openPassive, { isPassive: true });
  const awaitReplicas = async (): Promise<number> => {
    const names = shardNames(tenant.shards.filter((spec) => !isExpendable(spec)));
    const waits = names.map((name) => awaitShard(routeOf(env, tenant, name, keep)!, open(name).keyspace));
    return (await Promise.all(waits)).reduce((sum, count) => sum + count);
  };
  const latestRevision = tenant.memory && latestInMain(tenant.shards, () => main.memory.seen);
  return () =>
    Object.assign(combineShards(tenant, open, confirmation), {
      passive,
      awaitReplicas,
      latestRevision,
      found: main.join,
    });
}

/** The members of a tenant's shard, to be changed; undefined where there is no such shard. */
export function membersClient(env: Bindings, tenant: ShardedTenant, shard: string): ShardMembers | undefined {
  const route = routeOf(env, tenant, shard);
  return route && new ShardMembers(route, WORKER, new LayoutStore(new Client(route, WORKER)));
}

/** What asks the leader of a tenant's `main` for seats of priority levels, under a name of this isolate's own. */
export function seatClaimer(env: Bindings, tenant: ShardedTenant): ClaimSeats {
  const isolate = crypto.randomUUID();
  return (claims) => claimSeats(routeOf(env, tenant, MAIN)!, isolate, claims);
}
