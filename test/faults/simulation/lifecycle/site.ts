import { Network, type Place } from '../network.ts';
import { ReplicaObject, type Surroundings } from '../replica-object.ts';
import type { World } from '../world.ts';
import { Recorder, shardOf } from './recorder.ts';

export const LATE_MS = 3_000;
const SLOW_MS = 800;

/** A network that can be split, also between places that do not exist yet, and made reliable for a while. */
export class SplitNetwork extends Network {
  /** Names of places that reach only each other. */
  readonly island = new Set<string>();
  /** The reasons for which there are no random faults now. */
  readonly calm = new Set<string>();
  /** Names of places a third of whose messages are slow. */
  readonly slow = new Set<string>();
  /** What it sends now may be late by seconds. */
  straggler: Place | undefined;

  override transit(from: Place, to: Place): number | undefined {
    if (this.island.has(from.name) !== this.island.has(to.name)) return undefined;
    if (this.calm.size > 0) return this.weather.base + this.weather.spread;
    if (this.slow.has(from.name) && Math.random() < 1 / 3) return Math.random() * SLOW_MS;
    return from === this.straggler ? Math.random() * LATE_MS : super.transit(from, to);
  }
}

/** The platform under a deployment: the replicas of all its tenants, each made when it is first called. */
export class Site {
  readonly world: World;
  readonly network: SplitNetwork;
  readonly recorder: Recorder;
  /** Replicas that are not restarted. */
  readonly keptDown = new Set<ReplicaObject>();
  readonly #objects = new Map<string, ReplicaObject>();
  readonly #around: Surroundings;
  readonly #syncMs: number;

  /** `config` is the `GUNWALE_CONFIG` binding. */
  constructor(world: World, config: string) {
    this.world = world;
    this.network = new SplitNetwork(world);
    this.recorder = new Recorder(world);
    this.#syncMs = world.pick([0.2, 1, 5, 20]);
    const sleepy = world.chance(0.7);
    this.#around = {
      world,
      network: this.network,
      observer: this.recorder,
      config,
      placement: undefined,
      peerSockets: world.chance(0.6),
      at: (name) => this.at(name),
      sleepy: () => sleepy,
      alarms: () => [world.between(0, 500)],
    };
  }

  /** `shard` is `TENANT/SHARD`. */
  replicas(shard?: string): ReplicaObject[] {
    return [...this.#objects.values()].filter((object) => shard === undefined || shardOf(object) === shard);
  }

  at(name: string): ReplicaObject {
    const known = this.#objects.get(name);
    if (known !== undefined) return known;
    const mood = { syncMs: () => this.world.between(this.#syncMs / 2, this.#syncMs * 2), room: Infinity };
    const object = new ReplicaObject(this.#around, name, Number(name.split('/')[2]), mood, undefined);
    object.databaseSize = undefined;
    this.#objects.set(name, object);
    return object;
  }

  keepDown(object: ReplicaObject): void {
    object.crash('goes down');
    object.down = true;
    this.keptDown.add(object);
  }

  count(what: string): void {
    this.world.count(`lifecycle: ${what}`);
    this.world.tell(() => what);
  }
}

/** Whether its disk holds a log, which neither an empty object nor a tombstone does. */
export function hasData({ disk }: ReplicaObject): boolean {
  return [...disk.exec("SELECT 1 FROM sqlite_master WHERE name = 'log'", [], () => undefined).raw()].length > 0;
}
