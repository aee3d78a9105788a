/** What a StatefulSet needs next, and its status. */
import { at, int, present } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../../../src/api/object.ts';
import { isDeleting, isReady, isTerminal, phaseOf } from '../../../../src/resources/controlled.ts';
import { availableAt, BURST, burstOf } from '../pods.ts';
import { scaledValue } from './budget.ts';
import { revisionLabelOf } from './revisions.ts';
import {
  claimName,
  claimTemplates,
  isContested,
  isInRange,
  isStale,
  type Member,
  newClaim,
  ordinalRange,
  retainedOwners,
} from './stateful-identity.ts';

export interface Observed {
  set: KubeObject;
  members: readonly Member[];
  /** By name; only their metadata. */
  claims: ReadonlyMap<string, KubeObject>;
  /** The names of the revisions that a rollout starts from and leads to. */
  current: string;
  update: string;
  now: number;
  /** The MaxUnavailableStatefulSet gate. */
  hasMaxUnavailable: boolean;
}

export type Write =
  | { type: 'createClaim' | 'claimIsDeleting' | 'claimIsContested'; claim: KubeObject }
  | { type: 'setClaimOwners'; claim: KubeObject; owners: OwnerReference[] }
  | { type: 'createPod'; revision: string }
  | { type: 'updatePod' | 'deletePod'; member: Member };

/** The writes for one pod, in order. Steps do not depend on each other. */
export interface Step {
  ordinal: number;
  writes: Write[];
}

/** Claims that one run plans to create, unless a single pod has more. */
const MAX_CLAIMS = 2 * BURST;

const isParallel = (set: KubeObject): boolean => at(set, 'spec', 'podManagementPolicy') === 'Parallel';
const isRolling = (set: KubeObject): boolean => at(set, 'spec', 'updateStrategy', 'type') === 'RollingUpdate';
const isRunningAndReady = (pod: KubeObject): boolean => phaseOf(pod) === 'Running' && isReady(pod);
const highestFirst = (a: Member, b: Member): number => b.ordinal - a.ordinal;

const isAvailable = ({ set, now }: Observed, pod: KubeObject): boolean =>
  availableAt(pod, int(at(set, 'spec', 'minReadySeconds'))) <= now;

const isServing = (observed: Observed, pod: KubeObject): boolean => isAvailable(observed, pod) && !isDeleting(pod);

const claimsOf = ({ set, claims }: Observed, ordinal: number): KubeObject[] =>
  [...claimTemplates(set).keys()].flatMap((template) => claims.get(claimName(set, template, ordinal)) ?? []);

const missingClaims = ({ set, claims }: Observed, ordinal: number): Write[] =>
  [...claimTemplates(set)].flatMap(([name, template]): Write[] => {
    const claim = claims.get(claimName(set, name, ordinal));
    if (claim === undefined) return [{ type: 'createClaim', claim: newClaim(set, template, ordinal) }];
    return isDeleting(claim) ? [{ type: 'claimIsDeleting', claim }] : [];
  });

const retention = (observed: Observed, ordinal: number, pod?: KubeObject): Write[] =>
  claimsOf(observed, ordinal).flatMap((claim): Write[] => {
    const owners = retainedOwners(observed.set, ordinal, pod, claim);
    const writes: Write[] = owners === undefined ? [] : [{ type: 'setClaimOwners', claim, owners }];
    // Reported along with a write, so that a settled set records no events.
    const reports = (owners !== undefined || pod === undefined) && isContested(observed.set, ordinal, claim);
    return reports ? [{ type: 'claimIsContested', claim }, ...writes] : writes;
  });

function creation(observed: Observed, ordinal: number): Write[] {
  const { set, current, update } = observed;
  if (claimsOf(observed, ordinal).some((claim) => isStale(set, ordinal, claim))) return [];
  const rollingUpdate = at(set, 'spec', 'updateStrategy', 'rollingUpdate');
  const kept = present(rollingUpdate) ? at(rollingUpdate, 'partition') : at(set, 'status', 'currentReplicas');
  const revision = isRolling(set) && ordinal < ordinalRange(set).start + int(kept) ? current : update;
  return [...missingClaims(observed, ordinal), ...retention(observed, ordinal), { type: 'createPod', revision }];
}

const isHealthy = (observed: Observed, member: Member | undefined): boolean =>
  member !== undefined && isRunningAndReady(member.pod) && isServing(observed, member.pod);

