/** Chooses among the nodes that fit, with the weights of kube-scheduler's default profile. */
import { at, int, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { matchesNodeTerm, untoleratedTaints } from '../placement.ts';
import { podAffinityScores } from './pod-affinity.ts';
import type { Snapshot } from './snapshot.ts';
import { spreadScores } from './spreading.ts';
import { type Amounts, type Node, type PendingPod, PREFERRED, type Shape } from './summaries.ts';

const SCORED = ['cpu', 'memory'];

/** The used fraction of one of the node's resources, with `more`. Undefined if it has none. */
function usage(node: Node, name: string, used: Amounts, more?: Amounts): number | undefined {
  const allocatable = node.allocatable.get(name);
  return allocatable ? Math.min(1, ((used.get(name) ?? 0) + (more?.get(name) ?? 0)) / allocatable) : undefined;
}

function leastAllocated(shape: Shape, node: Node): number {
  let [sum, count] = [0, 0];
  for (const name of SCORED) {
    const used = usage(node, name, node.scoredRequested, shape.scoredRequests);
    if (used === undefined) continue;
    sum += Math.floor(100 - 100 * used);
    count++;
  }
  return Math.floor(sum / (count || 1));
}

function evenness(node: Node, more?: Amounts): number {
  const cpu = usage(node, 'cpu', node.requested, more);
  const memory = usage(node, 'memory', node.requested, more);
  return cpu === undefined || memory === undefined ? 100 : Math.floor(100 - 50 * Math.abs(cpu - memory));
}

/** How much the pod evens out the use of CPU and memory. */
function balance({ requests }: Shape, node: Node): number {
  if (!SCORED.some((name) => requests.get(name))) return 0;
  return 50 + Math.floor((50 + evenness(node, requests) - evenness(node)) / 2);
}

/** The greatest value of a column among these nodes, and at least 1. */
const mostOf = (column: readonly number[], nodes: readonly Node[]): number =>
  nodes.reduce((most, { index }) => Math.max(most, column[index]!), 1);

/** Of nodes with equal scores, the first with the fewest pods. */
export function* bestNode(snapshot: Snapshot, pod: PendingPod, nodes: readonly Node[]): Sliced<Node> {
  if (nodes.length === 1) return nodes[0]!;
  const [{ table, features }, { shape, claims }] = [snapshot, pod];
  const { spec } = shape;
  const preferences = objects(at(spec, 'affinity', 'nodeAffinity', PREFERRED));
  const weights = yield* table.fixed(['preference', preferences], 5, ({ object }) =>
    preferences.reduce((sum, one) => sum + (matchesNodeTerm(mapOf(one.preference), object) ? int(one.weight) : 0), 0),
  );
  const taints = yield* table.fixed(
    ['taints', spec.tolerations],
    20,
    ({ object }) => untoleratedTaints(spec, object, ['PreferNoSchedule'], features).length,
  );
  const amounts = SCORED.flatMap((name) => [shape.requests.get(name), shape.scoredRequests.get(name)]);
  const resources = yield* table.current(
    ['resources', ...amounts],
    40,
    (node) => leastAllocated(shape, node) + balance(shape, node),
  );
  const spread = yield* spreadScores(snapshot, shape, nodes);
  const affinity = yield* podAffinityScores(snapshot, shape, nodes);
  const devices: number[] = [];
  if (claims?.hasPreferences) for (const node of nodes) devices.push(yield* claims.scoreOn(node));
  const mostDevices = devices.reduce((most, score) => Math.max(most, score), 1);
  yield 5 * nodes.length;
  const [mostWeight, mostTaints] = [mostOf(weights, nodes), mostOf(taints, nodes)];
  return firstBest(nodes, ({ index }, i) => {
    const preferred = Math.floor((100 * weights[index]!) / mostWeight);
    const tainted = Math.floor((100 * taints[index]!) / mostTaints);
    const prioritized = devices.length === 0 ? 0 : Math.floor((100 * devices[i]!) / mostDevices);
    return resources[index]! + 2 * (preferred + prioritized + spread[i]! + affinity[i]!) - 3 * tainted;
  });
}

function firstBest(nodes: readonly Node[], scoreOf: (node: Node, i: number) => number): Node {
  let [best, highest] = [nodes[0]!, scoreOf(nodes[0]!, 0)];
  for (let i = 1; i < nodes.length; i++) {
    const score = scoreOf(nodes[i]!, i);
    if ((score - highest || best.pods.size - nodes[i]!.pods.size) > 0) [best, highest] = [nodes[i]!, score];
  }
  return best;
}
