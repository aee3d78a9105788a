/** What a StatefulSet needs next, and its status. */
import { at, int, present } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../../../src/api/object.ts';
import { isDeleting, isReady, isTerminal, phaseOf } from '../../../../src/resources/controlled.ts';
import { availableAt, BURST, burstOf, isActive } from '../pods.ts';
import { scaledValue } from './budget.ts';
import { revisionLabelOf } from './revisions.ts';
import {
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
  /** The claims that exist for an ordinal, by template; only their metadata. */
  claims: (ordinal: number) => ReadonlyMap<string, KubeObject>;
  /** The names of the revisions that a rollout starts from and leads to. */
  current: string;
  update: string;
  now: number;
  /** The MaxUnavailableStatefulSet gate. */
  hasMaxUnavailable: boolean;
}

export type ClaimWrite =
  | { type: 'createClaim' | 'claimIsDeleting' | 'claimIsContested'; claim: KubeObject }
  | { type: 'setClaimOwners'; claim: KubeObject; owners: OwnerReference[] };

export type PodWrite = { type: 'createPod'; revision: string } | { type: 'updatePod' | 'deletePod'; member: Member };

export type Write = ClaimWrite | PodWrite;

/** Everything for one ordinal, decided in one place. Steps do not depend on each other. */
export interface Step {
  ordinal: number;
  /** The pod is written only after all of these have succeeded. */
  required: ClaimWrite[];
  pod: PodWrite | undefined;
  independent: ClaimWrite[];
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

const isHealthy = (observed: Observed, member: Member | undefined): boolean =>
  member !== undefined && isRunningAndReady(member.pod) && isServing(observed, member.pod);

function missingClaims({ set, claims }: Observed, ordinal: number): ClaimWrite[] {
  const existing = claims(ordinal);
  return [...claimTemplates(set)].flatMap(([name, template]): ClaimWrite[] => {
    const claim = existing.get(name);
    if (claim === undefined) return [{ type: 'createClaim', claim: newClaim(set, template, ordinal) }];
    return isDeleting(claim) ? [{ type: 'claimIsDeleting', claim }] : [];
  });
}

const retention = ({ set, claims }: Observed, ordinal: number, pod?: KubeObject): ClaimWrite[] =>
  [...claims(ordinal).values()].flatMap((claim): ClaimWrite[] => {
    const owners = retainedOwners(set, ordinal, pod, claim);
    const writes: ClaimWrite[] = owners === undefined ? [] : [{ type: 'setClaimOwners', claim, owners }];
    // Reported along with a write, so that a settled set records no events.
    const reports = (owners !== undefined || pod === undefined) && isContested(set, ordinal, claim);
    return reports ? [{ type: 'claimIsContested', claim }, ...writes] : writes;
  });

const includes = (owners: readonly OwnerReference[] | undefined, { metadata }: KubeObject): boolean =>
  owners?.some(({ uid }) => uid === metadata.uid) ?? false;

const gains = (write: ClaimWrite, owner: KubeObject): boolean =>
  write.type === 'setClaimOwners' && includes(write.owners, owner);

const loses = (write: ClaimWrite, owner: KubeObject): boolean =>
  write.type === 'setClaimOwners' && includes(write.claim.metadata.ownerReferences, owner) && !gains(write, owner);

/** Undefined while a claim of the pod's predecessor awaits its deletion. */
function creation(observed: Observed, ordinal: number): Step | undefined {
  const { set, current, update } = observed;
  if ([...observed.claims(ordinal).values()].some((claim) => isStale(set, ordinal, claim))) return undefined;
  const rollingUpdate = at(set, 'spec', 'updateStrategy', 'rollingUpdate');
  const kept = present(rollingUpdate) ? at(rollingUpdate, 'partition') : at(set, 'status', 'currentReplicas');
  const revision = isRolling(set) && ordinal < ordinalRange(set).start + int(kept) ? current : update;
  const pod: PodWrite = { type: 'createPod', revision };
  return { ordinal, required: missingClaims(observed, ordinal), pod, independent: retention(observed, ordinal) };
}

/** `isDue`: the order of the set lets the controller attend to this pod. */
function upkeep(observed: Observed, member: Member, type: 'updatePod' | 'deletePod' | undefined, isDue: boolean): Step {
  const { set } = observed;
  const { ordinal, pod } = member;
  // A claim that the spec no longer gives up is saved out of turn, because its pod may go at any moment.
  const saves = (write: ClaimWrite): boolean => loses(write, pod) || (loses(write, set) && !gains(write, pod));
  const owners = retention(observed, ordinal, pod).filter((write) => isDue || saves(write));
  if (type === 'deletePod') {
    const decidesFate = (write: ClaimWrite): boolean => loses(write, pod) || gains(write, pod);
    const independent = owners.filter((write) => !decidesFate(write));
    return { ordinal, required: owners.filter(decidesFate), pod: { type, member }, independent };
  }
  const isWaiting = isDue && phaseOf(pod) === 'Pending' && !isDeleting(pod) && isInRange(set, ordinal);
  const required = isWaiting || (type === 'updatePod' && !member.hasStorage) ? missingClaims(observed, ordinal) : [];
  return { ordinal, required, pod: type && { type, member }, independent: owners };
}

/** The surplus pods to delete now. In order, only the highest goes. If it is unavailable, it waits for those below it. */
function scaleDown(observed: Observed, surplus: readonly Member[]): readonly Member[] {
  if (isParallel(observed.set)) return surplus;
  const firstUnavailable = surplus.findLast(({ pod }) => !isServing(observed, pod));
  return surplus.slice(0, 1).filter((member) => isHealthy(observed, member) || member === firstUnavailable);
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

/** The steps that create pods, and the first ordinal that an ordered set waits for: Infinity if there is none. */
function scaleUp(observed: Observed): { creations: Step[]; waitsFor: number } {
  const { set, members } = observed;
  const { start, end } = ordinalRange(set);
  const byOrdinal = new Map(members.map((member) => [member.ordinal, member]));
  const burst = Math.min(burstOf(set), Math.ceil(MAX_CLAIMS / Math.max(1, claimTemplates(set).size)));
  const isOrdered = !isParallel(set);
  const creations: Step[] = [];
  for (let ordinal = start; ordinal < end && creations.length < burst; ordinal++) {
    const member = byOrdinal.get(ordinal);
    const step = member === undefined ? creation(observed, ordinal) : undefined;
    if (step !== undefined) creations.push(step);
    if (isOrdered && !isHealthy(observed, member)) return { creations, waitsFor: ordinal };
  }
  return { creations, waitsFor: Infinity };
}

/** Decides what becomes of each pod first, and then makes one step for each. */
export function planStatefulSet(observed: Observed): Step[] {
  const { set } = observed;
  const members = observed.members.toSorted(highestFirst);
  const { replicas = [], surplus = [] } = Object.groupBy(members, ({ ordinal }) =>
    isInRange(set, ordinal) ? 'replicas' : 'surplus',
  );
  const { creations, waitsFor } = scaleUp(observed);
  const finished = replicas.filter(({ ordinal, pod }) => ordinal <= waitsFor && isTerminal(pod));
  const mismatched = new Set(
    replicas.filter(
      ({ ordinal, pod, hasIdentity, hasStorage }) =>
        !(hasIdentity && hasStorage) && ordinal < waitsFor && isActive(pod),
    ),
  );
  // No running pod is given up while others are missing: what rejects those may reject its replacement too.
  const isComplete = creations.length + mismatched.size === 0 && waitsFor === Infinity;
  const doomed = new Set([
    ...finished,
    ...(isComplete ? scaleDown(observed, surplus) : []),
    ...(isComplete && (isParallel(set) || surplus.length === 0) ? rollout(observed, replicas) : []),
  ]);
  const stepOf = (member: Member, isDue: boolean): Step => {
    const deletes = doomed.has(member) && !isDeleting(member.pod);
    return upkeep(observed, member, deletes ? 'deletePod' : mismatched.has(member) ? 'updatePod' : undefined, isDue);
  };
  const steps = [
    ...replicas.map((member) => stepOf(member, member.ordinal <= waitsFor)),
    ...surplus.map((member) => stepOf(member, isComplete)),
  ].filter(({ required, pod, independent }) => pod !== undefined || required.length + independent.length > 0);
  return [...creations, ...steps.slice(0, BURST)];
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
