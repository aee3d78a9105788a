/** Bounds from what picks use up: the counters of pools, and the capacities of shared devices. */
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Selection } from './candidates.ts';
import { canMatch } from './matching.ts';
import type { Picks } from './picks.ts';
import { addAmount } from './usage.ts';

/** One counter, or one capacity of a device. */
interface Supply {
  /** The sums that it is part of, each with its weight there. What requests need of a sum cannot exceed what is left. */
  kinds: [name: string, weight: bigint][];
  /** The counter set or device that has it. */
  owner: string;
  left: () => bigint;
}

interface Consumption {
  /** The owner of its first supply. Empty if it uses none. */
  group: string;
  amounts: [Supply, bigint][];
  byKind: Map<string, bigint>;
}

/** A request takes `count` of these. */
interface Want {
  count: number;
  usable: readonly Selection[];
}

/** Far above any amount, so that fractions of it are precise. */
const WHOLE = 2n ** 112n;
const NO_CONSUMPTION: Consumption = { group: '', amounts: [], byKind: new Map() };

const ascending = (amounts: bigint[]): bigint[] => amounts.sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
const total = (amounts: readonly bigint[]): bigint => amounts.reduce((a, b) => a + b, 0n);
const consumes = ({ counters, shares }: Selection): boolean => (shares ?? counters) !== undefined;

/** The sum by size unites the slices of a chip's memory. That of all counters catches devices that trade one for another. */
const kindsOfCounter = (name: string, size: bigint): Supply['kinds'] => [
  [`counter ${name}`, 1n],
  [`size ${size}`, 1n],
  ['fraction', size > 0n ? WHOLE / size : 0n],
];

export class Supplies {
  readonly #picks: Picks;
  readonly #supplies = new Map<string, Supply>();
  readonly #consumptions = new Map<Selection, Consumption>();

  constructor(picks: Picks) {
    this.#picks = picks;
  }

  /**
   * False only if the requests cannot all be served. None of them may have admin access. `tooDear` receives the candidates
   * that would leave too little even for the cheapest others.
   */
  *suffice(wants: readonly Want[], tooDear?: Set<Selection>): Sliced<boolean> {
    if (!wants.some(({ usable }) => usable.some(consumes))) return true;
    const groups = new Map<string, Map<object, Consumption>>();
    const applicants: { count: number; keys: string[] }[] = [];
    const lacks = new Map<string, bigint>();
    const costs: { kind: string; usable: Want['usable']; amounts: bigint[]; marginal: bigint }[] = [];
    for (const { count, usable } of wants) {
      const all: Consumption[] = [];
      for (const one of usable) {
        const consumption = this.#consumptions.get(one) ?? (yield* this.#consumptionOf(one));
        if (!groups.has(consumption.group)) groups.set(consumption.group, new Map());
        groups.get(consumption.group)!.set(one.shares === undefined ? one.device : one, consumption);
        all.push(consumption);
      }
      yield 15 * all.length;
      applicants.push({ count, keys: all.map(({ group }) => group) });
      for (const kind of all[0]!.byKind.keys()) {
        yield 20 + 10 * all.length;
        const amounts = all.map(({ byKind }) => byKind.get(kind) ?? 0n);
        const cheapest = ascending([...amounts]).slice(0, count);
        addAmount(lacks, kind, total(cheapest));
        costs.push({ kind, usable, amounts, marginal: cheapest.at(-1)! });
      }
    }
    const [places, left] = [new Map<string, number>(), new Map<Supply, bigint>()];
    for (const [group, members] of groups) places.set(group, yield* placesFor([...members.values()], left));
    for (const [{ kinds }, amount] of left)
      for (const [kind, weight] of kinds) addAmount(lacks, kind, -amount * weight);
    if (lacks.values().some((lack) => lack > 0n)) return false;
    for (const { kind, usable, amounts, marginal } of tooDear ? costs : []) {
      yield 10 + amounts.length;
      const most = marginal - lacks.get(kind)!;
      for (const [i, amount] of amounts.entries()) if (amount > most) tooDear!.add(usable[i]!);
    }
    return yield* canMatch(applicants, (group) => places.get(group)!);
  }

  /** The counters of a shared device are left out, because only its first share consumes them. */
  *#consumptionOf(pick: Selection): Sliced<Consumption> {
    const { counters, device, shares } = pick;
    const amounts: Consumption['amounts'] = [];
    const add = (owner: string, kinds: Supply['kinds'], amount: bigint, left: Supply['left']): void => {
      const id = `${owner} ${kinds[0]![0]}`;
      if (!this.#supplies.has(id)) this.#supplies.set(id, { kinds, owner, left });
      amounts.push([this.#supplies.get(id)!, amount]);
    };
    for (const [i, { capacity, amount }] of (shares ?? []).entries())
      add(device.id, [[`capacity ${capacity}`, 1n]], amount, () => this.#picks.capacityLeft(pick, i));
    for (const [key, amount] of (shares === undefined && counters?.amounts) || []) {
      const [set, name] = key.split('/');
      const kinds = kindsOfCounter(name!, counters!.free.get(key) ?? 0n);
      add(`${device.pool.id} ${set}`, kinds, amount, () => this.#picks.counterLeft(counters!.free, key));
    }
    yield 20 + 60 * amounts.length;
    const byKind = new Map<string, bigint>();
    for (const [{ kinds }, amount] of amounts)
      for (const [kind, weight] of kinds) addAmount(byKind, kind, amount * weight);
    const consumption = amounts.length === 0 ? NO_CONSUMPTION : { group: amounts[0]![0].owner, amounts, byKind };
    this.#consumptions.set(pick, consumption);
    return consumption;
  }
}

/** How many of the members fit together at most. Records what is `left` of their supplies. */
function* placesFor(members: readonly Consumption[], left: Map<Supply, bigint>): Sliced<number> {
  const uses = Map.groupBy(
    members.flatMap(({ amounts }) => amounts),
    ([supply]) => supply,
  );
  let [places, steps] = [members.length, 50 + 10 * members.length];
  for (const [supply, all] of uses) {
    let room = supply.left();
    left.set(supply, room);
    let excess = 0;
    for (const amount of ascending(all.map(([, one]) => one))) {
      room -= amount;
      if (room < 0n) excess++;
    }
    places = Math.min(places, members.length - excess);
    steps += 50 + 20 * all.length;
  }
  yield steps;
  return places;
}
