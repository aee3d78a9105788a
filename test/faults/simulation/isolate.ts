import { Client } from '../../../src/keyspace/client/client.ts';
import { keyspaceClient } from '../../../src/keyspace/connect.ts';
import type { Route } from '../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
import type { KeyspaceView } from '../../../src/keyspace/shared/view.ts';
import { partsOf } from '../../../src/keyspace/shared/view.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import type { Store } from '../../../src/protocol/storage/keyspace.ts';
import { encodeGet } from '../../../src/protocol/wire/messages.ts';
import type { Network, Place, Server } from './network.ts';
import { bindingsOf, newRoute, tenantOf } from './route.ts';
import type { Shard } from './shard.ts';
import { Actor, type World } from './world.ts';

const ANY_READ = encodeGet({ consistency: { type: 'linearizable' }, keys: [] });

/** A place where a Worker's isolates follow one another. The requests of each share its caches, batches and watches. */
export class Isolate implements Place {
  readonly name: string;
  readonly #world: World;
  readonly #network: Network;
  readonly #shard: Shard;
  readonly #actor: Actor;
  readonly #env: Bindings;
  #open: (() => KeyspaceView) | undefined;
  #stale: Route | undefined;
  readonly #keep = (work: Promise<void>): void => void work.catch((error) => this.#world.fail(error));

  /** `connected`: they share one connection to each replica as well. */
  constructor(name: string, world: World, network: Network, shard: Shard, connected: boolean) {
    this.name = name;
    this.#world = world;
    this.#network = network;
    this.#shard = shard;
    this.#actor = new Actor(name);
    this.#env = bindingsOf(this, world, network, shard, connected);
  }

  /** One request's view of the keyspace. */
  open(): KeyspaceView {
    const decorate = (client: Store) => partsOf(counted(client, this.#world));
    this.#open ??= keyspaceClient(this.#env, { ...tenantOf(this.#shard), decorate }, this.#keep);
    return this.#open();
  }

  /** A client that takes a random replica for the leader, as an isolate with a stale hint does. */
  misdirected(): Store {
    this.#stale ??= newRoute(this.#env, this.#shard, this.#keep);
    this.#stale.memory.leader = this.#world.pick(this.#stale.members);
    return new Client(this.#stale, RUNTIME);
  }

  /** Further requests go to a new isolate, which knows nothing. Those under way end in the old one. */
  replace(): void {
    this.#open = undefined;
    this.#stale = undefined;
    if (this.#shard.members.every(({ id }) => !this.#shard.founders.includes(id)))
      this.#world.count('isolate: starts when no first member is left');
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

/** Counts what only shows below the isolate's caches. */
function counted(client: Store, world: World): Store {
  const [propose, list] = [client.propose.bind(client), client.list.bind(client)];
  client.propose = (batch, policyRevision) => {
    const [first, second] = batch.operations;
    if (first?.type === 'put' && second?.type === 'put' && first.key === second.key)
      world.count('isolate: updates share a batch');
    return propose(batch, policyRevision);
  };
  client.list = async (request) => {
    const page = await list(request);
    if (page.unchanged) world.count('isolate: list from the cache');
    return page;
  };
  return client;
}
