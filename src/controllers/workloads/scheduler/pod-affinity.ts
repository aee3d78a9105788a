/** Affinity and anti-affinity between pods, in both directions. */
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { type Filter, increase, type PodCounts, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import type { AffinityTerm, Node, Shape } from './summaries.ts';

const matches = (snapshot: Snapshot, term: AffinityTerm, { namespace, labels }: Shape): boolean =>
  (term.namespaces.includes(namespace) ||
    matchesLabelSelector(term.namespaceSelector, snapshot.namespaceLabels.get(namespace) ?? {})) &&
  matchesLabelSelector(term.selector, labels);

const matchingAll = (snapshot: Snapshot, terms: readonly AffinityTerm[]): PodCounts =>
  snapshot.count(terms.map(({ key }) => key).join(), ({ shape }) =>
    terms.every((term) => matches(snapshot, term, shape)),
  );

/** A term, and the pods that it concerns in each of its topology domains. */
interface Domains {
  term: AffinityTerm;
  pods: Map<string | undefined, number>;
}

function domainsOf(term: AffinityTerm, counts: PodCounts): Domains {
  const pods: Domains['pods'] = new Map();
  for (const [{ labels }, count] of counts)
    if (Object.hasOwn(labels, term.topologyKey)) increase(pods, labels[term.topologyKey], count);
  return { term, pods };
}

const podsNear = ({ term, pods }: Domains, node: Node): number => pods.get(node.labels[term.topologyKey]) ?? 0;

const ownDomains = (snapshot: Snapshot, terms: readonly AffinityTerm[]): Domains[] =>
  terms.map((term) => domainsOf(term, matchingAll(snapshot, [term])));

/** The terms of placed pods that select this one. */
const placedDomains = (snapshot: Snapshot, shape: Shape, test: (term: AffinityTerm) => boolean): Domains[] =>
  [...snapshot.placedTerms.values()]
    .filter(({ term }) => test(term) && matches(snapshot, term, shape))
    .map(({ term, counts }) => domainsOf(term, counts));

const forbids = ({ anti, weight }: AffinityTerm): boolean => anti && weight === 0;

export function podAffinityFilter(snapshot: Snapshot, shape: Shape): Filter {
  const required = shape.terms.filter(({ anti, weight }) => !anti && weight === 0);
  const wanted = required.map((term) => domainsOf(term, matchingAll(snapshot, required)));
  // The first of a group of pods that attract each other may go anywhere.
  const isFirst = wanted.every(({ term, pods }) => pods.size === 0 && matches(snapshot, term, shape));
  const avoided = ownDomains(snapshot, shape.terms.filter(forbids));
  const avoiding = placedDomains(snapshot, shape, forbids);
  return (node) => {
    const isNear = (domains: Domains): boolean => podsNear(domains, node) > 0;
    if (!wanted.every((one) => isNear(one) || (isFirst && Object.hasOwn(node.labels, one.term.topologyKey))))
      return unresolvable("node(s) didn't match pod affinity rules");
    if (avoided.some(isNear)) return resolvable("node(s) didn't match pod anti-affinity rules");
    if (avoiding.some(isNear)) return resolvable("node(s) didn't satisfy existing pods anti-affinity rules");
    return undefined;
  };
}

/** From 0 to 100. A placed pod's required affinity counts with weight 1. */
export function podAffinityScores(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): number[] {
  const preferred = shape.terms.filter(({ weight }) => weight > 0);
  const all = [...ownDomains(snapshot, preferred), ...placedDomains(snapshot, shape, (term) => !forbids(term))];
  const sums = nodes.map((node) =>
    all.reduce((sum, one) => sum + podsNear(one, node) * (one.term.weight || 1) * (one.term.anti ? -1 : 1), 0),
  );
  const [least, most] = [Math.min(...sums), Math.max(...sums)];
  return sums.map((sum) => (most > least ? Math.floor((100 * (sum - least)) / (most - least)) : 0));
}
