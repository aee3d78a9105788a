/** Finds the node where removing pods of lower priority makes room at the least cost. */
import { at, int, size } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { increase } from '../../../util/counts.ts';
import { WorkExceeded } from '../../../util/work-meter.ts';
import { filterSliced, type Sliced } from '../../runtime/step-meter.ts';
import { fittingNodes, Rejections, rejectionOn } from './filters.ts';
import { type Snapshot, unresolvable } from './snapshot.ts';
import type { Node, PendingPod, Pod, Rejection } from './summaries.ts';

/** The search ends with this many candidates, if one of them violates no budget. */
const ENOUGH_CANDIDATES = 100;
const NO_VICTIMS = unresolvable('No preemption victims found for incoming pod');
const NOT_HELPFUL = unresolvable('Preemption is not helpful for scheduling');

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
    matchesLabelSelector(selector, shape.labels) &&
    size(at(selector, 'matchLabels')) + size(at(selector, 'matchExpressions')) > 0 &&
    at(budget, 'status', 'disruptedPods', name) === undefined
  );
}

/** The pods whose removal, in this order, exceeds a disruption budget. */
function* overBudget(pods: readonly Pod[], budgets: readonly KubeObject[]): Sliced<Set<Pod>> {
  const used = new Map<KubeObject, number>();
  const over = new Set<Pod>();
  for (const pod of pods) {
    const labels = size(pod.shape.labels);
    yield 20 * labels;
    if (labels === 0) continue;
    for (const budget of yield* filterSliced(budgets, (one) => covers(one, pod))) {
      increase(used, budget, 1);
      if (used.get(budget)! > int(at(budget, 'status', 'disruptionsAllowed'))) over.add(pod);
    }
  }
  return over;
}

/** Leaves the snapshot as it was. */
function* victimsOn(snapshot: Snapshot, pod: PendingPod, node: Node): Sliced<Candidate | Rejection> {
  const isLower = ({ shape }: Pod): boolean => shape.priority < pod.shape.priority;
  yield 5 * node.pods.size;
  if (!node.pods.values().some(isLower)) return NO_VICTIMS;
  const lower = snapshot.podsInOrder(node).filter(isLower).sort(byImportance);
  return yield* snapshot.trial(node, makeRoom(snapshot, pod, node, lower));
}

/** Removes every pod of lower priority, then spares as many as possible. */
function* makeRoom(
  snapshot: Snapshot,
  pod: PendingPod,
  node: Node,
  lower: readonly Pod[],
): Sliced<Candidate | Rejection> {
  for (const other of lower) {
    yield 0;
    snapshot.remove(other, node);
  }
  const rejection = yield* rejectionOn(snapshot, pod, node);
  if (rejection !== undefined) return rejection;
  const over = yield* overBudget(lower, snapshot.budgets);
  const victims: Pod[] = [];
  for (const other of [...over, ...lower.filter((one) => !over.has(one))]) {
    snapshot.add(other, node);
    if ((yield* rejectionOn(snapshot, pod, node)) === undefined) continue;
    snapshot.remove(other, node);
    victims.push(other);
  }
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
export function* neededVictims(snapshot: Snapshot, pod: PendingPod, nodeName: string): Sliced<Pod[]> {
  const node = snapshot.nodes.get(nodeName);
  if (node === undefined || !((yield* fittingNodes(snapshot, pod)) instanceof Rejections)) return [];
  const found = yield* victimsOn(snapshot, pod, node);
  return 'victims' in found ? found.victims : [];
}

/** At the work limit, the best of the candidates so far. */
export function* preempt(
  snapshot: Snapshot,
  pod: PendingPod,
  rejections: Rejections,
): Sliced<Candidate | NoPreemption> {
  if (pod.shape.spec.preemptionPolicy === 'Never')
    return { message: 'not eligible due to preemptionPolicy=Never.', keepsNomination: true };
  const nominated = snapshot.nodes.get(pod.nominated);
  const isLeaving = (other: Pod): boolean => other.preempted && other.shape.priority < pod.shape.priority;
  if (nominated !== undefined && rejections.nodes.get(nominated) && [...nominated.pods].some(isLeaving))
    return { message: 'not eligible due to a terminating pod on the nominated node.', keepsNomination: true };
  const candidates: Candidate[] = [];
  const refusals = new Rejections();
  const hasLower = snapshot.hasPodsBelow(pod.shape.priority);
  let keepsBudgets = false;
  try {
    for (const [node, isResolvable] of rejections.nodes) {
      const found = !isResolvable ? NOT_HELPFUL : hasLower ? yield* victimsOn(snapshot, pod, node) : NO_VICTIMS;
      if ('reasons' in found) refusals.add(node, found);
      else {
        keepsBudgets ||= found.violations === 0;
        if (candidates.push(found) >= ENOUGH_CANDIDATES && keepsBudgets) break;
      }
    }
  } catch (error) {
    if (!(error instanceof WorkExceeded) || candidates.length === 0) throw error;
  }
  if (candidates.length > 0) return candidates.reduce(cheaper);
  return { message: refusals.message, keepsNomination: false };
}
