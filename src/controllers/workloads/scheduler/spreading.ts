/** Topology spread constraints, and the default spreading of replicas. */
import { int, mapOf, objects, size, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { selectsNode, untoleratedTaints } from '../placement.ts';
import { type Filter, type PodCounts, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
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
  const own = texts(matchLabelKeys)
    .filter((key) => Object.hasOwn(labels, key))
    .map((key) => ({ key, operator: 'In', values: [labels[key]!] }));
  return { ...labelSelector, matchExpressions: [...objects(labelSelector.matchExpressions), ...own] };
}

/** An empty selector counts no pods. */
function matchingPods(snapshot: Snapshot, shape: Shape, constraint: JsonObject): PodCounts {
  const selector = mapOf(selectorOf(constraint, shape));
  if (size(selector.matchLabels) + size(selector.matchExpressions) === 0) return new Map();
  return snapshot.count(
    `spread ${shape.namespace} ${JSON.stringify(selector)}`,
    (pod) =>
      !pod.terminating && pod.shape.namespace === shape.namespace && matchesLabelSelector(selector, pod.shape.labels),
  );
}

/** Matching pods in each domain, on the nodes that have the keys of `needed` and that the inclusion policies admit. */
function podsByDomain(
  snapshot: Snapshot,
  shape: Shape,
  constraint: JsonObject,
  needed: readonly JsonObject[],
): Map<string, number> {
  const counts = matchingPods(snapshot, shape, constraint);
  const domains = new Map<string, number>();
  for (const node of snapshot.nodes.values()) {
    if (!hasKeys(node, needed)) continue;
    if (constraint.nodeAffinityPolicy !== 'Ignore' && !selectsNode(shape.spec, node.object)) continue;
    const honorsTaints = constraint.nodeTaintsPolicy === 'Honor';
    if (
      honorsTaints &&
      untoleratedTaints(shape.spec, node.object, ['NoSchedule', 'NoExecute'], snapshot.features).length > 0
    )
      continue;
    const domain = domainOf(node, constraint);
    domains.set(domain, (domains.get(domain) ?? 0) + (counts.get(node) ?? 0));
  }
  return domains;
}

export function spreadFilter(snapshot: Snapshot, shape: Shape): Filter {
  const constraints = constraintsOf(shape, 'DoNotSchedule');
  const limits = constraints.map((constraint) => {
    const domains = podsByDomain(snapshot, shape, constraint, constraints);
    const least = domains.size < (int(constraint.minDomains) || 1) ? 0 : Math.min(...domains.values());
    const itself = Number(matchesLabelSelector(selectorOf(constraint, shape), shape.labels));
    return { constraint, domains, most: least + int(constraint.maxSkew) - itself };
  });
  return (node) => {
    for (const { constraint, domains, most } of limits) {
      if (!hasKeys(node, [constraint])) return unresolvable(`${MISMATCH} (missing required label)`);
      if ((domains.get(domainOf(node, constraint)) ?? 0) > most) return resolvable(MISMATCH);
    }
    return undefined;
  };
}

/** From 0 to 100. */
export function spreadScores(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): number[] {
  const labelSelector = snapshot.siblings.get(shape);
  const own = constraintsOf(shape, 'ScheduleAnyway');
  const constraints = labelSelector ? DEFAULTS.map((one) => ({ ...one, labelSelector })) : own;
  const scored = nodes.filter((node) => hasKeys(node, own));
  const costs = constraints.map((constraint: JsonObject) => {
    const perNode = constraint.topologyKey === HOSTNAME;
    const onNodes = matchingPods(snapshot, shape, constraint);
    const inDomains = perNode ? undefined : podsByDomain(snapshot, shape, constraint, own);
    const domains = perNode ? scored.length : new Set(scored.map((node) => domainOf(node, constraint))).size;
    return (node: Node): number => {
      if (!Object.hasOwn(node.labels, text(constraint.topologyKey))) return 0;
      const count = (inDomains ? inDomains.get(domainOf(node, constraint)) : onNodes.get(node)) ?? 0;
      return count * Math.log(domains + 2) + int(constraint.maxSkew) - 1;
    };
  });
  const sums = new Map(scored.map((node) => [node, Math.round(costs.reduce((sum, cost) => sum + cost(node), 0))]));
  const [least, most] = [Math.min(...sums.values()), Math.max(...sums.values())];
  return nodes.map((node) => {
    const sum = sums.get(node);
    if (sum === undefined) return 0;
    return most === 0 ? 100 : Math.floor((100 * (most + least - sum)) / most);
  });
}
