/** Topology spread constraints, and the default spreading of replicas. */
import { at, int, mapOf, objects, size, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { selectsNode, untoleratedTaints } from '../placement.ts';
import type { PodCounts } from './counts.ts';
import { cluesOf } from './label-index.ts';
import { TRAITS } from './placed-pods.ts';
import { type Check, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import { type Node, REQUIRED, type Shape } from './summaries.ts';

const HOSTNAME = 'kubernetes.io/hostname';
const DEFAULTS = [
  { topologyKey: HOSTNAME, maxSkew: 3 },
  { topologyKey: 'topology.kubernetes.io/zone', maxSkew: 5 },
];
const MISMATCH = "node(s) didn't match pod topology spread constraints";
const SKEWED = resolvable(MISMATCH);
const UNLABELLED = unresolvable(`${MISMATCH} (missing required label)`);
/** The count of a domain without an eligible node. */
const ABSENT = -1;

const constraintsOf = ({ spec }: Shape, action: string): JsonObject[] =>
  objects(spec.topologySpreadConstraints).filter(({ whenUnsatisfiable }) => whenUnsatisfiable === action);

/** Each node's domain, as a number below that of the nodes. A node without the label has the complement of that of ''. */
type Topology = readonly number[];

function topologyOf({ table }: Snapshot, { topologyKey }: JsonObject): Sliced<Topology> {
  const [key, ids] = [text(topologyKey), new Map<string, number>()];
  return table.fixed(['domain', key], 10, ({ labels }) => {
    const value = text(labels[key]);
    if (!ids.has(value)) ids.set(value, ids.size);
    return Object.hasOwn(labels, key) ? ids.get(value)! : ~ids.get(value)!;
  });
}

const domainOf = (topology: Topology, index: number): number => Math.max(topology[index]!, ~topology[index]!);

/** For each node, 1 if it lacks the key of any constraint. */
function* lackingKeys(snapshot: Snapshot, constraints: readonly JsonObject[]): Sliced<Uint8Array> {
  const lacking = new Uint8Array(snapshot.nodes.size);
  for (const constraint of constraints) {
    const topology = yield* topologyOf(snapshot, constraint);
    yield lacking.length;
    for (let i = 0; i < lacking.length; i++) if (topology[i]! < 0) lacking[i] = 1;
  }
  return lacking;
}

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
  const { namespace } = shape;
  return yield* snapshot.placed.count(
    `spread ${namespace} ${JSON.stringify(selector)}`,
    [[TRAITS.namespace, [namespace]], ...cluesOf(selector)],
    (pod) => !pod.terminating && pod.shape.namespace === namespace && matchesLabelSelector(selector, pod.shape.labels),
  );
}

/** Whether each node passes a constraint's inclusion policies, and has the keys of all. */
type Eligibility = (constraint: JsonObject) => (index: number) => boolean;

function* eligibility(
  { table, features }: Snapshot,
  { spec }: Shape,
  constraints: readonly JsonObject[],
  lacking: Uint8Array,
): Sliced<Eligibility> {
  const required = at(spec, 'affinity', 'nodeAffinity', REQUIRED);
  const selected = yield* table.fixed(['selected', spec.nodeSelector, required], 10, ({ object }) =>
    selectsNode(spec, object),
  );
  const tolerated = constraints.some(({ nodeTaintsPolicy }) => nodeTaintsPolicy === 'Honor')
    ? yield* table.fixed(
        ['tolerated', spec.tolerations],
        20,
        ({ object }) => untoleratedTaints(spec, object, ['NoSchedule', 'NoExecute'], features).length === 0,
      )
    : [];
  return ({ nodeAffinityPolicy, nodeTaintsPolicy }) => {
    const [anySelector, anyTaints] = [nodeAffinityPolicy === 'Ignore', nodeTaintsPolicy !== 'Honor'];
    return (i) => lacking[i] === 0 && (anySelector || selected[i]!) && (anyTaints || tolerated[i]!);
  };
}

/** Matching pods in each domain, on the eligible nodes. */
function podsByDomain(topology: Topology, counts: PodCounts, isEligible: (index: number) => boolean): Int32Array {
  spend(2 * topology.length + 3 * counts.size);
  const domains = new Int32Array(topology.length).fill(ABSENT);
  for (let i = 0; i < topology.length; i++) if (isEligible(i)) domains[domainOf(topology, i)] = 0;
  counts.forEach((count, { index }) => {
    if (isEligible(index)) domains[domainOf(topology, index)]! += count;
  });
  return domains;
}

function podsByNode(nodes: number, counts: PodCounts): Int32Array {
  spend(2 * counts.size);
  const pods = new Int32Array(nodes);
  counts.forEach((count, { index }) => {
    pods[index] = count;
  });
  return pods;
}

/** Undefined if every node passes. */
export function* spreadFilter(snapshot: Snapshot, shape: Shape): Sliced<Check | undefined> {
  yield 5 * size(shape.spec.topologySpreadConstraints);
  const constraints = constraintsOf(shape, 'DoNotSchedule');
  if (constraints.length === 0) return undefined;
  const eligibleFor = yield* eligibility(snapshot, shape, constraints, yield* lackingKeys(snapshot, constraints));
  const limits: { topology: Topology; domains: Int32Array; most: number }[] = [];
  for (const constraint of constraints) {
    const topology = yield* topologyOf(snapshot, constraint);
    const domains = podsByDomain(topology, yield* matchingPods(snapshot, shape, constraint), eligibleFor(constraint));
    yield 2 * domains.length;
    const present = domains.filter((count) => count !== ABSENT);
    const least = present.length < (int(constraint.minDomains) || 1) ? 0 : present.reduce((a, b) => Math.min(a, b));
    const itself = Number(matchesLabelSelector(selectorOf(constraint, shape), shape.labels));
    limits.push({ topology, domains, most: least + int(constraint.maxSkew) - itself });
  }
  return ({ index }) => {
    spend(3 * limits.length);
    for (const { topology, domains, most } of limits) {
      if (topology[index]! < 0) return UNLABELLED;
      if (Math.max(0, domains[topology[index]!]!) > most) return SKEWED;
    }
    return undefined;
  };
}

function domainsAmong(topology: Topology, nodes: readonly Node[]): number {
  const seen = new Uint8Array(topology.length);
  let count = 0;
  for (const { index } of nodes) {
    const domain = domainOf(topology, index);
    count += 1 - seen[domain]!;
    seen[domain] = 1;
  }
  return count;
}

/** Adds one constraint's costs, by the index of the node. `pods` is by node for hostnames, and by domain otherwise. */
function addCosts(
  costs: Float64Array,
  scored: readonly Node[],
  constraint: JsonObject,
  topology: Topology,
  pods: Int32Array,
): void {
  const perNode = constraint.topologyKey === HOSTNAME;
  const weight = Math.log((perNode ? scored.length : domainsAmong(topology, scored)) + 2);
  const maxSkew = int(constraint.maxSkew);
  for (const { index } of scored) {
    const domain = topology[index]!;
    if (domain >= 0) costs[index]! += Math.max(0, pods[perNode ? index : domain]!) * weight + maxSkew - 1;
  }
}

function normalized(costs: Float64Array, nodes: readonly Node[], lacking: Uint8Array): number[] {
  let [least, most] = [Infinity, -Infinity];
  for (const { index } of nodes) {
    if (lacking[index] === 1) continue;
    least = Math.min(least, Math.round(costs[index]!));
    most = Math.max(most, Math.round(costs[index]!));
  }
  return nodes.map(({ index }) => {
    if (lacking[index] === 1) return 0;
    return most === 0 ? 100 : Math.floor((100 * (most + least - Math.round(costs[index]!))) / most);
  });
}

/** From 0 to 100. */
export function* spreadScores(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): Sliced<number[]> {
  const labelSelector = snapshot.siblings.get(shape);
  const own = constraintsOf(shape, 'ScheduleAnyway');
  const constraints: JsonObject[] = labelSelector ? DEFAULTS.map((one) => ({ ...one, labelSelector })) : own;
  if (constraints.length === 0) return nodes.map(() => 100);
  const lacking = yield* lackingKeys(snapshot, own);
  const eligibleFor = yield* eligibility(snapshot, shape, own, lacking);
  const scored = nodes.filter(({ index }) => lacking[index] === 0);
  const costs = new Float64Array(lacking.length);
  for (const constraint of constraints) {
    const topology = yield* topologyOf(snapshot, constraint);
    const counts = yield* matchingPods(snapshot, shape, constraint);
    yield 4 * scored.length;
    const pods =
      constraint.topologyKey === HOSTNAME
        ? podsByNode(topology.length, counts)
        : podsByDomain(topology, counts, eligibleFor(constraint));
    addCosts(costs, scored, constraint, topology, pods);
  }
  return normalized(costs, nodes, lacking);
}
