import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Truth } from '../../support/history/index.ts';
import { liveKeys } from '../../support/whole-page.ts';
import { Adversary, FAULT_NAMES } from './adversary.ts';
import { type Plan, SimulatedClient } from './client.ts';
import { Controllers } from './controllers.ts';
import { Death, DiskError } from './disk.ts';
import { enter } from './globals.ts';
import { History } from './history.ts';
import { Isolate } from './isolate.ts';
import { resetIsolateState } from './isolate-state.ts';
import { Network } from './network.ts';
import { Observer } from './observer.ts';
import { Operator } from './operator.ts';
import { Life, ReplicaObject } from './replica-object.ts';
import type { Scenario } from './scenario.ts';
import { Shard } from './shard.ts';
import { NEXT } from './versions.ts';
import { Violation, World } from './world.ts';

export interface Options {
  seed: number;
  scenario: Scenario;
  operations: number;
  /** Databases in files, opened anew after every crash. */
  files: boolean;
  /** Whether what happens is written down. */
  story: boolean;
}

export interface Outcome {
  seed: number;
  error: string | undefined;
  story: string[];
  counts: [what: string, times: number][];
  /** Events of the simulation, its milliseconds, and operations of clients. */
  events: number;
  simulatedMs: number;
  operations: number;
  /** Of every step of the run: the same whenever and after whatever the seed is played. */
  digest: string;
}

/** Watches of all clients together. */
const WATCHES = 7;
/** Moves and replacements in a run whose operator does not wait for the adversary. */
const RESTLESS_CHANGES = 4;
/** How long a healed cluster may take until everybody has been shown everything, in simulated milliseconds. */
const SETTLE_MS = 180_000;
/** The longest run of clients' work: a cluster that gets nothing done for so long has failed. */
const LONGEST_MS = 4 * 3_600_000;

/** Plays one seed: a cluster, its clients and an adversary, and all checks. */
export function play(options: Options): Outcome {
  // Errors are part of the game, and where each was made is told in the story only.
  Error.stackTraceLimit = options.story ? 10 : 0;
  const world = new World(options.seed, options.story);
  enter(world);
  resetIsolateState();
  const simulation = new Simulation(world, options);
  let error: string | undefined;
  try {
    simulation.run();
  } catch (thrown) {
    simulation.tellStates();
    error = thrown instanceof Violation ? thrown.message : String((thrown as Error)?.stack ?? thrown);
  }
  simulation.close();
  return {
    seed: options.seed,
    error,
    story: world.story ?? [],
    counts: world.counts,
    events: world.events,
    simulatedMs: world.now,
    operations: simulation.record.begun,
    digest: (world.digest >>> 0).toString(16).padStart(8, '0'),
  };
}

class Simulation {
  readonly record = new History();
  readonly #world: World;
  readonly #observer: Observer;
  readonly #network: Network;
  readonly #shard: Shard;
  readonly #isolates: readonly Isolate[];
  readonly #operator: Operator;
  readonly #clients: SimulatedClient[] = [];
  readonly #adversary: Adversary;
  readonly #plan: Plan;
  readonly #controllers: Controllers;
  /** The group sleeps between operations, is evicted as soon as it may be, and loses alarms. */
  readonly #isSparse: boolean;

