/**
 * Finds devices for a pod's requests on one node. The result is the first solution in kube-scheduler's order. The search
 * also skips branches that have too few devices left, which kube-scheduler would try.
 */
import { MAX_ALLOCATION_RESULTS } from '../../../machinery/api/claim-limits.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { increase } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { attributeOf, Candidates, type Catalog } from './candidates.ts';
import type { Counters, PoolPart } from './pools.ts';
import { AllocationError, type Alternative, type Constraint, type Request } from './requests.ts';
import { addAmount } from './usage.ts';

/** The candidates of one search, with their shares and counters: about 10 MB. */
const MAX_OBJECTS = 100_000;
const STEPS_PER_CHOICE = 40;
const SOLVED = Symbol('solved');

export type Selection = Candidates['found'][number] & { alternative: Alternative };

/** `invalid`: there is none, and an invalid pool may be the cause. `exceeded`: it took too many steps or candidates. */
export type Solution = readonly Selection[] | 'none' | 'invalid' | 'exceeded';

/** Yields steps, or the choices that follow from one of its own. It is resumed if those fail. */
type Choices = Generator<number | typeof SOLVED | Choices, void, void>;

const shortName = ({ name }: Alternative): string => name.slice(name.indexOf('/') + 1);

export class Search {
  /** The steps of its choices so far. Evaluating selectors is not included, because it cannot explode. */
  steps = 0;
  readonly #requests: readonly Request[];
  readonly #parts: readonly PoolPart[];
  readonly #candidates = new Map<Alternative, Candidates>();
  readonly #catalog: Catalog;
  readonly #picks: Selection[] = [];
  readonly #picksByDevice = new Map<string, Selection[]>();
  readonly #resultCounts = new Map<number, number>();
  readonly #values = new Map<Constraint, string[]>();
  /** What the picks take of each pool's free counters. */
  readonly #spent = new Map<Counters, Counters>();
  /** A request has failed that no other choice can help. */
  #isHopeless = false;
  #objects = 0;

