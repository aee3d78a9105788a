/** What a DaemonSet needs next, and its status. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, isReady, isTerminal, nodeNameOf, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { at, int } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { compareText } from '../../../util/go-strings.ts';
import { availableAt, isActive } from '../pods.ts';
import { scaledValue } from './budget.ts';
import { type Fit, isUpdated } from './daemon-pods.ts';
import { revisionLabelOf } from './revisions.ts';

/** A node and the set's pods for it. */
export interface Slot {
  node: string;
  /** Undefined if the node does not exist. */
  fit: Fit | undefined;
  /** Bound ones first, then the oldest. */
  pods: KubeObject[];
}

export interface Observed {
  set: KubeObject;
  /** Of the latest revision. */
  hash: string;
  slots: readonly Slot[];
  /** By node, when a failed pod may be deleted. */
  retryAt: ReadonlyMap<string, number>;
  now: number;
}

export interface Plan {
  /** Names of nodes. */
  create: string[];
  remove: KubeObject[];
  /** Those of `remove` that failed or succeeded on a node that they could stay on. */
  finished: { node: string; pod: KubeObject }[];
  /** When the next backoff ends; Infinity if there is none. */
  due: number;
}

const byPrecedence = (a: KubeObject, b: KubeObject): number =>
  Number(nodeNameOf(a) === '') - Number(nodeNameOf(b) === '') ||
  compareText(a.metadata.creationTimestamp ?? '', b.metadata.creationTimestamp ?? '') ||
  compareText(nameOf(a), nameOf(b));

/** The nodes of `last` come last and in that order, so that a node whose writes are rejected holds up no other. */
export function slotsOf(
  fits: ReadonlyMap<string, Fit>,
  owned: readonly { node: string | undefined; pod: KubeObject }[],
  last: readonly string[],
): Slot[] {
  const present = owned.filter(({ node, pod }) => node !== undefined && !(isTerminal(pod) && isDeleting(pod)));
  const byNode = Map.groupBy(present, ({ node }) => node!);
  const nodes = new Set([...fits.keys(), ...byNode.keys()]);
  for (const node of last) if (nodes.delete(node)) nodes.add(node);
  return [...nodes].map((node) => ({
    node,
    fit: fits.get(node),
    pods: (byNode.get(node) ?? []).map(({ pod }) => pod).sort(byPrecedence),
  }));
}

const isRolling = (set: KubeObject): boolean => at(set, 'spec', 'updateStrategy', 'type') === 'RollingUpdate';

const budget = (set: KubeObject, field: 'maxSurge' | 'maxUnavailable', nodes: number): number =>
  isRolling(set) ? Math.ceil(scaledValue(at(set, 'spec', 'updateStrategy', 'rollingUpdate', field), nodes)) : 0;

const isAvailable = ({ set, now }: Observed, pod: KubeObject | undefined): boolean =>
  pod !== undefined && availableAt(pod, int(at(set, 'spec', 'minReadySeconds'))) <= now;

const undeleted = ({ pods }: Slot): KubeObject[] => pods.filter((pod) => !isDeleting(pod));

/** A surge allows an old and a new pod, until the new one is available or the old one is not ready. */
function duplicates(observed: Observed, running: readonly KubeObject[], surges: boolean): KubeObject[] {
  if (!surges) return running.slice(1);
  const updated = running.find((pod) => revisionLabelOf(pod) === observed.hash);
  const old = running.find((pod) => revisionLabelOf(pod) !== observed.hash);
  const isReplaced = updated !== undefined && old !== undefined && (!isReady(old) || isAvailable(observed, updated));
  return running.filter((pod) => pod !== updated && (pod !== old || isReplaced));
}

/** Adds what it takes to have one pod on a node that should run one, and none on a node that must not. */
function place(observed: Observed, slot: Slot, plan: Plan): void {
  const { node, fit, pods } = slot;
  if (fit === undefined || fit === 'leave') {
    // Bound pods of a deleted node are left to the pod garbage collector.
    plan.remove.push(...undeleted(slot).filter((pod) => fit === 'leave' || nodeNameOf(pod) === ''));
    return;
  }
  const retryAt = observed.retryAt.get(node) ?? 0;
  const finished = undeleted(slot).filter(isTerminal);
  for (const pod of finished) {
    if (phaseOf(pod) === 'Failed' && retryAt > observed.now) plan.due = Math.min(plan.due, retryAt);
    else {
      plan.finished.push({ node, pod });
      plan.remove.push(pod);
    }
  }
  const running = pods.filter(isActive);
  const surges = budget(observed.set, 'maxSurge', 1) > 0;
  plan.remove.push(...duplicates(observed, running, surges));
  // A surge does not wait for a terminating pod.
  if (fit === 'run' && (surges ? undeleted(slot) : pods).length === 0) plan.create.push(node);
}

