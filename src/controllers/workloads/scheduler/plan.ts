/** Decides what becomes of each pending pod, without I/O. */
import { isEnabled } from '../../../machinery/api/features.ts';
import { size } from '../../../machinery/api/fields.ts';
import { WorkExceeded } from '../../../util/work-meter.ts';
import type { Sliced, StepMeter } from '../../runtime/step-meter.ts';
import type { Claim } from '../devices/objects.ts';
import { AllocationError } from '../devices/requests.ts';
import { CostlyPods } from './costly-pods.ts';
import { fittingNodes, namedNodes, Rejections, rejectionOn } from './filters.ts';
import { type ClaimPlan, PodClaims } from './pod-claims.ts';
import { type Candidate, type NoPreemption, preempt } from './preemption.ts';
import { bestNode } from './scores.ts';
import type { Snapshot } from './snapshot.ts';
import type { Node, PendingPod, Pod, Shape } from './summaries.ts';
import { type Assignment, claimObstacle, type Reservation, reserve, volumeAssigner } from './volume-binding.ts';

/** About 5 s, for which one pod can hold up the others. */
const MAX_STEPS_PER_POD = 500_000_000;
const TOO_COSTLY = `evaluating this pod's constraints takes more than ${MAX_STEPS_PER_POD} steps; simplify them, or run kube-scheduler to place it.`;

interface Wait {
  message: string;
  /** The cause is a fault in a claim or class, and not a lack of room. */
  isError?: boolean;
  /** A claim that the pod gives up, so that it can get other devices. */
  release?: Claim | undefined;
}

export type Decision = { pod: PendingPod } & (
  | { type: 'bind'; node: string; claims: ClaimPlan | undefined }
  /** The pod has its node, and waits for volumes or for its devices' binding conditions. */
  | { type: 'prepare'; reservations: Reservation[]; claims: ClaimPlan | undefined }
  | { type: 'preempt'; node: string; message: string; victims: Pod[] }
  | ({ type: 'wait' } & Wait)
);

const createdAt = ({ object }: PendingPod): number => Date.parse(object.metadata.creationTimestamp ?? '');
/** A pod that waits for its volumes is placed already, so the others must see it first. */
const awaitsVolumes = ({ nominated, shape }: PendingPod): number => Number(nominated !== '' && shape.claims.length > 0);
const inQueueOrder = (a: PendingPod, b: PendingPod): number =>
  awaitsVolumes(b) - awaitsVolumes(a) ||
  b.shape.priority - a.shape.priority ||
  a.failedAt - b.failedAt ||
  createdAt(a) - createdAt(b);

/** Adds what became of the two ways to make room: releasing a claim, and preemption. */
function withOutcomes(snapshot: Snapshot, message: string, ofClaims: string | undefined, ofPreemption: string): string {
  const isQuiet = isEnabled(snapshot.features, 'SchedulerPreemptionMessages');
  const outcome = ofClaims ?? (isQuiet ? undefined : 'no new claims to deallocate');
  return `${message} ${outcome ? `${outcome}, ` : ''}preemption: ${ofPreemption}`;
}

/** Why no node needs to be looked at. */
function* obstacleOf(snapshot: Snapshot, pod: PendingPod, claims: PodClaims | undefined): Sliced<string | undefined> {
  const { shape } = pod;
  const total = snapshot.nodes.size;
  if (total === 0) return 'no nodes available to schedule pods';
  if (size(shape.spec.schedulingGroup) > 0)
    return `0/${total} nodes are available: the built-in scheduler cannot evaluate spec.schedulingGroup; run kube-scheduler to place this pod.`;
  const reason = namedNodes(shape)?.size === 0 ? 'pod affinity terms conflict' : claimObstacle(snapshot.storage, pod);
  if (reason !== undefined) return `0/${total} nodes are available: ${reason}. not found`;
  const ofClaims = claims && (yield* claims.obstacle());
  const refusal = `0/${total} nodes are available: ${total} Preemption is not helpful for scheduling.`;
  return ofClaims && withOutcomes(snapshot, `0/${total} nodes are available: ${ofClaims}.`, undefined, refusal);
}

function* place(snapshot: Snapshot, pod: PendingPod, devices: PodClaims | undefined, node: Node): Sliced<Decision> {
  snapshot.nominate(pod, '');
  snapshot.add(pod, node);
  const assign = yield* volumeAssigner(snapshot.storage, pod.shape);
  const assignments = (yield* assign(node)) as Assignment[];
  const claims = devices && (yield* devices.assume(node));
  if (assignments.length === 0 && !claims?.awaitsConditions) return { type: 'bind', pod, node: node.name, claims };
  const reservations = assignments.flatMap((one) => reserve(snapshot.storage, one, node));
  return { type: 'prepare', pod: { ...pod, nominated: node.name }, reservations, claims };
}

/** The victims hold their room until they are gone. Pods of lower priority lose their nomination. */
function* displace(
  snapshot: Snapshot,
  pod: PendingPod,
  { node, victims }: Candidate,
  message: string,
): Sliced<Decision> {
  const running = victims.filter(({ terminating }) => !terminating);
  for (const victim of running) {
    yield 0;
    snapshot.remove(victim, node);
    snapshot.add({ ...victim, terminating: true, preempted: true }, node);
  }
  for (const other of node.nominees) if (other.shape.priority < pod.shape.priority) snapshot.nominate(other, '');
  snapshot.nominate(pod, node.name);
  return { type: 'preempt', pod, node: node.name, message, victims: running };
}

