import { newMemory, type Route, routeTo } from '../../src/keyspace/route.ts';
import type { Bindings } from '../../src/protocol/bindings.ts';
import type { Keep } from '../../src/protocol/channel.ts';
import type { Network, Place } from './network.ts';
import type { ReplicaObject } from './replica-object.ts';
import type { Shard } from './shard.ts';
import type { World } from './world.ts';

/** The way of an isolate to the replicas: the Worker's, over the simulated network. `keep`: the runtime's `waitUntil`. */
export function routeOf(client: Place, world: World, network: Network, shard: Shard, keep?: Keep): Route {
  const stub = (name: string) => {
    const object = shard.at(name);
    return {
      call: (operation: string, body: Uint8Array) => network.call(client, object, operation, body),
      fetch: (url: string, { signal }: { signal: AbortSignal }) => dial(client, object, url, world, network, signal),
    };
  };
  const [tenant, name] = shard.name.split('/');
  const env = { REPLICA: { getByName: stub } } as unknown as Bindings;
  return routeTo(env, tenant!, name!, shard.configured, { memory: newMemory(), keep });
}

/** Asks for a socket; an answer may never come. */
function dial(
  client: Place,
  object: ReplicaObject,
  url: string,
  world: World,
  network: Network,
  signal: AbortSignal,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(new Error('aborted')), { once: true });
    const there = network.transit(client, object);
    if (there === undefined) return;
    const arrive = (response: Response | undefined) => {
      const back = network.transit(object, client);
      if (back === undefined) return;
      world.after(back, client.actor(), () => {
        if (response === undefined) reject(new Error('not reached'));
        else resolve(response);
      });
    };
    world.after(there, undefined, () => object.upgrade(client, url, arrive));
  });
}
