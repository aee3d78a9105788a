/** Conditions that every solution meets, and that take polynomial time to test. A branch that breaks one has no solution. */
import { MAX_ALLOCATION_RESULTS } from '../../../machinery/api/claim-limits.ts';
import { increase } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Candidates, Selection } from './candidates.ts';
import { canMatch } from './matching.ts';
import { type Branch, failsOnConstraint, type Picks, stepsToCheck } from './picks.ts';
import type { Alternative, Constraint, Request } from './requests.ts';
import { Supplies } from './supplies.ts';

/** Bounds the recursion of a matching. */
const MAX_REQUESTS_AHEAD = 128;
/** Each round drops candidates that are too dear, which can make others so. */
const MAX_ROUNDS = 4;

/** An alternative, with the candidates that it could still take. */
interface Option {
  alternative: Alternative;
  count: number;
  usable: readonly Selection[];
}

/** The options of one request that have enough candidates. */
type Need = readonly Option[];

const hasEnough = ({ count, usable }: Option): boolean => usable.length >= count;
const fewestOf = (need: Need): number => Math.min(...need.map(({ count }) => count));
const usableOf = (need: Need): readonly Selection[] =>
  need.length === 1 ? need[0]!.usable : ([] as Selection[]).concat(...need.map(({ usable }) => usable));
const isUnder = (need: Need, constraint: Constraint): boolean =>
  need.every(({ alternative }) => alternative.constraints.includes(constraint));
const constraintsOf = (needs: readonly Need[]): Set<Constraint> =>
  new Set(needs.flatMap((need) => need.flatMap(({ alternative }) => alternative.constraints)));
const valueFor = ({ alternative, values }: Selection, constraint: Constraint): string | undefined =>
  values[alternative.constraints.indexOf(constraint)];

export class Bounds {
  readonly #requests: readonly Request[];
  readonly #candidates: ReadonlyMap<Alternative, Candidates>;
  readonly #picks: Picks;
  readonly #supplies: Supplies;
  /** The candidates that no solution of the tested branches has, in the order in which they were found. */
  readonly #trail: Selection[] = [];
  readonly #ruledOut = new Set<Selection>();

