/** Chooses among the nodes that fit, with the weights of kube-scheduler's default profile. */
import { at, int, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { matchesNodeTerm, untoleratedTaints } from '../placement.ts';
import { podAffinityScores } from './pod-affinity.ts';
import type { Snapshot } from './snapshot.ts';
import { spreadScores } from './spreading.ts';
import { type Amounts, type Node, PREFERRED, type Shape } from './summaries.ts';

const SCORED = ['cpu', 'memory'];

/** The used fractions of the node's CPU and memory, as far as it has any. */
const usage = (node: Node, ...amounts: Amounts[]): number[] =>
  SCORED.filter((name) => node.allocatable.get(name)).map((name) =>
    Math.min(1, amounts.reduce((sum, one) => sum + (one.get(name) ?? 0), 0) / node.allocatable.get(name)!),
  );

function leastAllocated(shape: Shape, node: Node): number {
  const free = usage(node, node.scoredRequested, shape.scoredRequests).map((used) => Math.floor(100 - 100 * used));
  return Math.floor(free.reduce((sum, one) => sum + one, 0) / (free.length || 1));
}

/** How much the pod evens out the use of CPU and memory. */
function balance({ requests }: Shape, node: Node): number {
  if (!SCORED.some((name) => requests.get(name))) return 0;
  const evenness = ([cpu = 0, memory = cpu]: number[]): number => Math.floor(100 - 50 * Math.abs(cpu - memory));
  const gain = evenness(usage(node, node.requested, requests)) - evenness(usage(node, node.requested));
  return 50 + Math.floor((50 + gain) / 2);
}

function percentOfMost(values: readonly number[]): number[] {
  const most = Math.max(1, ...values);
  return values.map((value) => Math.floor((100 * value) / most));
}

/** Of nodes with equal scores, the one with the fewest pods. */
export function* bestNode(snapshot: Snapshot, shape: Shape, nodes: readonly Node[]): Sliced<Node> {
  if (nodes.length === 1) return nodes[0]!;
  const preferences = objects(at(shape.spec, 'affinity', 'nodeAffinity', PREFERRED));
  const preferenceFor = ({ object }: Node): number =>
    preferences.reduce((sum, one) => sum + (matchesNodeTerm(mapOf(one.preference), object) ? int(one.weight) : 0), 0);
  const [weights, taints]: [number[], number[]] = [[], []];
  for (const node of nodes) {
    yield 150;
    weights.push(preferenceFor(node));
    taints.push(untoleratedTaints(shape.spec, node.object, ['PreferNoSchedule'], snapshot.features).length);
  }
  const [preferred, tainted] = [percentOfMost(weights), percentOfMost(taints)];
  const spread = yield* spreadScores(snapshot, shape, nodes);
  const affinity = yield* podAffinityScores(snapshot, shape, nodes);
  return nodes
    .map((node, i) => {
      const resources = leastAllocated(shape, node) + balance(shape, node);
      return { node, score: resources + 2 * (preferred[i]! + spread[i]! + affinity[i]!) - 3 * tainted[i]! };
    })
    .reduce((best, one) => ((one.score - best.score || best.node.pods.size - one.node.pods.size) > 0 ? one : best))
    .node;
}
