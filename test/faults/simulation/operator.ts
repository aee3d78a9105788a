import { LayoutStore } from '../../../src/keyspace/admin/layout-store.ts';
import { MembershipError, ShardMembers } from '../../../src/keyspace/admin/members.ts';
import { ShardMove } from '../../../src/keyspace/admin/move.ts';
import { Client } from '../../../src/keyspace/client/client.ts';
import { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import type { Members } from '../../../src/protocol/groups/members.ts';
import type { Placement } from '../../../src/protocol/groups/placement.ts';
import { OutcomeUnknownError, OverloadedError, UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import type { Network, Place } from './network.ts';
import { isRefusal } from './refusals.ts';
import type { ReplicaObject } from './replica-object.ts';
import { bindingsOf, newRoute } from './route.ts';
import type { Shard } from './shard.ts';
import { Actor, Violation, type World } from './world.ts';

/** How long one call of a command goes on before it is given again. */
const COMMAND_MS = 20_000;
const PAUSE_MS = 100;
const FIRST_LOCATIONS: Placement['locations'] = ['wnam', 'enam', 'weur'];
const LOCATIONS: Placement['locations'][] = [FIRST_LOCATIONS, ['weur'], ['apac', 'wnam'], ['enam', 'weur', 'oc']];
/** A command may find no leader, or be misled by one that is none any more: it is given again. */
const REPEATED = [UnavailableError, MembershipError, OutcomeUnknownError, OverloadedError];

/** Whoever runs the cluster: one change after another, and each command from a new isolate. */
export class Operator implements Place {
  readonly name = 'operator';
  readonly #actor = new Actor(this.name);
  readonly #world: World;
  readonly #shard: Shard;
  readonly #env: Bindings;
  #work: 'replace' | 'move' | 'transfer' | undefined;
  /** The fewest voters that the group may have during the present work. */
  #fewest = 0;
  #resting = false;

  constructor(world: World, network: Network, shard: Shard) {
    this.#world = world;
    this.#shard = shard;
    this.#env = bindingsOf(this, world, network, shard);
  }

  get busy(): boolean {
    return this.#work !== undefined;
  }

  /** Replicas of which one may lose its disk now, and leave a quorum. */
  get dispensable(): readonly ReplicaObject[] {
    const { members, newcomers, present } = this.#shard;
    if (!this.busy) return members.length >= 3 ? members : [];
    if (this.#fewest < 3 || this.#work === 'transfer') return [];
    if (this.#work === 'replace') return newcomers.slice(-1).filter(({ lost }) => !lost);
    return present.some(({ lost }) => lost) ? [] : present;
  }

  actor(): Actor {
    return this.#actor;
  }

  gate(run: () => void): void {
    run();
  }

  /** Ends the present change, and begins no further one of a series. */
  rest(): void {
    this.#resting = true;
  }

  /** Puts a new replica in the place of another, and goes on until that is done. */
  replace(old: ReplicaObject): void {
    this.#begin('replace', () => this.#replace(old));
  }

  /** Replaces the members one by one. `wiped`: each after it has lost its disk. */
  replaceAll(wiped: boolean): void {
    this.#begin('replace', async () => {
      for (const old of this.#shard.members) {
        if (this.#resting) return;
        if (wiped && this.#fewest >= 3) old.loseDisk();
        await this.#replace(old);
        await this.#repair();
      }
      this.#world.count('operator: all replicas replaced');
    });
  }

  /** Moves the shard as the cluster controller does. The target may change on the way. */
  move(): void {
    const world = this.#world;
    const target = () => ({ replicas: world.pick([1, 3, 3, 5]), locations: world.pick(LOCATIONS) }) as Placement;
    const targets = Array.from({ length: world.pick([1, 1, 2, 3]) }, target);
    this.#begin('move', async () => {
      let members: Members | undefined;
      for (; members === undefined; await RUNTIME.sleep(PAUSE_MS)) {
        members = await this.#advance(targets[0]!).catch(toBeRepeated);
        if (members === undefined && targets.length > 1 && world.chance(0.3)) targets.shift();
      }
      if (members.voters.length !== targets[0]!.replicas)
        throw new Violation(`move: it ended with the voters ${members.voters} for ${JSON.stringify(targets[0])}`);
      const kept = this.#shard.members.find(
        ({ id, purged, isOff }) => !members.voters.includes(id) && !purged && !isOff,
      );
      if (kept !== undefined) throw new Violation(`move: it ended before ${kept.name} was purged`);
      this.#settle(members);
      world.count(`operator: moved to ${members.voters.length}`);
      this.#work = 'replace';
    });
    this.#fewest = Math.min(this.#fewest, ...targets.map(({ replicas }) => replicas));
  }

  /** Hands leadership to a replica; in vain when there is no leader for long. */
  transfer(to: ReplicaObject): void {
    this.#begin('transfer', async () => {
      const members = await this.#members().transfer(to.id, this.#deadline()).catch(toBeRepeated);
      if (members !== undefined) this.#world.count('operator: leadership handed over');
    });
  }

  /** One run of the controller. Returns the members once the move has ended. */
  async #advance(placement: Placement): Promise<Members | undefined> {
    const [world, shard] = [this.#world, this.#shard];
    const move = new ShardMove(newRoute(this.#env, shard), RUNTIME);
    await move.begin({ replicas: shard.founders.length, locations: FIRST_LOCATIONS } as Placement, placement);
    const { members, pending } = await move.advance(world.clock() + world.pick([0, 2_000, 2_000]));
    world.tell(() => `operator: to ${JSON.stringify(placement)} with ${members.voters}: ${pending ?? 'done'}`);
    if (pending !== undefined) return undefined;
    const lost = shard.all.filter(({ isOff }) => isOff).map(({ id }) => id);
    await move.finish(members, lost);
    return members;
  }

  async #replace(old: ReplicaObject): Promise<void> {
    for (; ; await RUNTIME.sleep(PAUSE_MS)) {
      const step = await this.#members().replace(old.id, this.#deadline()).catch(toBeRepeated);
      if (step === undefined) continue;
      this.#world.tell(() => `operator: ${step.id} for ${old.id}: ${step.phase}`);
      if (!step.done) continue;
      if (step.members.voters.length !== this.#shard.members.length)
        throw new Violation(`replace: it ended with the voters ${step.members.voters}`);
      this.#settle(step.members);
      this.#world.count(`operator: ${step.members.voters.length === 1 ? 'only ' : ''}replica replaced`);
      return;
    }
  }

  /** Replaces members that have lost their disks meanwhile. */
  async #repair(): Promise<void> {
    for (;;) {
      const lost = this.#shard.members.find((object) => object.lost);
      if (lost === undefined) return;
      await this.#replace(lost);
    }
  }

  #settle(members: Members): void {
    this.#shard.settle(members);
    const purged = this.#shard.members.find((object) => object.purged);
    if (purged !== undefined) throw new Violation(`purge: ${purged.name} is purged and a voter`);
  }

  #members(): ShardMembers {
    const route = newRoute(this.#env, this.#shard);
    return new ShardMembers(route, RUNTIME, new LayoutStore(new Client(route, RUNTIME)));
  }

  #deadline(): number {
    return this.#world.clock() + COMMAND_MS;
  }

  #begin(work: 'replace' | 'move' | 'transfer', run: () => Promise<void>): void {
    this.#work = work;
    this.#fewest = this.#shard.members.length;
    this.#world.after(0, this.#actor, () => {
      run()
        .then(() => this.#repair())
        .catch((error) => this.#world.fail(error))
        .finally(() => {
          this.#work = undefined;
        });
    });
  }
}

function toBeRepeated(error: unknown): undefined {
  if (!isRefusal(error, REPEATED)) throw error;
}
