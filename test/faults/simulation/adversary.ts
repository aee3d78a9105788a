import { MAX_QUOTA_BYTES } from '../../../src/protocol/groups/replica-settings.ts';
import type { Controllers } from './controllers.ts';
import type { Isolate } from './isolate.ts';
import type { Network } from './network.ts';
import type { Operator } from './operator.ts';
import type { ReplicaObject } from './replica-object.ts';
import type { Shard } from './shard.ts';
import { breakSocket } from './sockets.ts';
import { NEXT, PRESENT } from './versions.ts';
import { draw, type Weighted } from './weighted.ts';
import type { World } from './world.ts';

interface Field {
  world: World;
  network: Network;
  shard: Shard;
  /** The present replicas. */
  objects: readonly ReplicaObject[];
  isolates: readonly Isolate[];
  operator: Operator;
  controllers: Controllers;
}

/**
 * What may be done to a cluster, each with how often it is chosen; `false`: it could not be done now. Their names are in
 * the report.
 */
const FAULTS: Weighted<(field: Field) => unknown> = [
  ['crash', 4, ({ world, objects }) => takeDown(world, world.pick(objects), 'is killed')],
  [
    'crash of the leader',
    3,
    ({ world, objects }) => takeDown(world, leaderOf(objects) ?? world.pick(objects), 'is killed as leader'),
  ],
  [
    'crash at a write',
    6,
    ({ world, objects }) => {
      const object = world.chance(0.5) ? (leaderOf(objects) ?? world.pick(objects)) : world.pick(objects);
      object.light(Math.floor(world.random() * 40));
    },
  ],
  [
    'crash of all',
    1,
    ({ world, objects }) => {
      for (const object of objects) takeDown(world, object, 'is killed with all others');
    },
  ],
  [
    'crash loop behind a slow link',
    4,
    ({ world, network, objects, isolates }) => {
      // Messages outlive the instance that they were meant for, and requests keep starting the next one.
      const object = world.pick(objects);
      const lag = world.between(10, 120);
      network.lag.set(object.name, lag);
      for (let n = 0; n < 20; n++) world.after(world.between(0, 20 * lag), undefined, () => object.crash('restarts'));
      for (let n = 0; n < 80; n++)
        world.after(world.between(0, 20 * lag), undefined, () => world.pick(isolates).probe(object));
      world.after(20 * lag, undefined, () => network.lag.delete(object.name));
    },
  ],
  [
    'partition of one',
    3,
    ({ world, network, objects, isolates }) => {
      const one = world.chance(0.5) ? (leaderOf(objects) ?? world.pick(objects)) : world.pick(objects);
      const others = [...objects.filter((other) => other !== one), ...isolates.filter(() => world.chance(0.7))];
      cutFor(world, network, [[one], others], true);
    },
  ],
  [
    'partition in halves',
    2,
    ({ world, network, objects, isolates }) => {
      const [left, right]: [{ name: string }[], { name: string }[]] = [[], []];
      for (const place of [...objects, ...isolates]) (world.chance(0.5) ? left : right).push(place);
      cutFor(world, network, [left, right], true);
    },
  ],
  [
    'partition one way',
    3,
    ({ world, network, objects }) => {
      const one = world.chance(0.5) ? (leaderOf(objects) ?? world.pick(objects)) : world.pick(objects);
      const others = objects.filter((other) => other !== one && world.chance(0.8));
      cutFor(world, network, world.chance(0.5) ? [[one], others] : [others, [one]], false);
    },
  ],
  [
    'slow disk',
    2,
    ({ world, objects }) => {
      const { disk } = world.pick(objects);
      const { syncMs } = disk.mood;
      disk.mood.syncMs = () => world.between(20, 600);
      world.after(world.between(500, 4_000), undefined, () => {
        disk.mood.syncMs = syncMs;
      });
    },
  ],
  [
    'disk full',
    1.5,
    ({ world, objects }) => {
      const { disk, name } = world.pick(objects);
      disk.mood.room = world.events % 12;
      world.tell(() => `${name}: its disk is full`);
      world.after(world.between(100, 3_000), undefined, () => {
        disk.mood.room = Number.POSITIVE_INFINITY;
      });
    },
  ],
  [
    'quota is reached',
    3,
    ({ world, objects }) => {
      // Sizes differ between replicas, so a retry may be rejected after its first attempt was accepted.
      for (const object of objects.filter(() => world.chance(0.7))) {
        object.databaseSize = MAX_QUOTA_BYTES * world.pick([1, 1.2]);
        world.after(world.between(500, 6_000), undefined, () => {
          object.databaseSize = 0;
        });
      }
    },
  ],
  [
    'index is rebuilt',
    3,
    ({ world, objects }) => {
      const object = world.pick(objects);
      object.indexLost = true;
      object.crash('restarts without its index');
    },
  ],
  [
    'clock jumps ahead',
    2,
    ({ world, objects }) => jump(world, world.pick(objects), world.chance(0.2) ? 400_000 : world.between(10, 9_000)),
  ],
  ['clock jumps back', 2, ({ world, objects }) => jump(world, world.pick(objects), -world.between(10, 1_500))],
  [
    'clock steps by hours',
    1,
    ({ world, objects }) => {
      const ms = world.pick([-24, -1, 1, 24]) * 3_600_000;
      for (const object of world.chance(0.5) ? objects : [world.pick(objects)]) jump(world, object, ms);
    },
  ],
  ['controllers are cut off', 3, ({ controllers }) => controllers.cutOff()],
  [
    'stall',
    3,
    ({ world, objects }) => {
      const object = world.chance(0.6) ? (leaderOf(objects) ?? world.pick(objects)) : world.pick(objects);
      if (object.life !== undefined) object.life.stalledUntil = world.now + world.between(100, 5_000);
      world.tell(() => `${object.name}: stands still`);
    },
  ],
  [
    'socket breaks',
    3,
    ({ world, objects }) => {
      const ends = objects.flatMap((object) => object.sockets());
      if (ends.length > 0) breakSocket(world.pick(ends));
    },
  ],
  [
    'replica is moved',
    1.5,
    ({ world, operator, shard }) => !operator.busy && operator.replace(world.pick(shard.members)),
  ],
  ['all replicas are replaced', 1, ({ world, operator }) => !operator.busy && operator.replaceAll(world.chance(0.5))],
  ['shard is moved', 3, ({ operator }) => !operator.busy && operator.move()],
  [
    'disk is lost',
    1.5,
    ({ world, operator }) => {
      const { dispensable } = operator;
      if (dispensable.length === 0) return false;
      const object = world.chance(0.5) ? (leaderOf(dispensable) ?? world.pick(dispensable)) : world.pick(dispensable);
      object.loseDisk();
      if (!operator.busy) operator.replace(object);
      return true;
    },
  ],
  [
    'disk of a new replica is lost',
    1.5,
    ({ operator: { dispensable }, shard }) => {
      const newcomer = shard.newcomers.findLast((object) => dispensable.includes(object));
      newcomer?.loseDisk();
      return newcomer !== undefined;
    },
  ],
  [
    'disks of removed replicas are lost',
    3,
    ({ world, shard: { forgettable } }) => {
      const share = world.pick([0.5, 1]);
      for (const object of forgettable) if (world.chance(share)) object.loseDisk();
      return forgettable.length > 0;
    },
  ],
  [
    'removed replica is switched off',
    1,
    ({ world, shard: { removed, founders } }) => {
      // Not the only first member: nobody could tell whether it has the data.
      if (removed.length === 0 || founders.length === 1 || removed.some(({ isOff }) => isOff)) return false;
      world.pick(removed).switchOff();
      return true;
    },
  ],
  ['isolate is replaced', 4, ({ world, isolates }) => world.pick(isolates).replace()],
  [
    'leadership is handed over',
    2,
    ({ world, operator, shard }) => !operator.busy && operator.transfer(world.pick(shard.members)),
  ],
  [
    'replica is upgraded',
    4,
    ({ world, objects }) => {
      const old = objects.filter(({ format }) => format === PRESENT);
      return old.length > 0 && world.pick(old).deploy(NEXT);
    },
  ],
  [
    'all are upgraded',
    0.5,
    ({ objects }) => {
      const old = objects.filter(({ format }) => format === PRESENT);
      for (const object of old) object.deploy(NEXT);
      return old.length > 0;
    },
  ],
  [
    'replica is rolled back',
    2,
    ({ world, objects }) => {
      const upgraded = objects.filter(({ format }) => format === NEXT);
      if (upgraded.length === 0) return false;
      const object = world.pick(upgraded);
      object.deploy(PRESENT);
      // Where the group has gone on to the next level, the old code does not run: it is to be upgraded again.
      world.after(world.between(2_000, 60_000), undefined, () => object.deploy(NEXT));
      return true;
    },
  ],
];

