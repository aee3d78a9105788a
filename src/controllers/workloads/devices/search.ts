/**
 * Finds devices for a pod's requests on one node. The result is the first solution or error in kube-scheduler's order.
 * Unlike kube-scheduler, the search skips branches that provably have neither: see `bounds.ts` and `dead-ends.ts`.
 */
import { MAX_ALLOCATION_RESULTS } from '../../../machinery/api/claim-limits.ts';
import { increase } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { Bounds } from './bounds.ts';
import { Candidates, type Catalog, type Selection } from './candidates.ts';
import { DeadEnds } from './dead-ends.ts';
import { type Branch, failsOnConstraint, Picks, stepsToCheck } from './picks.ts';
import type { PoolPart } from './pools.ts';
import { AllocationError, type Alternative, type Request } from './requests.ts';

/** The candidates of one search, with their shares and counters: about 10 MB. */
const MAX_OBJECTS = 100_000;
/** Pruning needs all candidates, and keeps more about each. */
const MAX_OBJECTS_TO_PRUNE = MAX_OBJECTS / 4;
const STEPS_PER_CHOICE = 40;
const STEPS_PER_SKIP = 10;
/** An easier search is over before pruning would pay. */
const STEPS_BEFORE_PRUNING = 10_000;
const SOLVED = Symbol('solved');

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
  readonly #picks: Picks;
  #bounds: Bounds | undefined;
  #deadEnds: DeadEnds | undefined;
  /** What the last test of the bounds took. A branch is tested once it has taken as much, so that tests stay in proportion. */
  #testSteps: number;
  /** A request has failed that no other choice can help. */
  #isHopeless = false;
  #objects = 0;
  #attempts = 0;

  constructor(
    catalog: Catalog,
    requests: readonly Request[],
    parts: readonly PoolPart[],
    stepsBeforePruning: number = STEPS_BEFORE_PRUNING,
  ) {
    this.#testSteps = stepsBeforePruning;
    [this.#catalog, this.#requests, this.#parts, this.#picks] = [catalog, requests, parts, new Picks(catalog)];
  }

  /** Throws an {@link AllocationError}. */
  *run(limit: number): Sliced<Solution> {
    const stack: Choices[] = [this.#choose(0), this.#checkSizes()];
    while (stack.length > 0) {
      const { value } = stack.at(-1)!.next();
      if (value === SOLVED) return this.#picks.all;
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
      yield this.#count(STEPS_PER_SKIP);
      const pick = candidates.found[i]!;
      if (pick.hasError && !this.#picks.isTaken(pick)) throw this.#catalog.errorOf(alternative, pick.device);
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
      if (this.#picks.countOf(alternative.claim) + count <= MAX_ALLOCATION_RESULTS)
        yield this.#pick({ index, alternative, attempt: this.#attempts++, from: 0, needed: count });
    }
    if (!isPossible && !(yield* this.#canFailBefore(index))) this.#isHopeless = true;
  }

  /** Whether other choices for the earlier requests could meet an error. */
  *#canFailBefore(index: number): Sliced<boolean> {
    yield this.#count(index);
    for (const alternative of this.#requests.slice(0, index).flat()) {
      const candidates = this.#candidatesOf(alternative);
      yield this.#count(STEPS_PER_SKIP);
      yield* candidates.reach(Infinity);
      if (candidates.lastError >= 0 || failsOnConstraint(alternative)) return true;
    }
    return false;
  }

  /** Tries each way to take the devices that the branch needs. */
  *#pick(branch: Branch): Choices {
    const { index, alternative, attempt, from, needed } = branch;
    const [candidates, start] = [this.#candidatesOf(alternative), this.steps];
    const entered = this.#bounds?.mark ?? 0;
    // After a costly failure, the next choice is tested before it is tried.
    let [testedAt, isSuspect] = [start, false];
    for (let i = from; !this.#isHopeless && (yield* candidates.reach(i + needed)); i++) {
      const pick = candidates.found[i]!;
      if (this.#bounds?.rulesOut(pick)) {
        yield this.#count(STEPS_PER_SKIP);
        continue;
      }
      yield this.#count(STEPS_PER_CHOICE + stepsToCheck(pick, this.#picks));
      if (!this.#canTake(pick)) continue;
      this.#picks.take(pick);
      const mark = this.#bounds?.mark ?? 0;
      const next = { index, alternative, attempt, from: i + 1, needed: needed - 1 };
      const state = this.#deadEnds && (yield* this.#counted(this.#deadEnds.stateOf(next)));
      if (state === undefined || !this.#deadEnds!.has(state, next)) {
        if (!isSuspect || (yield* this.#isWithinBounds(next))) {
          const before = this.steps;
          yield needed > 1 ? this.#pick(next) : this.#choose(index + 1);
          isSuspect = this.steps - before >= this.#testSteps;
        } else if (needed > 1) yield* this.#throwErrors(alternative, i + 1);
        this.#deadEnds?.add(state ?? (yield* this.#counted(this.#deadEnds.stateOf(next))), next);
      }
      this.#bounds?.restore(mark);
      this.#picks.giveBack();
      if (this.steps - testedAt < Math.max(this.#testSteps, testedAt - start)) continue;
      if (!(yield* this.#isWithinBounds({ ...branch, from: i + 1 }))) break;
      testedAt = this.steps;
    }
    this.#bounds?.restore(entered);
    yield* this.#throwErrors(alternative, from);
  }

  #canTake(pick: Selection): boolean {
    const { alternative, device } = pick;
    if (pick.isBlocked || this.#picks.isTaken(pick)) return false;
    if (pick.hasError) throw this.#catalog.errorOf(alternative, device);
    if (!this.#picks.hasRoomFor(pick)) return false;
    const isMet = this.#picks.meetsConstraints(pick);
    if (isMet || alternative.count !== undefined) return isMet;
    const cause = `cannot add device ${device.id} because a claim constraint would not be satisfied`;
    throw new AllocationError(`, request ${shortName(alternative)}: ${cause}`, alternative.claim);
  }

  *#isWithinBounds(branch: Branch): Sliced<boolean> {
    if (this.#bounds === undefined) yield* this.#startPruning();
    if (this.#bounds === undefined) return true;
    const before = this.steps;
    const isWithin = yield* this.#counted(this.#bounds.allow(branch));
    this.#testSteps = this.steps - before;
    return isWithin;
  }

  *#startPruning(): Sliced<void> {
    this.#testSteps = Infinity;
    for (const alternative of this.#requests.flat()) {
      const candidates = this.#candidatesOf(alternative);
      yield 20;
      while (yield* candidates.reach(candidates.found.length + 1)) if (this.#objects > MAX_OBJECTS_TO_PRUNE) return;
      // The bounds assume that taking a device never makes room for another.
      if (candidates.found.some(({ counters }) => counters?.amounts.some(([, amount]) => amount < 0n))) return;
    }
    this.#bounds = new Bounds(this.#requests, this.#candidates, this.#picks);
    this.#deadEnds = yield* this.#counted(DeadEnds.of(this.#requests, this.#candidates, this.#picks));
  }

  #count(steps: number): number {
    this.steps += steps;
    return steps;
  }

  *#counted<T>(work: Sliced<T>): Sliced<T> {
    for (let next = work.next(); ; next = work.next()) {
      if (next.done) return next.value;
      yield this.#count(next.value);
    }
  }
}
