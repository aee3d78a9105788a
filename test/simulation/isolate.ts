import { Client } from '../../src/keyspace/client.ts';
import type { Network, Place } from './network.ts';
import { routeOf } from './route.ts';
import type { Shard } from './shard.ts';
import { Actor, type World } from './world.ts';

/** A Worker's isolate: its users share what it knows of the shard. */
export class Isolate implements Place {
  readonly name: string;
  readonly keyspace: Client;
  /** Another client that takes a random replica for the leader, as an isolate with a stale hint does. */
  readonly misdirected: () => Client;
  readonly #actor: Actor;

  /** `connected`: they share one connection to each replica as well. */
  constructor(name: string, world: World, network: Network, shard: Shard, connected: boolean) {
    this.name = name;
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

  actor(): Actor {
    return this.#actor;
  }

  gate(run: () => void): void {
    run();
  }
}