function upkeep(observed: Observed, member: Member): Write[] {
  const { ordinal, pod, hasIdentity, hasStorage } = member;
  if (isTerminal(pod)) return isDeleting(pod) ? [] : [{ type: 'deletePod', member }];
  if (isDeleting(pod)) return [];
  const pending = phaseOf(pod) === 'Pending';
  const owners = retention(observed, ordinal, pod);
  const claims = [...(pending || !hasStorage ? missingClaims(observed, ordinal) : []), ...owners];
  if (!isParallel(observed.set) && !isHealthy(observed, member)) return pending ? claims : [];
  const updates = !hasIdentity || !hasStorage || (owners.length > 0 && !pending);
  return updates ? [...claims, { type: 'updatePod', member }] : claims;
}

/** In order, only the highest ordinal goes. If it is unavailable, it waits for those below it. */
function scaleDown(observed: Observed, surplus: readonly Member[]): Step[] {
  const firstUnavailable = surplus.findLast(({ pod }) => !isServing(observed, pod));
  return surplus.map((member, i) => {
    const { ordinal, pod } = member;
    const isNext = i === 0 && (isHealthy(observed, member) || member === firstUnavailable);
    const writes = retention(observed, ordinal, pod);
    if (!isDeleting(pod) && (isParallel(observed.set) || isNext)) writes.push({ type: 'deletePod', member });
    return { ordinal, writes };
  });
}

/** The outdated pods to delete now. */
function rollout(observed: Observed, replicas: readonly Member[]): Member[] {
  const { set, update } = observed;
  if (!isRolling(set)) return [];
  const { start, end } = ordinalRange(set);
  const rollingUpdate = at(set, 'spec', 'updateStrategy', 'rollingUpdate');
  const candidates = replicas.filter(({ ordinal }) => ordinal >= start + int(at(rollingUpdate, 'partition')));
  const isOutdated = ({ pod }: Member): boolean => revisionLabelOf(pod) !== update && !isDeleting(pod);
  if (observed.hasMaxUnavailable) {
    const budget = Math.max(1, Math.floor(scaledValue(at(rollingUpdate, 'maxUnavailable'), end - start)));
    const unavailable = end - start - replicas.filter(({ pod }) => isServing(observed, pod)).length;
    return candidates.filter(isOutdated).slice(0, Math.max(0, budget - unavailable));
  }
  for (const [i, member] of candidates.entries()) {
    if (member.ordinal !== end - 1 - i) break;
    if (isOutdated(member)) return [member];
    if (!isServing(observed, member.pod)) break;
  }
  return [];
}

export function planStatefulSet(observed: Observed): Step[] {
  const { set } = observed;
  const { start, end } = ordinalRange(set);
  const members = observed.members.toSorted(highestFirst);
  const byOrdinal = new Map(members.map((member) => [member.ordinal, member]));
  const steps = new Map<number, Step>();
  const add = (step: Step): unknown => step.writes.length > 0 && steps.set(step.ordinal, step);
  const burst = Math.min(burstOf(set), Math.ceil(MAX_CLAIMS / Math.max(1, claimTemplates(set).size)));
  for (let ordinal = start; ordinal < end; ordinal++) {
    const member = byOrdinal.get(ordinal);
    add({ ordinal, writes: member === undefined ? creation(observed, ordinal) : upkeep(observed, member) });
    if (steps.size >= burst || (!isParallel(set) && !isHealthy(observed, member))) return [...steps.values()];
  }
  const surplus = members.filter(({ ordinal }) => !isInRange(set, ordinal));
  for (const step of scaleDown(observed, surplus)) add(step);
  if (isParallel(set) || surplus.length === 0) {
    const replicas = members.filter(({ ordinal }) => isInRange(set, ordinal));
    for (const member of rollout(observed, replicas))
      add({ ordinal: member.ordinal, writes: [{ type: 'deletePod', member }] });
  }
  return [...steps.values()].slice(0, BURST);
}

/**
 * `deleted`: the ordinals of pods deleted since they were observed. Without a partition, `currentReplicas` decides the
 * revision of their replacements. Go leaves out most counts of 0.
 */
export function statefulSetStatus(observed: Observed, deleted: ReadonlySet<number>): JsonObject {
  const { set, members, current, update } = observed;
  const ready = members.filter(({ pod }) => isRunningAndReady(pod));
  const countAt = (revision: string): number =>
    members.filter(({ pod, ordinal }) => revisionLabelOf(pod) === revision && !isDeleting(pod) && !deleted.has(ordinal))
      .length;
  const wanted = int(at(set, 'spec', 'replicas'));
  const isComplete = isRolling(set) && [members.length, ready.length, countAt(update)].every((n) => n === wanted);
  const currentRevision = isComplete ? update : current;
  return {
    observedGeneration: set.metadata.generation,
    replicas: members.length,
    readyReplicas: ready.length || undefined,
    availableReplicas: ready.filter(({ pod }) => isAvailable(observed, pod)).length,
    currentReplicas: countAt(currentRevision) || undefined,
    updatedReplicas: countAt(update) || undefined,
    currentRevision,
    updateRevision: update,
  };
}