  /** All candidates must have been found. */
  constructor(requests: readonly Request[], candidates: ReadonlyMap<Alternative, Candidates>, picks: Picks) {
    [this.#requests, this.#candidates, this.#picks] = [requests, candidates, picks];
    this.#supplies = new Supplies(picks);
  }

  /** For {@link restore}. */
  get mark(): number {
    return this.#trail.length;
  }

  /** Forgets what the tests since `mark` have ruled out. Call it on leaving their branch. */
  restore(mark: number): void {
    while (this.#trail.length > mark) this.#ruledOut.delete(this.#trail.pop()!);
  }

  rulesOut(candidate: Selection): boolean {
    return this.#ruledOut.has(candidate);
  }

  /**
   * False only if the branch has no solution, and reaches no error other than those of its alternative's selectors.
   * Otherwise it may rule out candidates within the branch.
   */
  *allow({ index, alternative, from, needed }: Branch): Sliced<boolean> {
    if (needed > 0 && failsOnConstraint(alternative)) return true;
    let needs: Need[] = needed > 0 ? [yield* this.#optionsOf(alternative, from, needed)] : [];
    for (const request of this.#requests.slice(index + 1, index + 1 + MAX_REQUESTS_AHEAD)) {
      // To get that far is an outcome too, whatever follows.
      if (request.some((one) => this.#canFail(one))) break;
      if (needs.at(-1)?.length === 0) return false;
      const need: Option[] = [];
      for (const one of request) need.push(...(yield* this.#optionsOf(one, 0, one.count)));
      needs.push(need);
    }
    for (const [i, need] of needs.entries()) if (need.length > 1) needs[i] = yield* this.#possibleAlone(need);
    for (const constraint of constraintsOf(needs))
      if (!constraint.isDistinct && this.#picks.valuesOf(constraint).length === 0)
        needs = yield* this.#narrow(needs, constraint);
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const tooDear = new Set<Selection>();
      if (!(yield* this.#suffice(needs, tooDear)) || !this.#fitClaims(needs)) return false;
      if (tooDear.size === 0) break;
      for (const one of tooDear) this.#ruleOut(one);
      const cheap = (option: Option): Option => ({
        ...option,
        usable: option.usable.filter((one) => !tooDear.has(one)),
      });
      needs = needs.map((need) => need.map(cheap).filter(hasEnough));
    }
    return true;
  }

  #canFail(alternative: Alternative): boolean {
    return failsOnConstraint(alternative) || this.#candidates.get(alternative)!.lastError >= 0;
  }

  /** The search must still visit the candidates of an alternative with errors, to meet those in order. */
  #ruleOut(candidate: Selection): void {
    const { alternative } = candidate;
    if (this.#canFail(alternative)) return;
    this.#ruledOut.add(candidate);
    this.#trail.push(candidate);
  }

  *#possibleAlone(need: Need): Sliced<Need> {
    const possible: Option[] = [];
    for (const option of need) if (yield* this.#suffice([[option]])) possible.push(option);
    return possible;
  }

  /** None if the alternative has too few candidates left. */
  *#optionsOf(alternative: Alternative, from: number, wanted: number | undefined): Sliced<Option[]> {
    const [{ found }, picks] = [this.#candidates.get(alternative)!, this.#picks];
    const usable: Selection[] = [];
    let steps = 50;
    for (const one of found.slice(from)) {
      steps += 3;
      if (one.isBlocked || one.hasError || this.#ruledOut.has(one)) continue;
      steps += stepsToCheck(one, picks);
      if (!picks.isTaken(one) && picks.meetsConstraints(one) && picks.hasRoomFor(one)) usable.push(one);
      else this.#ruleOut(one);
    }
    yield steps;
    const option = { alternative, count: wanted ?? Math.max(1, found.length), usable };
    return hasEnough(option) ? [option] : [];
  }

  /** Drops the candidates whose value of a `matchAttribute` has too few devices for the requests that must share it. */
  *#narrow(needs: readonly Need[], constraint: Constraint): Sliced<Need[]> {
    const groups = new Map<Option, Map<string | undefined, Selection[]>>();
    yield 20 * needs.length;
    for (const option of needs.flat().filter((one) => isUnder([one], constraint))) {
      yield 50 + 15 * option.usable.length;
      groups.set(
        option,
        Map.groupBy(option.usable, (one) => valueFor(one, constraint)),
      );
    }
    const bound = needs.filter((need) => isUnder(need, constraint));
    const verdicts = new Map<string | undefined, boolean>();
    const narrowed = new Map<Option, Option>();
    for (const [option, byValue] of groups) {
      const usable: Selection[] = [];
      for (const [value, members] of byValue) {
        if (members.length < option.count) continue;
        if (!verdicts.has(value)) {
          yield 20 * groups.size;
          const withValue = (one: Option): Option => ({ ...one, usable: groups.get(one)!.get(value) ?? [] });
          verdicts.set(value, yield* this.#suffice(bound.map((need) => need.map(withValue).filter(hasEnough))));
        }
        if (verdicts.get(value)) for (const one of members) usable.push(one);
      }
      narrowed.set(option, { ...option, usable });
    }
    return needs.map((need) => need.map((option) => narrowed.get(option) ?? option).filter(hasEnough));
  }

  /** A request with several options counts as the smallest of them, with the candidates of all. */
  *#suffice(needs: readonly Need[], tooDear?: Set<Selection>): Sliced<boolean> {
    if (needs.some((need) => need.length === 0)) return false;
    const wants = needs.map((need) => ({ need, count: fewestOf(need), usable: usableOf(need) }));
    yield wants.reduce((steps, { usable }) => steps + 50 + 3 * usable.length, 50);
    for (const constraint of constraintsOf(needs)) {
      if (!constraint.isDistinct) continue;
      const applicants = wants
        .filter(({ need }) => isUnder(need, constraint))
        .map(({ count, usable }) => ({ count, keys: usable.map((one) => valueFor(one, constraint)) }));
      yield applicants.reduce((steps, { keys }) => steps + 3 * keys.length, 10 * wants.length);
      if (!(yield* canMatch(applicants, () => 1))) return false;
    }
    // Admin access can overlap with other claims.
    const ordinary = wants.filter(({ need }) => !need[0]!.alternative.isAdmin);
    // A shared device has a place for each request, and so a key for each.
    const applicants = ordinary.map(({ count, usable }) => ({
      count,
      keys: usable.map((one) => (one.shares === undefined ? one.device : one)),
    }));
    if (applicants.length > 1 && !(yield* canMatch(applicants, () => 1))) return false;
    return yield* this.#supplies.suffice(ordinary, tooDear);
  }

  #fitClaims(needs: readonly Need[]): boolean {
    const counts = new Map<number, number>();
    for (const need of needs) increase(counts, need[0]!.alternative.claim, fewestOf(need));
    return counts.entries().every(([claim, count]) => this.#picks.countOf(claim) + count <= MAX_ALLOCATION_RESULTS);
  }
}