  constructor(world: World, { seed, operations, files }: Options) {
    this.#world = world;
    this.#isSparse = seed % 7 === 4 || seed % 7 === 6;
    world.reported = (error) => {
      if (!(error instanceof Error)) {
        world.count('reports');
        world.tell(() => `reported: ${String(error)}`);
      } else if (error instanceof RangeError && / level \d+/.test(error.message) && this.#shard.knowsNext) {
        world.count('level: too high for rolled back code');
      } else if (!(error instanceof DiskError || error instanceof Death)) world.fail(error);
    };
    this.#observer = new Observer(world, (id) => this.#shard.replica(id).knewNext);
    this.#controllers = new Controllers(world);
    this.#network = new Network(world);
    this.#shard = this.#newShard(seed, files);
    this.#operator = new Operator(world, this.#network, this.#shard);
    const { weather } = this.#network;
    weather.spread = world.pick([0.3, 1, 10]);
    weather.base = weather.spread / 2;
    if (world.chance(0.6)) weather.loss = world.pick([0.001, 0.01, 0.05]);
    if (world.chance(0.6)) weather.duplication = world.pick([0.005, 0.05]);
    if (world.chance(0.5)) weather.delay = world.pick([0.001, 0.01]);
    if (world.chance(0.5)) weather.interruption = world.pick([0.05, 0.25]);
    // Only a slow run lasts long enough for compaction, which row reuse and state transfers need.
    const pause = world.pick([1, 5, 30, 1_000]);
    const [compacts, isSparse] = [world.chance(0.3), this.#isSparse];
    const [crowds, floods] = [seed % 5 === 0, seed % 5 === 3];
    this.#plan = { operations, pause, quietUntil: 0, compacts, crowds, floods, isSparse, working: 0 };
    // Enough users that much is under way at once and shares messages, as with a busy server.
    const isolates = Array.from({ length: 2 + Math.floor(world.random() * 4) }, (_, at) => {
      return new Isolate(`isolate-${at}`, world, this.#network, this.#shard, seed % 8 === 1);
    });
    this.#isolates = this.#controllers.isolates = isolates;
    const clients = isolates.length * world.pick([4, 8, 12]);
    if (isSparse) Object.assign(this.#plan, { operations: operations / 2, pause: clients * world.pick([400, 1_500]) });
    for (let at = 0; at < clients; at++) {
      const isolate = isolates[at % isolates.length]!;
      this.#clients.push(new SimulatedClient(at, world, isolate, this.record, this.#plan));
    }
    // Each run has some faults only: those that never meet hide nothing from one another.
    const faults = FAULT_NAMES.filter(() => world.chance(0.5));
    const [network, shard, operator] = [this.#network, this.#shard, this.#operator];
    const field = { world, network, shard, isolates, operator, controllers: this.#controllers };
    this.#adversary = new Adversary(field, faults, world.pick([500, 1_500, 4_000, 10_000]) * (isSparse ? 4 : 1));
    this.#observer.changing = () => this.#burst();
    world.afterEvent = (actor) => {
      if (!(actor instanceof Life)) return;
      if (isSparse && world.chance(0.3)) world.after(world.between(0, 50), undefined, () => actor.object.evictIfIdle());
      shard.founded ||= this.#observer.hasCommitted;
      try {
        this.#observer.check(actor.object);
      } catch (error) {
        world.fail(error);
      }
    };
  }

  /** Empty objects of one, three or five first members, on one version of the code or on two. */
  #newShard(seed: number, files: boolean): Shard {
    const world = this.#world;
    const sleepy = world.chance(0.7);
    const founders = seed % 8 === 0 ? [1, 2, 3, 4, 5] : seed % 8 === 5 ? [1] : [1, 2, 3];
    const placement = JSON.stringify({ replicas: founders.length, locations: ['wnam', 'enam', 'weur'] });
    const isPlaced = world.chance(0.75);
    // Replica 1 is beside isolate 1, and so on.
    const of = (place: string): number => Number(/\d*$/.exec(place)![0]) % 3;
    if (isPlaced && world.chance(0.9)) this.#network.regions = { oneWayMs: world.pick([20, 50]), of };
    const around = {
      placement: isPlaced ? placement : undefined,
      peerSockets: world.chance(0.6),
      world,
      network: this.#network,
      observer: this.#observer,
      controllers: this.#controllers,
      config: configuration(world.pick([1, 1, 10, 60]), seed % 4 === 2),
      at: (name: string) => this.#shard.at(name),
      sleepy: () => sleepy,
      losesAlarms: this.#isSparse,
      alarms: () => {
        if (this.#isSparse && world.chance(0.15)) return [];
        return world.chance(0.3) ? [world.between(0, 500), world.between(0, 5_000)] : [world.between(0, 500)];
      },
    };
    const fsync = world.pick([0.2, 1, 5, 20]);
    const shard = new Shard(`t${seed}`, founders, (name, id) => {
      const mood = { syncMs: () => world.between(fsync / 2, fsync * 2), room: Number.POSITIVE_INFINITY };
      const path = files ? join(tmpdir(), `gunwale-simulation-${process.pid}-${seed}-${id}.sqlite`) : undefined;
      return new ReplicaObject(around, name, id, mood, path);
    });
    shard.placement = around.placement;
    const upgraded = world.pick([0, 0, 0.5, 1]);
    for (const object of shard.present) if (world.chance(upgraded)) object.deploy(NEXT);
    return shard;
  }

  run(): void {
    const world = this.#world;
    for (const client of this.#clients) client.start();
    for (let left = WATCHES; left > 0;) {
      const count = Math.min(left, world.pick([1, 1, 2, 3]));
      left -= count;
      world.after(world.between(0, 6_000), undefined, () => world.pick(this.#clients).watch(count));
    }
    if (world.chance(0.25)) this.#keepChanging(RESTLESS_CHANGES);
    this.#everySecond();
    this.#adversary.start();
    const plan = this.#plan;
    world.run(() => plan.working === 0, LONGEST_MS);
    if (plan.working > 0) throw new Violation('liveness: the clients never got done');
    this.#adversary.rest();
    this.#controllers.rest();
    world.run(() => !this.#operator.busy, world.now + SETTLE_MS);
    if (this.#operator.busy) throw new Violation('liveness: the operator of the healed cluster never gets done');
    if (world.chance(0.5)) for (const object of this.#shard.forgettable) object.loseDisk();
    this.#readEverywhere();
    const final = this.#settle();
    const truth = new Truth([...this.#observer.changes.values()]);
    this.#checkStates(truth);
    this.#controllers.check(truth);
    this.record.check(truth, this.#observer.jumps, final);
  }

  /** An operator who changes the members again and again while the clients work. Short runs would meet few changes. */
  #keepChanging(left: number): void {
    const [world, operator] = [this.#world, this.#operator];
    world.after(world.between(0, 100 * this.#plan.pause + 200), undefined, () => {
      if (left === 0 || this.#plan.working === 0) return;
      const isFree = !operator.busy;
      if (isFree && world.chance(0.7)) operator.move();
      else if (isFree) operator.replaceAll(world.chance(0.5));
      this.#keepChanging(isFree ? left - 1 : left);
    });
  }

  /** Requests that are under way while the members change. That takes a moment, which light load would rarely hit. */
  #burst(): void {
    const world = this.#world;
    for (const client of [world.pick(this.#clients), world.pick(this.#clients)]) {
      const read = async (): Promise<void> => {
        for (let n = 0; n < 3; n++) await client.get({ type: 'linearizable' });
      };
      world.after(world.between(0, 5), client.actor(), () => void read().catch((error) => world.fail(error)));
    }
  }

  /** Every isolate finds the healed group and is served a linearizable read, and so is a new one. */
  #readEverywhere(): void {
    const world = this.#world;
    const read = async (client: SimulatedClient): Promise<void> => {
      while (!(await client.get({ type: 'linearizable' }))) await client.sleep(100);
    };
    let waiting = this.#isolates.length;
    for (const client of this.#clients.slice(0, waiting)) {
      world.after(0, client.actor(), () => {
        read(client)
          .then(() => client.isolate.replace())
          .then(() => read(client))
          .then(() => waiting--)
          .catch((error) => world.fail(error));
      });
    }
    world.run(() => waiting === 0, world.now + SETTLE_MS);
    if (waiting > 0) throw new Violation('liveness: an isolate cannot read from the healed cluster');
  }

  /** Sleep of who is quiet, and now and then a pause of all clients, long enough for a group to fall silent. */
  #everySecond(): void {
    const world = this.#world;
    world.after(1_000, undefined, () => {
      for (const object of this.#shard.all) object.maybeSleep();
      if (world.now > this.#plan.quietUntil && world.chance(0.02)) {
        world.tell(() => 'all clients pause');
        this.#plan.quietUntil = world.now + world.between(5_000, 40_000);
      }
      this.#everySecond();
    });
  }

  /** With everything healed, a last write succeeds and everybody is shown everything. Returns the last revision. */
  #settle(): number {
    const world = this.#world;
    const client = this.#clients[0]!;
    const until = world.now + SETTLE_MS;
    let final: number | undefined;
    world.after(0, client.actor(), () => {
      this.#lastRevision(client)
        .then((revision) => {
          final = revision;
        })
        .catch((error) => world.fail(error));
    });
    world.run(() => final !== undefined, until);
    if (final === undefined) throw new Violation('liveness: the healed cluster takes no write');
    const last = final;
    const ask = () => {
      for (const watching of this.record.watches) if (!watching.over) watching.progress();
      for (const object of this.#shard.members) {
        if (!this.#applied(object, last)) client.isolate.probe(object);
      }
      world.after(500, undefined, ask);
    };
    ask();
    const behind = () => this.record.watches.filter(({ over, through }) => !over && through < last);
    world.run(() => behind().length === 0 && this.#allApplied(last), until);
    const late = behind().map(({ record, through }) => `${record.name} at ${through}`);
    if (late.length > 0) throw new Violation(`reliable: watches do not get to ${last}: ${late.join(', ')}`);
    if (!this.#allApplied(last)) throw new Violation(`liveness: a replica does not get to ${last}`);
    return last;
  }

  async #lastRevision(client: SimulatedClient): Promise<number> {
    for (;;) {
      const before = this.record.operations.length;
      await client.put();
      const [operation] = this.record.operations.slice(before);
      if (operation?.outcome.type === 'done') return operation.outcome.revision!;
    }
  }

  #allApplied(revision: number): boolean {
    return this.#shard.members.every((object) => this.#applied(object, revision));
  }

  #applied(object: ReplicaObject, revision: number): boolean {
    const applied = this.#observer.driverOf(object)?.state.scalars.revision ?? 0;
    return applied >= revision && !object.disk.hasUnsynced;
  }

  /** State machine equality at the end: every replica shows the committed state. */
  #checkStates(truth: Truth): void {
    for (const object of this.#shard.members) {
      const { state } = this.#observer.driverOf(object)!;
      const { revision } = state.scalars;
      const expected = truth.state(revision, () => true).map(({ key, revision: at }) => `${key}@${at}`);
      const found = Array.from(liveKeys(state), ({ key, revision: at }) => `${key}@${at}`);
      if (found.join() !== expected.join()) {
        const odd = found.filter((entry) => !expected.includes(entry));
        const lost = expected.filter((entry) => !found.includes(entry));
        throw new Violation(`state machine equality: ${object.name} has [${odd.join()}] and lacks [${lost.join()}]`);
      }
      const expiring = Array.from(liveKeys(state), ({ key }) => key).filter((key) => state.get(key)!.expires > 0);
      const due = state.due(Number.MAX_SAFE_INTEGER, 1_000).map(({ key }) => key);
      if (due.sort().join() !== expiring.sort().join())
        throw new Violation(`expiry: ${object.name} would expire [${due.join()}], not [${expiring.join()}]`);
    }
  }

  /** Where every replica stands, for the story. */
  tellStates(): void {
    for (const object of this.#shard.present) {
      const driver = this.#observer.driverOf(object);
      const state = driver === undefined ? 'sleeps' : JSON.stringify(driver.status());
      this.#world.tell(() => `${object.name}: ${object.describe()} ${state}`);
    }
  }

  close(): void {
    for (const { disk } of this.#shard.all) disk.destroy();
  }
}

/** The `GUNWALE_CONFIG` binding. `together`: the replicas share a machine. */
function configuration(compactionIntervalSeconds: number, together: boolean): string {
  return JSON.stringify({ tenant: { name: 'default', replicas: [1], together }, compactionIntervalSeconds });
}
