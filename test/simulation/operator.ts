import { MembershipError, ShardMembers } from '../../src/keyspace/members.ts';
import { UnavailableError } from '../../src/protocol/keyspace.ts';
import type { Network, Place } from './network.ts';
import type { ReplicaObject } from './replica-object.ts';
import { routeOf } from './route.ts';
import type { Shard } from './shard.ts';
import { Actor, type World } from './world.ts';

/** How long one call of a command goes on before it is given again. */
const COMMAND_MS = 20_000;

/** Whoever runs the cluster, with the commands of `npm run replicas`: one after another. */
export class Operator implements Place {
  readonly name = 'operator';
  readonly #actor = new Actor(this.name);
  readonly #world: World;
  readonly #shard: Shard;
  readonly #members: ShardMembers;
  #busy = false;
  /** While a replica is replaced: the highest id that was there before. */
  #highest = Number.POSITIVE_INFINITY;

  constructor(world: World, network: Network, shard: Shard) {
    this.#world = world;
    this.#shard = shard;
    this.#members = new ShardMembers(routeOf(this, world, network, shard), {
      now: () => world.clock(),
      random: world.random,
      sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    });
  }

  get busy(): boolean {
    return this.#busy;
  }

  /** The replica that is about to take another's place. */
  get newcomer(): ReplicaObject | undefined {
    return this.#shard.present.findLast(({ id }) => id > this.#highest);
  }

  actor(): Actor {
    return this.#actor;
  }

  gate(run: () => void): void {
    run();
  }

  /** Puts a new replica in the place of another, and goes on until that is done. */
  replace(old: ReplicaObject): void {
    this.#work(async () => {
      for (let next: ReplicaObject | undefined = old; next !== undefined; ) {
        this.#highest = Math.max(...this.#shard.present.map(({ id }) => id));
        next = await this.#replace(next);
      }
      this.#highest = Number.POSITIVE_INFINITY;
    });
  }

  /** Hands leadership to a replica; in vain when there is no leader for long. */
  transfer(to: ReplicaObject): void {
    this.#work(async () => {
      try {
        await this.#members.transfer(to.id, this.#world.clock() + COMMAND_MS);
        this.#world.count('operator: leadership handed over');
      } catch (error) {
        toBeRepeated(error);
      }
    });
  }

  /** The successor, if its disk has been lost meanwhile. */
  async #replace(old: ReplicaObject): Promise<ReplicaObject | undefined> {
    for (;;) {
      const step = await this.#members.replace(old.id, this.#world.clock() + COMMAND_MS).catch(toBeRepeated);
      if (step === undefined) continue;
      const { done, id, phase, members } = step;
      this.#world.tell(() => `operator: ${id} for ${old.id}: ${phase}`);
      if (!done) continue;
      this.#shard.settle(members.voters);
      this.#world.count('operator: replica replaced');
      return this.#shard.present.find(({ lost }) => lost);
    }
  }

  #work(run: () => Promise<void>): void {
    this.#busy = true;
    this.#world.after(0, this.#actor, () => {
      run()
        .catch((error) => this.#world.fail(error))
        .finally(() => {
          this.#busy = false;
        });
    });
  }
}

/** A command may find no leader, or be misled by one that is none any more: it is given again. Throws anything else. */
function toBeRepeated(error: unknown): undefined {
  if (!(error instanceof UnavailableError || error instanceof MembershipError)) throw error;
}