  constructor(catalog: Catalog, requests: readonly Request[], parts: readonly PoolPart[]) {
    [this.#catalog, this.#requests, this.#parts] = [catalog, requests, parts];
  }

  /** Throws an {@link AllocationError}. */
  *run(limit: number): Sliced<Solution> {
    const stack: Choices[] = [this.#choose(0), this.#checkSizes()];
    while (stack.length > 0) {
      const { value } = stack.at(-1)!.next();
      if (value === SOLVED) return this.#picks;
      if (value === undefined) stack.pop();
      else if (typeof value !== 'number') stack.push(value);
      else if (this.steps > limit || this.#objects > MAX_OBJECTS) return 'exceeded';
      else yield value;
    }
    return this.#parts.some(({ state }) => state === 'invalid') ? 'invalid' : 'none';
  }

  #candidatesOf(alternative: Alternative): Candidates {
    if (!this.#candidates.has(alternative))
      this.#candidates.set(
        alternative,
        new Candidates(this.#catalog, alternative, this.#parts, (objects) => {
          this.#objects += objects;
        }),
      );
    return this.#candidates.get(alternative)!;
  }

  *#checkSizes(): Sliced<void> {
    const counted = new Map<number, number>();
    for (const request of this.#requests) {
      yield 20 * request.length;
      let fewest = Infinity;
      for (const one of request) fewest = Math.min(fewest, one.count ?? (yield* this.#countAll(one)));
      const { claim, request: name } = request[0]!;
      const before = counted.get(claim) ?? 0;
      if (before + fewest > MAX_ALLOCATION_RESULTS) {
        const cause = `adding ${fewest} devices exceeds the claim limit of ${MAX_ALLOCATION_RESULTS}, with ${before} already accounted for`;
        throw new AllocationError(`, request ${name}: ${cause}`, claim);
      }
      increase(counted, claim, fewest);
    }
  }

  *#countAll(alternative: Alternative): Sliced<number> {
    const part = this.#parts.find(({ state }) => state !== 'usable');
    if (part !== undefined) {
      const state = part.state === 'invalid' ? 'invalid' : 'being updated';
      const cause = `asks for all devices, but resource pool ${part.pool.id} is currently ${state}`;
      throw new AllocationError(`, request ${shortName(alternative)}: ${cause}`, alternative.claim);
    }
    yield* this.#throwErrors(alternative, 0);
    return this.#candidatesOf(alternative).found.length;
  }

  /** For the devices that a shortcut has skipped. */
  *#throwErrors(alternative: Alternative, from: number): Sliced<void> {
    const candidates = this.#candidatesOf(alternative);
    yield* candidates.reach(Infinity);
    for (let i = from; i <= candidates.lastError; i++) {
      yield 0;
      const pick = { ...candidates.found[i]!, alternative };
      if (pick.hasError && !this.#isTaken(pick, this.#picksByDevice.get(pick.device.id) ?? []))
        throw this.#catalog.errorOf(alternative, pick.device);
    }
  }

  /** Tries each alternative of a request. */
  *#choose(index: number): Choices {
    const request = this.#requests[index];
    if (request === undefined) return yield SOLVED;
    let isPossible = false;
    for (const alternative of request) {
      yield this.#count(STEPS_PER_CHOICE);
      const candidates = this.#candidatesOf(alternative);
      const count = alternative.count ?? candidates.found.length;
      if (count === 0 || count > MAX_ALLOCATION_RESULTS) continue;
      // Whether an error is reached depends on the earlier choices.
      isPossible ||= (yield* candidates.reach(count)) || candidates.lastError >= 0;
      if ((this.#resultCounts.get(alternative.claim) ?? 0) + count <= MAX_ALLOCATION_RESULTS)
        yield this.#pick(index, alternative, 0, count);
    }
    this.#isHopeless ||= !isPossible;
  }

  /** Tries each way to take the `needed` devices from the candidates at `from` and later. */
  *#pick(index: number, alternative: Alternative, from: number, needed: number): Choices {
    const candidates = this.#candidatesOf(alternative);
    for (let i = from; !this.#isHopeless && (yield* candidates.reach(i + needed)); i++) {
      const pick = { ...candidates.found[i]!, alternative };
      const others = this.#picksByDevice.get(pick.device.id) ?? [];
      const checks = alternative.constraints.length + (pick.counters?.amounts.length ?? 0);
      yield this.#count(STEPS_PER_CHOICE + 30 * (checks + others.length * (1 + (pick.shares?.length ?? 0))));
      if (!this.#canTake(pick, others)) continue;
      this.#take(pick, others);
      yield needed > 1 ? this.#pick(index, alternative, i + 1, needed - 1) : this.#choose(index + 1);
      this.#giveBack(pick, others);
    }
    yield* this.#throwErrors(alternative, from);
  }

  #count(steps: number): number {
    this.steps += steps;
    return steps;
  }

  /** `others` are the picks of the same device. */
  #isTaken({ alternative, shares }: Selection, others: readonly Selection[]): boolean {
    const excludes = ({ alternative: other }: Selection): boolean =>
      other.claim === alternative.claim ||
      (!alternative.isAdmin && (!other.isAdmin || isEnabled(this.#catalog.features, 'AdminAccessExcludesLaterClaims')));
    return shares === undefined && others.some(excludes);
  }

  #canTake(pick: Selection, others: readonly Selection[]): boolean {
    const { alternative, counters, hasError, isBlocked } = pick;
    if (isBlocked || this.#isTaken(pick, others)) return false;
    if (hasError) throw this.#catalog.errorOf(alternative, pick.device);
    if (others.length > 0 && !this.#hasCapacity(pick, others)) return false;
    const spent = counters && this.#spent.get(counters.free);
    const fits = ([key, amount]: [string, bigint]): boolean =>
      amount + (spent?.get(key) ?? 0n) <= (counters!.free.get(key) ?? -1n);
    return (!consumesCounters(pick, others) || counters!.amounts.every(fits)) && this.#meetsConstraints(pick);
  }

  #hasCapacity({ device, shares = [] }: Selection, others: readonly Selection[]): boolean {
    const consumed = this.#catalog.usage.devices.get(device.id)?.consumed;
    return shares.every(
      ({ capacity, amount, limit }, i) =>
        others.reduce((sum, other) => sum + other.shares![i]!.amount, amount + (consumed?.get(capacity) ?? 0n)) <=
        limit,
    );
  }

  #meetsConstraints({ alternative, device }: Selection): boolean {
    const isMet = alternative.constraints.every((constraint) => {
      const [value, values] = [attributeOf(device, constraint.attribute), this.#values.get(constraint) ?? []];
      return value !== undefined && (constraint.isDistinct ? !values.includes(value) : value === (values[0] ?? value));
    });
    if (isMet || alternative.count !== undefined) return isMet;
    const cause = `cannot add device ${device.id} because a claim constraint would not be satisfied`;
    throw new AllocationError(`, request ${shortName(alternative)}: ${cause}`, alternative.claim);
  }

  #take(pick: Selection, others: Selection[]): void {
    this.#spendCounters(pick, others, 1n);
    for (const constraint of pick.alternative.constraints) {
      if (!this.#values.has(constraint)) this.#values.set(constraint, []);
      this.#values.get(constraint)!.push(attributeOf(pick.device, constraint.attribute)!);
    }
    increase(this.#resultCounts, pick.alternative.claim, 1);
    this.#picksByDevice.set(pick.device.id, others);
    others.push(pick);
    this.#picks.push(pick);
  }

  #giveBack(pick: Selection, others: Selection[]): void {
    this.#picks.pop();
    others.pop();
    increase(this.#resultCounts, pick.alternative.claim, -1);
    for (const constraint of pick.alternative.constraints) this.#values.get(constraint)!.pop();
    this.#spendCounters(pick, others, -1n);
  }

  #spendCounters(pick: Selection, others: readonly Selection[], sign: bigint): void {
    if (!consumesCounters(pick, others)) return;
    const { amounts, free } = pick.counters!;
    if (!this.#spent.has(free)) this.#spent.set(free, new Map());
    for (const [key, amount] of amounts) addAmount(this.#spent.get(free)!, key, sign * amount);
  }
}

/** Only the first share of a device does. */
const consumesCounters = ({ counters, shares }: Selection, others: readonly Selection[]): boolean =>
  counters !== undefined && (shares === undefined || others.length === 0);
