import { newMemory, type Route, routeTo } from '../../src/keyspace/route.ts';
import type { Bindings } from '../../src/protocol/bindings.ts';
import type { Keep } from '../../src/protocol/channel.ts';
import type { Network, Place } from './network.ts';
import type { Shard } from './shard.ts';
import { stubOf } from './stub.ts';
import type { World } from './world.ts';

/** The way of an isolate to the replicas: the Worker's, over the simulated network. `keep`: the runtime's `waitUntil`. */
export function routeOf(client: Place, world: World, network: Network, shard: Shard, keep?: Keep): Route {
  const stub = (name: string) => stubOf(client, shard.at(name), world, network);
  const [tenant, name] = shard.name.split('/');
  const env = { REPLICA: { getByName: stub } } as unknown as Bindings;
  return routeTo(env, tenant!, name!, shard.configured, { memory: newMemory(), keep });
}