interface Versions extends Slot {
  old: KubeObject | undefined;
  updated: KubeObject | undefined;
  /** Several pods of one version. */
  crowded: boolean;
}

function versionsOf({ set, hash }: Observed, slot: Slot): Versions {
  const updated = undeleted(slot).filter((pod) => isUpdated(set, hash, pod));
  const old = undeleted(slot).filter((pod) => !isUpdated(set, hash, pod));
  return { ...slot, old: old[0], updated: updated[0], crowded: old.length > 1 || updated.length > 1 };
}

/** Deletes the old pods that are unavailable anyway, and as many others as the budget leaves. */
function replace(observed: Observed, nodes: readonly Versions[], maxUnavailable: number, plan: Plan): void {
  const single = nodes.filter(
    ({ crowded, old, updated }) => !crowded && (old === undefined) !== (updated === undefined),
  );
  const unavailable = nodes.length - single.filter(({ old, updated }) => isAvailable(observed, old ?? updated)).length;
  const outdated = single.flatMap(({ old }) => old ?? []);
  plan.remove = [
    ...plan.remove,
    ...outdated.filter((pod) => !isAvailable(observed, pod)),
    ...outdated.filter((pod) => isAvailable(observed, pod)).slice(0, Math.max(0, maxUnavailable - unavailable)),
  ];
}

/** Starts new pods beside old ones. Beside an unavailable one, that is outside of the budget. */
function surge(observed: Observed, nodes: readonly Versions[], maxSurge: number, plan: Plan): void {
  const candidates: string[] = [];
  const retiring: KubeObject[] = [];
  let surging = 0;
  for (const { node, fit, old, updated, crowded } of nodes) {
    if (crowded) surging++;
    else if (old === undefined) continue;
    else if (updated !== undefined) {
      if (isAvailable(observed, updated)) plan.remove.push(old);
      else surging++;
    } else if (fit === 'run') (isAvailable(observed, old) ? candidates : plan.create).push(node);
    else (isAvailable(observed, old) ? retiring : plan.remove).push(old);
  }
  const available = nodes.filter(({ crowded, old, updated }) => !crowded && isAvailable(observed, old ?? updated));
  const spare = available.length - nodes.filter(({ fit }) => fit === 'run').length;
  plan.remove = plan.remove.concat(retiring.slice(0, Math.max(0, spare)));
  plan.create = plan.create.concat(candidates.slice(0, Math.max(0, maxSurge - surging)));
}

export function planDaemonSet(observed: Observed): Plan {
  const { set, slots } = observed;
  const plan: Plan = { create: [], remove: [], finished: [], due: Infinity };
  for (const slot of slots) place(observed, slot, plan);
  // Those writes cause another run, in which the rollout counts the resulting pods.
  if (plan.create.length + plan.remove.length > 0 || !isRolling(set)) return plan;
  const nodes = slots
    .filter(({ fit, pods }) => fit === 'run' || pods.length > 0)
    .map((one) => versionsOf(observed, one));
  const desired = slots.filter(({ fit }) => fit === 'run').length;
  const maxSurge = budget(set, 'maxSurge', desired);
  if (maxSurge > 0) surge(observed, nodes, maxSurge, plan);
  else replace(observed, nodes, budget(set, 'maxUnavailable', desired) || Math.min(1, desired), plan);
  return plan;
}

/** Each node counts by its first pod. Go leaves out some counts of 0. */
export function daemonSetStatus(observed: Observed): JsonObject {
  const { set, hash, slots } = observed;
  const desired = slots.filter(({ fit }) => fit === 'run');
  const scheduled = desired.flatMap(({ pods }) => pods[0] ?? []);
  const available = scheduled.filter((pod) => isAvailable(observed, pod)).length;
  return {
    observedGeneration: set.metadata.generation,
    desiredNumberScheduled: desired.length,
    currentNumberScheduled: scheduled.length,
    numberMisscheduled: slots.filter(({ fit, pods }) => fit !== undefined && fit !== 'run' && pods.length > 0).length,
    numberReady: scheduled.filter(isReady).length,
    updatedNumberScheduled: scheduled.filter((pod) => isUpdated(set, hash, pod)).length || undefined,
    numberAvailable: available || undefined,
    numberUnavailable: desired.length - available || undefined,
  };
}
