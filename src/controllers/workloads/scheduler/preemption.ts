/** Finds the node where removing pods of lower priority makes room at the least cost. */
import { at, int, size } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { describeRejections, filterFor } from './filters.ts';
import { increase, type Rejection, type Snapshot, unresolvable } from './snapshot.ts';
import type { Node, PendingPod, Pod } from './summaries.ts';

/** The search ends with this many candidates, if one of them violates no budget. */
const ENOUGH_CANDIDATES = 100;

export interface Candidate {
  node: Node;
  /** The most important first. */
  victims: Pod[];
  violations: number;
}

export interface NoPreemption {
  message: string;
  keepsNomination: boolean;
}

const byImportance = (a: Pod, b: Pod): number => b.shape.priority - a.shape.priority || a.startedAt - b.startedAt;

function covers(budget: KubeObject, { name, shape }: Pod): boolean {
  const selector = at(budget, 'spec', 'selector');
  return (
    budget.metadata.namespace === shape.namespace &&
    size(shape.labels) > 0 &&
    size(at(selector, 'matchLabels')) + size(at(selector, 'matchExpressions')) > 0 &&
    matchesLabelSelector(selector, shape.labels) &&
    at(budget, 'status', 'disruptedPods', name) === undefined
  );
}

/** The pods whose removal, in this order, exceeds a disruption budget. */
function overBudget(pods: readonly Pod[], budgets: readonly KubeObject[]): Set<Pod> {
  const used = new Map<KubeObject, number>();
  const over = new Set<Pod>();
  for (const pod of pods) {
    for (const budget of budgets.filter((one) => covers(one, pod))) {
      increase(used, budget, 1);
      if (used.get(budget)! > int(at(budget, 'status', 'disruptionsAllowed'))) over.add(pod);
    }
  }
  return over;
}

/** Removes every pod of lower priority, then spares as many as possible. Leaves the snapshot as it was. */
function victimsOn(snapshot: Snapshot, pod: PendingPod, node: Node): Candidate | Rejection {
  const lower = [...node.pods].filter(({ shape }) => shape.priority < pod.shape.priority).sort(byImportance);
  if (lower.length === 0) return unresolvable('No preemption victims found for incoming pod');
  for (const other of lower) snapshot.remove(other, node);
  const rejection = filterFor(snapshot, pod)(node);
  if (rejection !== undefined) {
    for (const other of lower) snapshot.add(other, node);
    return rejection;
  }
  const over = overBudget(lower, snapshot.budgets);
  const victims: Pod[] = [];
  for (const other of [...over, ...lower.filter((one) => !over.has(one))]) {
    snapshot.add(other, node);
    if (filterFor(snapshot, pod)(node) === undefined) continue;
    snapshot.remove(other, node);
    victims.push(other);
  }
  for (const victim of victims) snapshot.add(victim, node);
  return { node, victims: victims.sort(byImportance), violations: victims.filter((one) => over.has(one)).length };
}

/** Compared in order; less is better. */
const costOf = ({ victims, violations }: Candidate): number[] => [
  violations,
  victims[0]!.shape.priority,
  victims.reduce((sum, { shape }) => sum + shape.priority + 2 ** 31, 0),
  victims.length,
  -victims[0]!.startedAt,
];

function cheaper(a: Candidate, b: Candidate): Candidate {
  const other = costOf(b);
  const differences = costOf(a).map((cost, i) => cost - other[i]!);
  return (differences.find((difference) => difference !== 0) ?? 0) > 0 ? b : a;
}

/** The pods that a preemptor needs removed from a node. None if it fits anywhere, or if their removal would not help. */
export function neededVictims(snapshot: Snapshot, pod: PendingPod, nodeName: string): Pod[] {
  const node = snapshot.nodes.get(nodeName);
  const filter = filterFor(snapshot, pod);
  if (node === undefined || [...snapshot.nodes.values()].some((one) => filter(one) === undefined)) return [];
  const found = victimsOn(snapshot, pod, node);
  return 'victims' in found ? found.victims : [];
}

export function preempt(
  snapshot: Snapshot,
  pod: PendingPod,
  rejections: ReadonlyMap<Node, Rejection>,
): Candidate | NoPreemption {
  if (pod.shape.spec.preemptionPolicy === 'Never')
    return { message: 'not eligible due to preemptionPolicy=Never.', keepsNomination: true };
  const nominated = snapshot.nodes.get(pod.nominated);
  const isLeaving = (other: Pod): boolean => other.preempted && other.shape.priority < pod.shape.priority;
  if (nominated !== undefined && rejections.get(nominated)!.resolvable && [...nominated.pods].some(isLeaving))
    return { message: 'not eligible due to a terminating pod on the nominated node.', keepsNomination: true };
  const candidates: Candidate[] = [];
  const refusals: Rejection[] = [];
  for (const [node, { resolvable }] of rejections) {
    const found = resolvable
      ? victimsOn(snapshot, pod, node)
      : unresolvable('Preemption is not helpful for scheduling');
    if ('reasons' in found) refusals.push(found);
    else if (candidates.push(found) >= ENOUGH_CANDIDATES && candidates.some(({ violations }) => violations === 0))
      break;
  }
  if (candidates.length > 0) return candidates.reduce(cheaper);
  return { message: describeRejections(refusals), keepsNomination: false };
}
