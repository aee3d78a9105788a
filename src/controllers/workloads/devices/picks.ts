/** The devices that a search has picked so far, and what they leave for its next pick. */
import { isEnabled } from '../../../machinery/api/features.ts';
import { increase } from '../../../util/counts.ts';
import type { Catalog, Selection } from './candidates.ts';
import type { Counters, Device } from './pools.ts';
import type { Alternative, Constraint } from './requests.ts';
import { addAmount } from './usage.ts';

const NOTHING: readonly never[] = [];

/** What a search has left to do: the rest of one alternative, and all later requests. */
export interface Branch {
  /** The position of the alternative's request. */
  index: number;
  alternative: Alternative;
  /** Equal for the branches of an alternative that follow from the same picks for earlier requests. */
  attempt: number;
  /** The position of the first candidate that it may take. */
  from: number;
  needed: number;
}

/** A request for all devices is an error if one of them breaks a constraint. */
export const failsOnConstraint = ({ count, constraints }: Alternative): boolean =>
  count === undefined && constraints.length > 0;

export const stepsToCheck = ({ values, counters, shares, device }: Selection, picks: Picks): number =>
  10 * (values.length + (counters?.amounts.length ?? 0) + (1 + (shares?.length ?? 0)) * (1 + picks.of(device).length));

export class Picks {
  readonly all: Selection[] = [];
  readonly #catalog: Catalog;
  readonly #byDevice = new Map<Device, Selection[]>();
  readonly #counts = new Map<number, number>();
  readonly #values = new Map<Constraint, string[]>();
  /** What they take of each pool's free counters. */
  readonly #spent = new Map<Counters, Counters>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  of(device: Device): readonly Selection[] {
    return this.#byDevice.get(device) ?? NOTHING;
  }

  countOf(claim: number): number {
    return this.#counts.get(claim) ?? 0;
  }

  valuesOf(constraint: Constraint): readonly string[] {
    return this.#values.get(constraint) ?? NOTHING;
  }

  counterLeft(free: Counters, key: string): bigint {
    return (free.get(key) ?? -1n) - (this.#spent.get(free)?.get(key) ?? 0n);
  }

  /** What allocated claims take. */
  storedUse(device: Device, capacity: string): bigint {
    return this.#catalog.usage.devices.get(device.id)?.consumed?.get(capacity) ?? 0n;
  }

  /** Of the capacity of the share at that position. */
  capacityLeft({ device, shares }: Selection, position: number): bigint {
    const { capacity, limit } = shares![position]!;
    const stored = this.storedUse(device, capacity);
    return this.of(device).reduce((left, other) => left - other.shares![position]!.amount, limit - stored);
  }

  isTaken({ alternative, device, shares }: Selection): boolean {
    const excludes = ({ alternative: other }: Selection): boolean =>
      other.claim === alternative.claim ||
      (!alternative.isAdmin && (!other.isAdmin || isEnabled(this.#catalog.features, 'AdminAccessExcludesLaterClaims')));
    return shares === undefined && this.of(device).some(excludes);
  }

  hasRoomFor(pick: Selection): boolean {
    const { counters, device, shares } = pick;
    if (shares !== undefined && this.of(device).length > 0)
      return shares.every(({ amount }, i) => amount <= this.capacityLeft(pick, i));
    return counters?.amounts.every(([key, amount]) => amount <= this.counterLeft(counters.free, key)) ?? true;
  }

  meetsConstraints({ alternative, values }: Selection): boolean {
    return alternative.constraints.every((constraint, i) => {
      const [value, others] = [values[i], this.valuesOf(constraint)];
      return value !== undefined && (constraint.isDistinct ? !others.includes(value) : value === (others[0] ?? value));
    });
  }

  take(pick: Selection): void {
    this.#spendCounters(pick, 1n);
    for (const [i, constraint] of pick.alternative.constraints.entries()) {
      if (!this.#values.has(constraint)) this.#values.set(constraint, []);
      this.#values.get(constraint)!.push(pick.values[i]!);
    }
    increase(this.#counts, pick.alternative.claim, 1);
    if (!this.#byDevice.has(pick.device)) this.#byDevice.set(pick.device, []);
    this.#byDevice.get(pick.device)!.push(pick);
    this.all.push(pick);
  }

  /** The last one. */
  giveBack(): void {
    const pick = this.all.pop()!;
    this.#byDevice.get(pick.device)!.pop();
    increase(this.#counts, pick.alternative.claim, -1);
    for (const constraint of pick.alternative.constraints) this.#values.get(constraint)!.pop();
    this.#spendCounters(pick, -1n);
  }

  /** Only the first share of a device consumes counters. */
  #spendCounters({ counters, device, shares }: Selection, sign: bigint): void {
    if (counters === undefined || (shares !== undefined && this.of(device).length > 0)) return;
    const { amounts, free } = counters;
    if (!this.#spent.has(free)) this.#spent.set(free, new Map());
    for (const [key, amount] of amounts) addAmount(this.#spent.get(free)!, key, sign * amount);
  }
}
