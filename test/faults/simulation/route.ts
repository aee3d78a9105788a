import { type Route, routeTo } from '../../../src/keyspace/routing/route.ts';
import { TenantMemory } from '../../../src/keyspace/routing/tenant-memory.ts';
import type { ShardedTenant } from '../../../src/keyspace/routing/tenant-routes.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import type { Keep } from '../../../src/protocol/wire/channel.ts';
import type { Network, Place } from './network.ts';
import type { Shard } from './shard.ts';
import { type Stub, stubOf } from './stub.ts';
import type { World } from './world.ts';

/** The bindings of a Worker. Unless `connected`, no socket for calls ever opens, so each call is a request of its own. */
export function bindingsOf(client: Place, world: World, network: Network, shard: Shard, connected = false): Bindings {
  const getByName = (name: string): Stub => {
    const { call, fetch } = stubOf(client, shard.at(name), world, network);
    return {
      call,
      fetch: (url, init) => (connected || !url.endsWith('/calls') ? fetch(url, init) : new Promise(() => {})),
    };
  };
  return { REPLICA: { getByName }, GUNWALE_PLACEMENT: shard.placement } as unknown as Bindings;
}

/** All that a new isolate is told: the first ids, and whether the creation is on record. */
export function tenantOf(shard: Shard): ShardedTenant {
  const existed = async () => shard.founded;
  return {
    uid: shard.tenant,
    replicas: shard.founders,
    together: false,
    shards: [],
    existed,
    memory: new TenantMemory(),
  };
}

/** A route that knows no more than a new isolate. */
export function newRoute(env: Bindings, shard: Shard, keep?: Keep): Route {
  const existed = async () => shard.founded;
  return routeTo(env, shard.tenant, 'main', shard.founders, { keep, existed });
}
