/** Affinity and anti-affinity between pods, in both directions. */
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { increase } from '../../../util/counts.ts';
import { spend } from '../../../util/work-meter.ts';
import { filterSliced, type Sliced } from '../../runtime/step-meter.ts';
import type { PodCounts } from './counts.ts';
import { type Clue, cluesOf } from './label-index.ts';
import { TRAITS } from './placed-pods.ts';
import { type Check, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import type { AffinityTerm, Node, Shape } from './summaries.ts';

function matches(snapshot: Snapshot, term: AffinityTerm, { namespace, labels }: Shape): boolean {
  spend(5 + term.namespaces.length);
  return (
    (term.namespaces.includes(namespace) ||
      matchesLabelSelector(term.namespaceSelector, snapshot.namespaceLabels.get(namespace) ?? {})) &&
    matchesLabelSelector(term.selector, labels)
  );
}

const cluesOfTerm = ({ selector, namespaces, namespaceSelector }: AffinityTerm): Clue[] =>
  namespaceSelector === undefined ? [[TRAITS.namespace, namespaces], ...cluesOf(selector)] : cluesOf(selector);

const matchingAll = (snapshot: Snapshot, terms: readonly AffinityTerm[]): Sliced<PodCounts> =>
  snapshot.placed.count(terms.map(({ key }) => key).join(), terms.flatMap(cluesOfTerm), ({ shape }) =>
    terms.every((term) => matches(snapshot, term, shape)),
  );

/** Weighted counts of pods, by topology key and its value. All terms with one key add up. */
type Domains = Map<string, Map<string | undefined, number>>;

function addPods(domains: Domains, key: string, counts: PodCounts, weight: number): void {
  spend(15 * counts.size);
  const pods = domains.get(key) ?? new Map();
  for (const [{ labels }, count] of counts) if (Object.hasOwn(labels, key)) increase(pods, labels[key], weight * count);
  if (pods.size > 0) domains.set(key, pods);
}

function podsNear(domains: Domains, { labels }: Node): number {
  spend(10 * domains.size);
  let sum = 0;
  for (const [key, pods] of domains) sum += pods.get(labels[key]) ?? 0;
  return sum;
}

const weightOf = ({ anti, weight }: AffinityTerm): number => (weight || 1) * (anti ? -1 : 1);

function* ownDomains(snapshot: Snapshot, terms: readonly AffinityTerm[]): Sliced<Domains> {
  const domains: Domains = new Map();
  for (const term of terms) addPods(domains, term.topologyKey, yield* matchingAll(snapshot, [term]), weightOf(term));
  return domains;
}

/** For the terms of placed pods that select this one. */
function* placedDomains(snapshot: Snapshot, shape: Shape, test: (term: AffinityTerm) => boolean): Sliced<Domains> {
  const domains: Domains = new Map();
  for (const { term, counts } of snapshot.placedTerms.candidatesFor(shape.labels)) {
    yield 0;
    if (test(term) && matches(snapshot, term, shape)) addPods(domains, term.topologyKey, counts, weightOf(term));
  }
  return domains;
}

const forbids = ({ anti, weight }: AffinityTerm): boolean => anti && weight === 0;

/** Undefined if every node passes. */
export function* podAffinityFilter(snapshot: Snapshot, shape: Shape): Sliced<Check | undefined> {
  const required = yield* filterSliced(shape.terms, ({ anti, weight }) => !anti && weight === 0);
  const keys = [...new Set(required.map(({ topologyKey }) => topologyKey))];
  const attracting: PodCounts = keys.length > 0 ? yield* matchingAll(snapshot, required) : new Map();
  const wanted: Domains = new Map();
  for (const key of keys) {
    yield 0;
    addPods(wanted, key, attracting, 1);
  }
  // The first of a group of pods that attract each other may go anywhere.
  const isFirst = wanted.size === 0 && required.every((term) => matches(snapshot, term, shape));
  const avoided = yield* ownDomains(snapshot, shape.terms.filter(forbids));
  const avoiding = yield* placedDomains(snapshot, shape, forbids);
  if (keys.length + avoided.size + avoiding.size === 0) return undefined;
  return (node) => {
    spend(10 * keys.length);
    const { labels } = node;
    if (!keys.every((key) => (isFirst ? Object.hasOwn(labels, key) : wanted.get(key)?.has(labels[key]))))
      return unresolvable("node(s) didn't match pod affinity rules");
    if (podsNear(avoided, node) < 0) return resolvable("node(s) didn't match pod anti-affinity rules");
    if (podsNear(avoiding, node) < 0) return resolvable("node(s) didn't satisfy existing pods anti-affinity rules");
    return undefined;
  };
}

/** From 0 to 100. A placed pod's required affinity counts with weight 1. */
export function* podAffinityScores(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): Sliced<number[]> {
  const preferred = shape.terms.filter(({ weight }) => weight > 0);
  const own = yield* ownDomains(snapshot, preferred);
  const placed = yield* placedDomains(snapshot, shape, (term) => !forbids(term));
  if (own.size + placed.size === 0) return nodes.map(() => 0);
  const sums: number[] = [];
  for (const node of nodes) {
    yield 0;
    sums.push(podsNear(own, node) + podsNear(placed, node));
  }
  const [least, most] = [Math.min(...sums), Math.max(...sums)];
  return sums.map((sum) => (most > least ? Math.floor((100 * (sum - least)) / (most - least)) : 0));
}
