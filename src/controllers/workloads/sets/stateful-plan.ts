/** What a StatefulSet needs next. */

import { isDeleting, isTerminal, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import { at, int, present, size } from '../../../machinery/api/fields.ts';
import type { KubeObject, OwnerReference } from '../../../machinery/api/object.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { BURST, burstOf, isActive } from '../pods.ts';
import { scaledValue } from './budget.ts';
import {
  claimKeys,
  claimTemplates,
  hasUsualOwners,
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
  /** By storage key; only their metadata. */
  claims: ReadonlyMap<string, KubeObject>;
  /** The names of the revisions that a rollout starts from and leads to. */
  current: string;
  update: string;
  now: number;
  features: Features;
}

type ClaimWrite =
  | { type: 'createClaim' | 'claimIsDeleting' | 'claimIsContested'; claim: KubeObject }
  | { type: 'setClaimOwners'; claim: KubeObject; owners: OwnerReference[] };

type PodWrite = { type: 'createPod'; revision: string } | { type: 'updatePod' | 'deletePod'; member: Member };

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

const stepsPerOrdinal = (set: KubeObject): number => 300 * (1 + size(at(set, 'spec', 'volumeClaimTemplates')));
const isParallel = (set: KubeObject): boolean => at(set, 'spec', 'podManagementPolicy') === 'Parallel';
export const isRolling = (set: KubeObject): boolean => at(set, 'spec', 'updateStrategy', 'type') === 'RollingUpdate';
const highestFirst = (a: Member, b: Member): number => b.ordinal - a.ordinal;

const isServing = ({ now }: Observed, member: Member): boolean => member.availableAt <= now && !isDeleting(member.pod);

const isHealthy = (observed: Observed, member: Member | undefined): boolean =>
  member?.isRunningAndReady === true && isServing(observed, member);

const claimsOf = ({ set, claims }: Observed, ordinal: number): KubeObject[] =>
  claimKeys(set, ordinal).flatMap((key) => claims.get(key) ?? []);

function missingClaims({ set, claims }: Observed, ordinal: number): ClaimWrite[] {
  const keys = claimKeys(set, ordinal);
  return [...claimTemplates(set).values()].flatMap((template, i): ClaimWrite[] => {
    const claim = claims.get(keys[i]!);
    if (claim === undefined) return [{ type: 'createClaim', claim: newClaim(set, template, ordinal) }];
    return isDeleting(claim) ? [{ type: 'claimIsDeleting', claim }] : [];
  });
}

const retention = (observed: Observed, ordinal: number, pod?: KubeObject): ClaimWrite[] =>
  claimsOf(observed, ordinal).flatMap((claim): ClaimWrite[] => {
    const { set } = observed;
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
  if (claimsOf(observed, ordinal).some((claim) => isStale(set, ordinal, claim))) return undefined;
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
  const firstUnavailable = surplus.findLast((member) => !isServing(observed, member));
  return surplus.slice(0, 1).filter((member) => isHealthy(observed, member) || member === firstUnavailable);
}

/** The outdated pods to delete now. */
function rollout(observed: Observed, replicas: readonly Member[]): Member[] {
  const { set, update, features } = observed;
  if (!isRolling(set)) return [];
  const { start, end } = ordinalRange(set);
  const rollingUpdate = at(set, 'spec', 'updateStrategy', 'rollingUpdate');
  const lowest = start + int(at(rollingUpdate, 'partition'));
  const candidates = replicas.filter(({ ordinal }) => ordinal >= lowest);
  const isOutdated = ({ pod, revision }: Member): boolean => revision !== update && !isDeleting(pod);
  if (isEnabled(features, 'MaxUnavailableStatefulSet')) {
    const budget = Math.max(1, Math.floor(scaledValue(at(rollingUpdate, 'maxUnavailable'), end - start)));
    const unavailable = end - start - replicas.filter((member) => isServing(observed, member)).length;
    const exempts = isParallel(set) && isEnabled(features, 'StatefulSetReplacesUnavailableFirst');
    const { exempt = [], limited = [] } = Object.groupBy(candidates.filter(isOutdated), (member) =>
      exempts && !isServing(observed, member) ? 'exempt' : 'limited',
    );
    return [...exempt, ...limited.slice(0, Math.max(0, budget - unavailable))];
  }
  for (const [i, member] of candidates.entries()) {
    if (member.ordinal !== end - 1 - i) break;
    if (isOutdated(member)) return [member];
    if (!isServing(observed, member)) break;
  }
  return [];
}

/** The steps that create pods, and the first ordinal that an ordered set waits for: Infinity if there is none. */
function* scaleUp(observed: Observed): Sliced<{ creations: Step[]; waitsFor: number }> {
  const { set, members } = observed;
  const { start, end } = ordinalRange(set);
  const byOrdinal = new Map(members.map((member) => [member.ordinal, member]));
  const burst = Math.min(burstOf(set), Math.ceil(MAX_CLAIMS / Math.max(1, claimTemplates(set).size)));
  const isOrdered = !isParallel(set);
  const creations: Step[] = [];
  for (let ordinal = start; ordinal < end && creations.length < burst; ordinal++) {
    const member = byOrdinal.get(ordinal);
    if (member === undefined) yield stepsPerOrdinal(set);
    const step = member === undefined ? creation(observed, ordinal) : undefined;
    if (step !== undefined) creations.push(step);
    if (isOrdered && !isHealthy(observed, member)) return { creations, waitsFor: ordinal };
  }
  return { creations, waitsFor: Infinity };
}

/** Decides what becomes of each pod first, and then makes one step for each. */
export function* planStatefulSet(observed: Observed): Sliced<Step[]> {
  const { set } = observed;
  const members = observed.members.toSorted(highestFirst);
  const { start, end } = ordinalRange(set);
  const { replicas = [], surplus = [] } = Object.groupBy(members, ({ ordinal }) =>
    ordinal >= start && ordinal < end ? 'replicas' : 'surplus',
  );
  const { creations, waitsFor } = yield* scaleUp(observed);
  const finished = replicas.filter((one) => !one.isRunningAndReady && one.ordinal <= waitsFor && isTerminal(one.pod));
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
  const isUsual = hasUsualOwners(set);
  const isSettled = (member: Member): boolean =>
    member.isRunningAndReady &&
    !doomed.has(member) &&
    !mismatched.has(member) &&
    member.hasStorage &&
    member.claimKeys.every((key) => isUsual(observed.claims.get(key)));
  const steps: Step[] = [];
  for (const member of [...replicas.filter((one) => !isSettled(one)), ...surplus]) {
    yield stepsPerOrdinal(set);
    const step = stepOf(member, isInRange(set, member.ordinal) ? member.ordinal <= waitsFor : isComplete);
    const hasWrites = step.pod !== undefined || step.required.length + step.independent.length > 0;
    if (hasWrites && steps.push(step) >= BURST) break;
  }
  return [...creations, ...steps];
}
