/** How many replicas each ReplicaSet of a Deployment gets next. */
import { at, int } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { scaledValue } from '../sets/budget.ts';
import {
  type Annotations,
  allOf,
  byAge,
  DESIRED_REPLICAS,
  MAX_REPLICAS,
  numberIn,
  type SetSummary,
  type Sets,
} from './revisions.ts';

export interface Limits {
  isRolling: boolean;
  desired: number;
  /** With the surge. */
  maxReplicas: number;
  minAvailable: number;
}

export interface Resize {
  set: SetSummary;
  replicas: number;
}

export function limitsOf(deployment: KubeObject): Limits {
  const desired = int(at(deployment, 'spec', 'replicas'));
  const strategy = at(deployment, 'spec', 'strategy');
  if (at(strategy, 'type') === 'Recreate')
    return { isRolling: false, desired, maxReplicas: desired, minAvailable: desired };
  const surge = Math.ceil(scaledValue(at(strategy, 'rollingUpdate', 'maxSurge'), desired));
  // Rounding may leave both at 0, which would allow no step.
  const unavailable =
    Math.floor(scaledValue(at(strategy, 'rollingUpdate', 'maxUnavailable'), desired)) || Number(surge === 0);
  return { isRolling: true, desired, maxReplicas: desired + surge, minAvailable: Math.max(0, desired - unavailable) };
}

/** Records the Deployment's size at the last resize, by which a later change of size is recognized and shared out. */
export const sizeAnnotations = ({ desired, maxReplicas }: Limits): Annotations => ({
  [DESIRED_REPLICAS]: String(desired),
  [MAX_REPLICAS]: String(maxReplicas),
});

export const sum = (sets: readonly SetSummary[], count: (set: SetSummary) => number): number =>
  sets.reduce((total, set) => total + count(set), 0);

export const totalReplicas = (sets: readonly SetSummary[]): number => sum(sets, (set) => set.replicas);

const available = (set: SetSummary): number => int(set.status.availableReplicas);

const hasReplicas = (set: SetSummary): boolean => set.replicas > 0;

export const toZero = (sets: readonly SetSummary[]): Resize[] =>
  sets.filter(hasReplicas).map((set) => ({ set, replicas: 0 }));

export const wasScaled = ({ desired }: Limits, sets: Sets): boolean =>
  allOf(sets).some((set) => hasReplicas(set) && (numberIn(set.annotations, DESIRED_REPLICAS) ?? desired) !== desired);

/** Whether a set has yet to act on a scale-down. */
export const hasUndeletedPods = (set: SetSummary): boolean =>
  !set.isObserved && int(set.status.replicas) > set.replicas;

/** The size of the current set, which has `replicas` now. */
export function scaleUp(limits: Limits, replicas: number, old: readonly SetSummary[]): number {
  if (!limits.isRolling) return limits.desired;
  return Math.min(limits.desired, Math.max(replicas, limits.maxReplicas - totalReplicas(old)));
}

/** Removes unavailable replicas of the old sets first, and then as many as availability allows, oldest first. */
export function scaleDown(limits: Limits, current: SetSummary, old: readonly SetSummary[]): Resize[] {
  const room = totalReplicas(old) + available(current) - limits.minAvailable;
  if (room <= 0) return [];
  // A status that still counts pods which are about to be deleted would let too many go.
  if (old.some((set) => hasReplicas(set) && available(set) > set.replicas)) return [];
  const sizes = new Map(old.map((set) => [set, set.replicas]));
  const resizes: Resize[] = [];
  const remove = (most: number, floor: (set: SetSummary) => number): void => {
    let left = most;
    for (const [set, size] of sizes) {
      const removed = Math.min(left, size - floor(set));
      if (removed <= 0) continue;
      left -= removed;
      sizes.set(set, size - removed);
      resizes.push({ set, replicas: size - removed });
    }
  };
  remove(room, available);
  remove(sum([current, ...old], (set) => Math.min(available(set), set.replicas)) - limits.minAvailable, () => 0);
  return resizes;
}

/** Shares a change of size among the sets in proportion to their sizes. The largest takes what rounding leaves. */
function proportionally(limits: Limits, active: readonly SetSummary[], podCount: number): Resize[] {
  const allowed = limits.desired > 0 ? limits.maxReplicas : 0;
  const change = allowed - totalReplicas(active);
  let left = change;
  const resizes = active
    .toSorted((a, b) => b.replicas - a.replicas || (change > 0 ? byAge(b, a) : byAge(a, b)))
    .map((set) => {
      const before = numberIn(set.annotations, MAX_REPLICAS) || podCount;
      const target = allowed === 0 ? 0 : before === 0 ? set.replicas : Math.round((set.replicas * allowed) / before);
      const share = left === 0 ? 0 : (change > 0 ? Math.min : Math.max)(target - set.replicas, left);
      left -= share;
      return { set, replicas: set.replicas + share };
    });
  return resizes.map(({ set, replicas }, i) => ({ set, replicas: i === 0 ? Math.max(0, replicas + left) : replicas }));
}

/** Follows the Deployment's size without advancing a rollout. `podCount` is that of its status. */
export function followSize(limits: Limits, sets: Sets, podCount: number): Resize[] {
  const { current, old } = sets;
  const { desired } = limits;
  const active = allOf(sets).filter(hasReplicas);
  if (active.length <= 1) {
    const set = active[0] ?? current ?? old.at(-1);
    return set && (set.replicas !== desired || wasScaled(limits, sets)) ? [{ set, replicas: desired }] : [];
  }
  const isSaturated =
    current !== undefined &&
    [current.replicas, available(current), numberIn(current.annotations, DESIRED_REPLICAS)].every((n) => n === desired);
  if (isSaturated) return toZero(old);
  return limits.isRolling ? proportionally(limits, active, podCount) : [];
}
