/** Assembles the layers through which an isolate reaches a tenant's shards. */

import type { Bindings } from '../protocol/bindings.ts';
import type { ClaimSeats } from '../protocol/services/seats.ts';
import { LayoutStore } from './admin/layout-store.ts';
import { ShardMembers } from './admin/members.ts';
import { Client } from './client/client.ts';
import { awaitShard } from './client/replicated.ts';
import { claimSeats } from './client/seats.ts';
import { combineShards, latestInMain } from './combine.ts';
import { cachesOf } from './layers/caches.ts';
import { KeyLocking, type Platform } from './layers/key-locking.ts';
import { CachingKeyspace } from './layers/recent-records.ts';
import type { OpenShard } from './layers/sharded.ts';
import { SharedLists } from './layers/shared-lists.ts';
import { SharedWatches } from './layers/shared-watches.ts';
import { realTime } from './layers/write-queue.ts';
import { nearbyReplica } from './routing/nearby.ts';
import { idlePolicyRevision } from './routing/passive.ts';
import type { Route } from './routing/route.ts';
import { routeOf, type ShardedTenant } from './routing/tenant-routes.ts';
import { RUNTIME } from './shared/dependencies.ts';
import { isExpendable, MAIN, shardNames } from './shared/shards.ts';
import { type KeyspaceView, partsOf, type ShardView, wrap } from './shared/view.ts';

/** Makes a request's view of the keyspace of a tenant. `keep` is the runtime's `waitUntil`. */
export function keyspaceClient(env: Bindings, tenant: ShardedTenant, keep: Platform['keep']): () => KeyspaceView {
  const routeTo = (name: string): Route => routeOf(env, tenant, name, keep)!;
  const clientOf = (route: Route, reads?: 'passive'): ShardView =>
    ((route.shard === MAIN && tenant.decorate) || partsOf)(new Client(route, RUNTIME, reads));
  const connect = (name: string) => {
    const route = routeTo(name);
    const platform: Platform = { keep, timeout: (ms, callback) => realTime.timeout(ms * route.timeoutScale, callback) };
    const { queues, floor, lists: memory, feeds, recent, inputs } = cachesOf(route.memory);
    const hasNearbyReplica = () => nearbyReplica(route, RUNTIME.now()) !== undefined;
    const client = clientOf(route);
    const cached = wrap(client.records, new CachingKeyspace(client.records, recent, RUNTIME.now, hasNearbyReplica));
    const lists = wrap(cached, new SharedLists(cached, memory, platform));
    const watches = wrap(lists, new SharedWatches(cached, lists, feeds, RUNTIME));
    const shared = inputs.over(watches, RUNTIME.now);
    return () => {
      const locking = new KeyLocking(shared, queues, platform);
      return { view: { ...client, records: wrap(shared, locking) }, floor, unlock: () => locking.unlock() };
    };
  };
  const shards = new Map(shardNames(tenant.shards).map((name) => [name, connect(name)]));
  const open = (name: string) => shards.get(name)!();
  const main = routeTo(MAIN);
  const confirmation = { keep, readIdle: () => idlePolicyRevision(main) };
  const openPassive: OpenShard = (name) => {
    const route = routeTo(name);
    return { view: clientOf(route, 'passive'), floor: cachesOf(route.memory).floor };
  };
  const passive = combineShards(tenant, openPassive, { isPassive: true }).parts;
  const awaitApplied = async (): Promise<number> => {
    const names = shardNames(tenant.shards.filter((spec) => !isExpendable(spec)));
    const waits = names.map((name) => awaitShard(routeTo(name), open(name).view.records));
    return (await Promise.all(waits)).reduce((sum, count) => sum + count);
  };
  const latestRevision = tenant.memory ? latestInMain(tenant.shards, () => main.memory.seen) : () => undefined;
  return () => {
    const home = open(MAIN);
    const openOnce: OpenShard = (name) => (name === MAIN ? home : open(name));
    const { parts, outboxOf, enforcePolicy } = combineShards(tenant, openOnce, confirmation);
    const replicas = {
      latestRevision,
      outboxOf,
      enforcePolicy,
      awaitApplied,
      bootstrap: main.join,
      unlock: home.unlock,
    };
    return { ...parts, passive, replicas };
  };
}

/** The members of a tenant's shard, to be changed; undefined where there is no such shard. */
export function membersClient(env: Bindings, tenant: ShardedTenant, shard: string): ShardMembers | undefined {
  const route = routeOf(env, tenant, shard);
  return route && new ShardMembers(route, RUNTIME, new LayoutStore(new Client(route, RUNTIME)));
}

/** What asks the leader of a tenant's `main` for seats of priority levels, under a name of this isolate's own. */
export function seatClaimer(env: Bindings, tenant: ShardedTenant): ClaimSeats {
  const isolate = crypto.randomUUID();
  return (claims) => claimSeats(routeOf(env, tenant, MAIN)!, isolate, claims);
}
