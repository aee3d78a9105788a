/** Topology spread constraints, and the default spreading of replicas. */
import { int, mapOf, objects, size, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';
import { filterSliced, type Sliced } from '../../runtime/step-meter.ts';
import { selectsNode, untoleratedTaints } from '../placement.ts';
import { type Check, type PodCounts, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import type { Node, Shape } from './summaries.ts';

const HOSTNAME = 'kubernetes.io/hostname';
const DEFAULTS = [
  { topologyKey: HOSTNAME, maxSkew: 3 },
  { topologyKey: 'topology.kubernetes.io/zone', maxSkew: 5 },
];
const MISMATCH = "node(s) didn't match pod topology spread constraints";

const constraintsOf = ({ spec }: Shape, action: string): JsonObject[] =>
  objects(spec.topologySpreadConstraints).filter(({ whenUnsatisfiable }) => whenUnsatisfiable === action);

const hasKeys = (node: Node, constraints: readonly JsonObject[]): boolean =>
  constraints.every(({ topologyKey }) => Object.hasOwn(node.labels, text(topologyKey)));

const domainOf = (node: Node, { topologyKey }: JsonObject): string => text(node.labels[text(topologyKey)]);

function selectorOf({ labelSelector, matchLabelKeys }: JsonObject, { labels }: Shape): JsonValue | undefined {
  if (!isObject(labelSelector)) return undefined;
  spend(10 * size(matchLabelKeys));
  const own = texts(matchLabelKeys)
    .filter((key) => Object.hasOwn(labels, key))
    .map((key) => ({ key, operator: 'In', values: [labels[key]!] }));
  return { ...labelSelector, matchExpressions: [...objects(labelSelector.matchExpressions), ...own] };
}

/** An empty selector counts no pods. */
function* matchingPods(snapshot: Snapshot, shape: Shape, constraint: JsonObject): Sliced<PodCounts> {
  const selector = mapOf(selectorOf(constraint, shape));
  if (size(selector.matchLabels) + size(selector.matchExpressions) === 0) return new Map();
  return yield* snapshot.count(
    `spread ${shape.namespace} ${JSON.stringify(selector)}`,
    (pod) =>
      !pod.terminating && pod.shape.namespace === shape.namespace && matchesLabelSelector(selector, pod.shape.labels),
  );
}

/** A node that has the keys of all constraints, and what the inclusion policies ask about it. */
interface Eligible {
  node: Node;
  isSelected: boolean;
  isTolerated: boolean;
}

function* eligibleNodes(
  { nodes, features }: Snapshot,
  { spec }: Shape,
  needed: readonly JsonObject[],
): Sliced<Eligible[]> {
  const honorsTaints = needed.some(({ nodeTaintsPolicy }) => nodeTaintsPolicy === 'Honor');
  const eligible: Eligible[] = [];
  for (const node of nodes.values()) {
    yield 10 + 5 * needed.length;
    if (!hasKeys(node, needed)) continue;
    const isTolerated =
      !honorsTaints || untoleratedTaints(spec, node.object, ['NoSchedule', 'NoExecute'], features).length === 0;
    eligible.push({ node, isSelected: selectsNode(spec, node.object), isTolerated });
  }
  return eligible;
}

/** Matching pods in each domain, on the nodes that the inclusion policies admit. */
function* podsByDomain(
  constraint: JsonObject,
  counts: PodCounts,
  eligible: readonly Eligible[],
): Sliced<Map<string, number>> {
  yield 15 * eligible.length;
  const domains = new Map<string, number>();
  for (const { node, isSelected, isTolerated } of eligible) {
    if (constraint.nodeAffinityPolicy !== 'Ignore' && !isSelected) continue;
    if (constraint.nodeTaintsPolicy === 'Honor' && !isTolerated) continue;
    const domain = domainOf(node, constraint);
    domains.set(domain, (domains.get(domain) ?? 0) + (counts.get(node) ?? 0));
  }
  return domains;
}

export function* spreadFilter(snapshot: Snapshot, shape: Shape): Sliced<Check> {
  yield 5 * size(shape.spec.topologySpreadConstraints);
  const constraints = constraintsOf(shape, 'DoNotSchedule');
  const eligible = constraints.length > 0 ? yield* eligibleNodes(snapshot, shape, constraints) : [];
  const limits: { constraint: JsonObject; domains: Map<string, number>; most: number }[] = [];
  for (const constraint of constraints) {
    const domains = yield* podsByDomain(constraint, yield* matchingPods(snapshot, shape, constraint), eligible);
    const least = domains.size < (int(constraint.minDomains) || 1) ? 0 : Math.min(...domains.values());
    const itself = Number(matchesLabelSelector(selectorOf(constraint, shape), shape.labels));
    limits.push({ constraint, domains, most: least + int(constraint.maxSkew) - itself });
  }
  return (node) => {
    spend(20 * limits.length);
    for (const { constraint, domains, most } of limits) {
      if (!hasKeys(node, [constraint])) return unresolvable(`${MISMATCH} (missing required label)`);
      if ((domains.get(domainOf(node, constraint)) ?? 0) > most) return resolvable(MISMATCH);
    }
    return undefined;
  };
}

/** From 0 to 100. */
export function* spreadScores(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): Sliced<number[]> {
  const labelSelector = snapshot.siblings.get(shape);
  const own = constraintsOf(shape, 'ScheduleAnyway');
  const constraints: JsonObject[] = labelSelector ? DEFAULTS.map((one) => ({ ...one, labelSelector })) : own;
  const scored = yield* filterSliced(nodes, (node) => hasKeys(node, own), 5 * own.length);
  const eligible = constraints.length > 0 ? yield* eligibleNodes(snapshot, shape, own) : [];
  const costs = scored.map(() => 0);
  for (const constraint of constraints) {
    const perNode = constraint.topologyKey === HOSTNAME;
    const onNodes = yield* matchingPods(snapshot, shape, constraint);
    const inDomains = perNode ? undefined : yield* podsByDomain(constraint, onNodes, eligible);
    yield 25 * scored.length;
    const domains = perNode ? scored.length : new Set(scored.map((node) => domainOf(node, constraint))).size;
    for (const [i, node] of scored.entries()) {
      if (!Object.hasOwn(node.labels, text(constraint.topologyKey))) continue;
      const count = (inDomains ? inDomains.get(domainOf(node, constraint)) : onNodes.get(node)) ?? 0;
      costs[i]! += count * Math.log(domains + 2) + int(constraint.maxSkew) - 1;
    }
  }
  const sums = new Map(scored.map((node, i) => [node, Math.round(costs[i]!)]));
  const [least, most] = [Math.min(...sums.values()), Math.max(...sums.values())];
  return nodes.map((node) => {
    const sum = sums.get(node);
    if (sum === undefined) return 0;
    return most === 0 ? 100 : Math.floor((100 * (most + least - sum)) / most);
  });
}