type Choice = { fitting: Node } | { candidate: Candidate; message: string } | (NoPreemption & Wait);

function outcomeOfClaims({ features }: Snapshot, claims: PodClaims | undefined): string | undefined {
  const release = claims?.releasable;
  if (release !== undefined) return `${release.isExtended ? 'deletion' : 'deallocation'} of ResourceClaim completed`;
  return claims && !isEnabled(features, 'SchedulerPreemptionMessages') ? 'still not schedulable' : undefined;
}

/** Leaves the snapshot as it was, so that it can be stopped anywhere. */
function* choose(snapshot: Snapshot, pod: PendingPod, claims: PodClaims | undefined): Sliced<Choice> {
  yield pod.shape.bytes;
  const obstacle = yield* obstacleOf(snapshot, pod, claims);
  if (obstacle !== undefined) return { message: obstacle, keepsNomination: false };
  const nominated = snapshot.nodes.get(pod.nominated);
  if (nominated !== undefined && (yield* rejectionOn(snapshot, pod, nominated)) === undefined)
    return { fitting: nominated };
  const fitting = yield* fittingNodes(snapshot, pod);
  if (!(fitting instanceof Rejections)) return { fitting: yield* bestNode(snapshot, pod, fitting) };
  const { message } = fitting;
  const [release, ofClaims] = [claims?.releasable, outcomeOfClaims(snapshot, claims)];
  const found = yield* preempt(snapshot, pod, fitting);
  if ('victims' in found) {
    const namesPlan = isEnabled(snapshot.features, 'SchedulerPreemptionMessages');
    const outcome = `found a potential placement for pod on node ${found.node.name}, preempting ${found.victims.length} victims`;
    return { candidate: found, message: namesPlan ? `${message} preemption: ${outcome}` : message };
  }
  const waitsForVictims = found.keepsNomination && pod.shape.spec.preemptionPolicy !== 'Never';
  if (waitsForVictims) return { ...found, message: withOutcomes(snapshot, message, undefined, found.message) };
  return { ...found, message: withOutcomes(snapshot, message, ofClaims, found.message), release };
}

/** A pod that reaches the work limit is added to `costly`, and not tried again. */
async function chooseWithinLimits(
  snapshot: Snapshot,
  pod: PendingPod,
  claims: PodClaims | undefined,
  meter: StepMeter,
  costly: CostlyPods,
): Promise<Choice> {
  try {
    pod.claims = claims;
    if (!costly.has(pod, claims)) return await meter.run(choose(snapshot, pod, claims), MAX_STEPS_PER_POD);
  } catch (error) {
    if (error instanceof AllocationError) {
      const message = `running "DynamicResources" filter plugin: ${error.message}`;
      return { message, keepsNomination: false, isError: true };
    }
    if (!(error instanceof WorkExceeded)) throw error;
    costly.add(pod, claims);
  } finally {
    pod.claims = undefined;
  }
  const message = `0/${snapshot.nodes.size} nodes are available: ${TOO_COSTLY}`;
  return { message, keepsNomination: false };
}

async function decide(
  snapshot: Snapshot,
  pod: PendingPod,
  claims: PodClaims | undefined,
  meter: StepMeter,
  costly: CostlyPods,
): Promise<Decision> {
  const choice = await chooseWithinLimits(snapshot, pod, claims, meter, costly);
  if ('fitting' in choice) return meter.run(place(snapshot, pod, claims, choice.fitting));
  if ('candidate' in choice) return meter.run(displace(snapshot, pod, choice.candidate, choice.message));
  const { keepsNomination, ...wait } = choice;
  if (!keepsNomination) snapshot.nominate(pod, '');
  return { type: 'wait', pod, ...wait };
}

/**
 * One decision for each pod that `meterOf` has a meter for. A pod waits only once no other can be placed, since that one
 * may be what it needs.
 */
export async function* plan(
  snapshot: Snapshot,
  pending: readonly PendingPod[],
  meter: StepMeter,
  meterOf: (pod: PendingPod) => StepMeter | undefined = () => meter,
  costly: CostlyPods = new CostlyPods(snapshot.devices),
): AsyncGenerator<Decision> {
  let queue = pending.toSorted(inQueueOrder);
  while (queue.length > 0) {
    await meter.spend(100 * queue.length);
    const waiting: Decision[] = [];
    /** Replicas with the same kind of claims fail alike while the snapshot stays the same. */
    const failed = new Map<Shape, { kind: string | undefined; decision: Decision }>();
    let isStale = false;
    for (const pod of queue) {
      const own = meterOf(pod);
      if (own === undefined) continue;
      const [before, claims] = [pod.nominated, PodClaims.of(snapshot.devices, pod)];
      const [kind, known] = [claims?.kind, before === '' ? failed.get(pod.shape) : undefined];
      if (kind !== undefined) await own.spend(200 + (kind.length >> 2));
      const decision = known && known.kind === kind ? known.decision : await decide(snapshot, pod, claims, own, costly);
      if (decision.type !== 'wait' || pod.nominated !== before) {
        failed.clear();
        isStale ||= waiting.length > 0;
      }
      if (decision.type !== 'wait') yield decision;
      else {
        waiting.push({ ...decision, pod });
        if (before === '' && !decision.isError && !decision.release) failed.set(pod.shape, { kind, decision });
      }
    }
    if (!isStale) return yield* waiting;
    queue = waiting.map(({ pod }) => pod);
  }
}
