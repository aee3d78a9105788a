/**
 * Remembers the states in which a search has failed. A state has only what matters to the rest of the search, and does not
 * tell apart devices that later requests see alike. So one failure rules out all picks that are symmetric to it.
 */
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Candidates, Selection } from './candidates.ts';
import { type Branch, failsOnConstraint, type Picks } from './picks.ts';
import type { Counters, Device } from './pools.ts';
import type { Alternative, Constraint, Request } from './requests.ts';

const MAX_TABLE_BYTES = 2_000_000;
const ENTRY_BYTES = 80;

/** It is emptied when it is full. Unlike a cache under the isolate's budget, it gives a repeated search the same steps. */
class Table extends Map<string, number> {
  #bytes = 0;

  override set(key: string, value: number): this {
    if (this.#bytes > MAX_TABLE_BYTES) {
      this.clear();
      this.#bytes = 0;
    }
    this.#bytes += ENTRY_BYTES + key.length;
    return super.set(key, value);
  }
}

/** The last candidate that consumes a counter. */
interface LastUse {
  id: number;
  index: number;
  /** By the alternatives of the request at `index`. */
  positions: Map<Alternative, number>;
}

export class DeadEnds {
  readonly #picks: Picks;
  /** The candidates that each device is, with the positions of their requests and numbers for their alternatives. */
  readonly #roles = new Map<Device, { index: number; number: number; pick: Selection }[]>();
  /** A selector fails on these. */
  readonly #failing = new Set<Device>();
  /** The position of the last request that each applies to. */
  readonly #constraints = new Map<Constraint, number>();
  readonly #counters = new Map<Counters, Map<string, LastUse>>();
  /** By state, the first position from which the branch has failed. */
  readonly #failures = new Table();
  /** Short names for texts. A name is never used again, so forgetting one loses only matches. */
  readonly #names = new Table();
  /** By the position of the current request, and the device. */
  readonly #classes = new Table();
  #count = 0;

  private constructor(picks: Picks) {
    this.#picks = picks;
  }

  /** All candidates must have been found. */
  static *of(
    requests: readonly Request[],
    candidates: ReadonlyMap<Alternative, Candidates>,
    picks: Picks,
  ): Sliced<DeadEnds> {
    const ends = new DeadEnds(picks);
    for (const [index, request] of requests.entries())
      for (const alternative of request) {
        const number = ends.#count++;
        for (const constraint of alternative.constraints) ends.#constraints.set(constraint, index);
        for (const [position, pick] of candidates.get(alternative)!.found.entries()) {
          yield 10 + 15 * (pick.counters?.amounts.length ?? 0);
          if (!ends.#roles.has(pick.device)) ends.#roles.set(pick.device, []);
          ends.#roles.get(pick.device)!.push({ index, number, pick });
          if (pick.hasError) ends.#failing.add(pick.device);
          ends.#noteCounters(pick, index, position);
        }
      }
    return ends;
  }

  /** A branch that starts later has fewer candidates, so it fails too. */
  has(state: string, { from, needed }: Branch): boolean {
    const first = this.#failures.get(state);
    return first !== undefined && (needed === 0 || first <= from);
  }

  add(state: string, { from }: Branch): void {
    this.#failures.set(state, from);
  }

  /** Within a request, only the branches of one attempt are comparable: earlier picks decide which positions are free. */
  *stateOf({ index, alternative, attempt, from, needed }: Branch): Sliced<string> {
    const picks = this.#picks;
    const facts = new Set<string>();
    const devices: string[] = [];
    let steps = 100;
    for (const pick of picks.all) {
      const { counters, device, values } = pick;
      steps += 15 + 15 * (values.length + (counters?.amounts.length ?? 0));
      for (const [i, constraint] of pick.alternative.constraints.entries()) {
        const isOpen = needed > 0 && alternative.constraints.includes(constraint);
        if (isOpen || this.#constraints.get(constraint)! > index)
          facts.add(`${this.#nameOf(`${pick.alternative.claim} ${constraint.position} ${values[i]}`)}`);
      }
      for (const [key] of counters?.amounts ?? []) {
        const last = this.#counters.get(counters!.free)!.get(key)!;
        const isOpen = needed > 0 && (last.positions.get(alternative) ?? -1) >= from;
        if (isOpen || last.index > index) facts.add(`${last.id}=${picks.counterLeft(counters!.free, key)}`);
      }
      if (picks.of(device)[0] !== pick) continue;
      const roles = this.#roles.get(device)!;
      if (roles.at(-1)!.index <= index) continue;
      // Its counters already say that it cannot be taken. Only being taken hides the error of a selector, though.
      if (pick.shares === undefined && !picks.hasRoomFor(pick) && !this.#failing.has(device)) continue;
      const id = `${index} ${device.order}`;
      if (!this.#classes.has(id)) this.#classes.set(id, yield* this.#classOf(device, index));
      steps += 15 * picks.of(device).length * (1 + (pick.shares?.length ?? 0));
      devices.push(`${this.#classes.get(id)}:${this.#useOf(pick, alternative.claim)}`);
    }
    yield steps + 20 * (facts.size + devices.length);
    const place = needed > 0 ? `${attempt}+${needed}` : `${index}/${picks.countOf(alternative.claim)}`;
    return [place, ...[...facts].sort(), ...devices.sort()].join(' ');
  }

  #noteCounters({ alternative, counters }: Selection, index: number, position: number): void {
    if (counters === undefined) return;
    const uses = this.#counters.get(counters.free) ?? new Map<string, LastUse>();
    this.#counters.set(counters.free, uses);
    for (const [key] of counters.amounts) {
      if (uses.get(key)?.index !== index) uses.set(key, { id: this.#count++, index, positions: new Map() });
      uses.get(key)!.positions.set(alternative, position);
    }
  }

  /** What the picks of a device mean for the requests that follow one of `claim`. */
  #useOf(pick: Selection, claim: number): string {
    if (pick.shares !== undefined) return pick.shares.map((_, i) => this.#picks.capacityLeft(pick, i)).join();
    const holders = this.#picks.of(pick.device);
    return holders.map(({ alternative }) => Number(alternative.claim === claim) + (alternative.isAdmin ? 2 : 0)).join();
  }

  /** Equal for devices that the requests after `index` cannot tell apart. */
  *#classOf(device: Device, index: number): Sliced<number> {
    const views: string[] = [];
    yield 2 * this.#roles.get(device)!.length;
    for (const { number, pick } of this.#roles.get(device)!.filter((role) => role.index > index)) {
      const { alternative, counters, shares, values, isBlocked, hasError } = pick;
      const view = JSON.stringify([
        [number, isBlocked, hasError, values],
        // Whether such a request fails or is an error depends on the order of its devices.
        failsOnConstraint(alternative) && device.id,
        counters && [device.pool.id, counters.amounts.join()],
        shares?.map(({ amount, capacity, limit }) =>
          [capacity, amount, limit, this.#picks.storedUse(device, capacity)].join(),
        ),
      ]);
      yield 100 + 2 * view.length;
      views.push(`${this.#nameOf(view)}`);
    }
    return this.#nameOf(views.join());
  }

  #nameOf(text: string): number {
    if (!this.#names.has(text)) this.#names.set(text, this.#count++);
    return this.#names.get(text)!;
  }
}