/** The names of all faults. */
export const FAULT_NAMES = FAULTS.map(([name]) => name);

/** Strikes a cluster at random times with those faults that this run has. */
export class Adversary {
  readonly #field: Omit<Field, 'objects'>;
  readonly #faults: typeof FAULTS;
  readonly #pause: number;
  #resting = false;

  /** `pause`: milliseconds between two faults, on average. */
  constructor(field: Omit<Field, 'objects'>, faults: readonly string[], pause: number) {
    this.#field = field;
    this.#faults = FAULTS.filter(([name]) => faults.includes(name));
    this.#pause = pause;
  }

  start(): void {
    const { world } = this.#field;
    const wait = -this.#pause * Math.log(1 - world.random());
    world.after(wait, undefined, () => {
      if (this.#resting) return;
      this.#strike();
      this.start();
    });
  }

  #strike(): void {
    const { world, shard } = this.#field;
    if (this.#faults.length === 0) return;
    const [name, , strike] = draw(world.random, this.#faults);
    world.tell(() => `fault: ${name}`);
    if (strike({ ...this.#field, objects: shard.present }) !== false) world.count(`fault: ${name}`);
  }

  /** Makes everything work again, for good. */
  rest(): void {
    this.#resting = true;
    const { network, shard, operator } = this.#field;
    operator.rest();
    network.cut.clear();
    Object.assign(network.weather, { loss: 0, duplication: 0, delay: 0, interruption: 0 });
    shard.completeUpgrade();
    for (const object of shard.all) {
      object.down = false;
      object.disk.mood.room = Number.POSITIVE_INFINITY;
      if (object.life !== undefined) {
        object.life.stalledUntil = 0;
        object.life.fuse = undefined;
      }
    }
  }
}

function leaderOf(objects: readonly ReplicaObject[]): ReplicaObject | undefined {
  return objects.find((object) => object.leads());
}

function takeDown(world: World, object: ReplicaObject, how: string): void {
  if (object.down) return;
  object.down = true;
  object.crash(how);
  world.after(world.between(0, 4_000), undefined, () => {
    object.down = false;
  });
}

function cutFor(
  world: World,
  network: Network,
  [from, to]: [readonly { name: string }[], readonly { name: string }[]],
  both: boolean,
): void {
  const links = from.flatMap((a) =>
    to.flatMap((b) => (both ? [`${a.name}>${b.name}`, `${b.name}>${a.name}`] : [`${a.name}>${b.name}`])),
  );
  world.tell(() => `cut: ${links.join(' ')}`);
  for (const link of links) network.cut.add(link);
  world.after(world.between(200, 6_000), undefined, () => {
    for (const link of links) network.cut.delete(link);
  });
}

function jump(world: World, object: ReplicaObject, ms: number): void {
  world.tell(() => `${object.name}: its clock jumps by ${ms.toFixed(0)} ms`);
  object.skew += ms;
  if (object.life !== undefined) object.life.skew = object.skew;
}
