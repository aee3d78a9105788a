import { Client } from '../../src/keyspace/client.ts';
import { encodeGet } from '../../src/protocol/messages.ts';
import type { Network, Place, Server } from './network.ts';
import { routeOf } from './route.ts';
import type { Shard } from './shard.ts';
import { Actor, type World } from './world.ts';

const ANY_READ = encodeGet({ consistency: { type: 'linearizable' }, keys: [] });

/** A Worker's isolate: its users share what it knows of the shard. */
export class Isolate implements Place {
  readonly name: string;
  readonly keyspace: Client;
  /** Another client that takes a random replica for the leader, as an isolate with a stale hint does. */
  readonly misdirected: () => Client;
  readonly #network: Network;
  readonly #actor: Actor;

  /** `connected`: they share one connection to each replica as well. */
  constructor(name: string, world: World, network: Network, shard: Shard, connected: boolean) {
    this.name = name;
    this.#network = network;
    this.#actor = new Actor(name);
    const keep = (work: Promise<void>) => void work.catch((error) => world.fail(error));
    const dependencies = {
      now: () => world.clock(),
      random: world.random,
      sleep: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
    };
    this.keyspace = new Client(routeOf(this, world, network, shard, connected ? keep : undefined), dependencies);
    const stale = routeOf(this, world, network, shard, connected ? keep : undefined);
    this.misdirected = () => {
      stale.memory.leader = world.pick(stale.members);
      return new Client(stale, dependencies);
    };
  }

  /** Wakes a replica and makes it catch up. */
  probe(replica: Server): void {
    this.#network.call(this, replica, 'get', ANY_READ).catch(() => undefined);
  }

  actor(): Actor {
    return this.#actor;
  }

  gate(run: () => void): void {
    run();
  }
}
