/** Decides what becomes of each pending pod, without I/O. */
import { isEnabled } from '../../../machinery/api/features.ts';
import { size } from '../../../machinery/api/fields.ts';
import { WorkExceeded } from '../../../util/work-meter.ts';
import type { Sliced, StepMeter } from '../../runtime/step-meter.ts';
import { fittingNodes, namedNodes, Rejections, rejectionOn } from './filters.ts';
import { type Candidate, type NoPreemption, preempt } from './preemption.ts';
import { bestNode } from './scores.ts';
import type { Snapshot } from './snapshot.ts';
import type { Node, PendingPod, Pod, Shape } from './summaries.ts';
import { type Assignment, claimObstacle, type Reservation, reserve, volumeAssigner } from './volume-binding.ts';

/** About 5 s, for which one pod can hold up the others. */
const MAX_STEPS_PER_POD = 500_000_000;
const TOO_COSTLY = `evaluating this pod's constraints takes more than ${MAX_STEPS_PER_POD} steps; simplify them, or run kube-scheduler to place it.`;

export type Decision = { pod: PendingPod } & (
  | { type: 'bind'; node: string }
  | { type: 'await-volumes'; reservations: Reservation[] }
  | { type: 'preempt'; node: string; message: string; victims: Pod[] }
  | { type: 'wait'; message: string }
);

const createdAt = ({ object }: PendingPod): number => Date.parse(object.metadata.creationTimestamp ?? '');
/** A pod that waits for its volumes is placed already, so the others must see it first. */
const awaitsVolumes = ({ nominated, shape }: PendingPod): number => Number(nominated !== '' && shape.claims.length > 0);
const inQueueOrder = (a: PendingPod, b: PendingPod): number =>
  awaitsVolumes(b) - awaitsVolumes(a) ||
  b.shape.priority - a.shape.priority ||
  a.failedAt - b.failedAt ||
  createdAt(a) - createdAt(b);

/** Why no node needs to be looked at. */
function obstacleOf(snapshot: Snapshot, pod: PendingPod): string | undefined {
  const { shape } = pod;
  const total = snapshot.nodes.size;
  if (total === 0) return 'no nodes available to schedule pods';
  const unsupported = ['resourceClaims', 'schedulingGroup'].find((field) => size(shape.spec[field]) > 0);
  if (unsupported !== undefined)
    return `0/${total} nodes are available: the built-in scheduler cannot evaluate spec.${unsupported}; run kube-scheduler to place this pod.`;
  const reason = namedNodes(shape)?.size === 0 ? 'pod affinity terms conflict' : claimObstacle(snapshot.storage, pod);
  return reason && `0/${total} nodes are available: ${reason}. not found`;
}

function* place(snapshot: Snapshot, pod: PendingPod, node: Node): Sliced<Decision> {
  snapshot.nominate(pod, '');
  snapshot.add(pod, node);
  const assign = yield* volumeAssigner(snapshot.storage, pod.shape);
  const assignments = (yield* assign(node)) as Assignment[];
  if (assignments.length === 0) return { type: 'bind', pod, node: node.name };
  const reservations = assignments.flatMap((one) => reserve(snapshot.storage, one, node));
  return { type: 'await-volumes', pod: { ...pod, nominated: node.name }, reservations };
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

type Choice = { fitting: Node } | { candidate: Candidate; message: string } | NoPreemption;

/** Leaves the snapshot as it was, so that it can be stopped anywhere. */
function* choose(snapshot: Snapshot, pod: PendingPod): Sliced<Choice> {
  yield pod.shape.bytes;
  const obstacle = obstacleOf(snapshot, pod);
  if (obstacle !== undefined) return { message: obstacle, keepsNomination: false };
  const nominated = snapshot.nodes.get(pod.nominated);
  if (nominated !== undefined && (yield* rejectionOn(snapshot, pod, nominated)) === undefined)
    return { fitting: nominated };
  const fitting = yield* fittingNodes(snapshot, pod);
  if (!(fitting instanceof Rejections)) return { fitting: yield* bestNode(snapshot, pod.shape, fitting) };
  const { message } = fitting;
  const found = yield* preempt(snapshot, pod, fitting);
  const namesPlan = isEnabled(snapshot.features, 'SchedulerPreemptionMessages');
  if ('victims' in found) {
    const outcome = `found a potential placement for pod on node ${found.node.name}, preempting ${found.victims.length} victims`;
    return { candidate: found, message: namesPlan ? `${message} preemption: ${outcome}` : message };
  }
  const claims = namesPlan ? '' : 'no new claims to deallocate, ';
  return { ...found, message: `${message} ${claims}preemption: ${found.message}` };
}

/** `tooCostly` has the shapes that have reached the work limit, which are not tried again. */
async function decide(snapshot: Snapshot, pod: PendingPod, meter: StepMeter, tooCostly: Set<Shape>): Promise<Decision> {
  let choice: Choice = {
    message: `0/${snapshot.nodes.size} nodes are available: ${TOO_COSTLY}`,
    keepsNomination: false,
  };
  try {
    if (!tooCostly.has(pod.shape)) choice = await meter.run(choose(snapshot, pod), MAX_STEPS_PER_POD);
  } catch (error) {
    if (!(error instanceof WorkExceeded)) throw error;
    tooCostly.add(pod.shape);
  }
  if ('fitting' in choice) return meter.run(place(snapshot, pod, choice.fitting));
  if ('candidate' in choice) return meter.run(displace(snapshot, pod, choice.candidate, choice.message));
  if (!choice.keepsNomination) snapshot.nominate(pod, '');
  return { type: 'wait', pod, message: choice.message };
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
  tooCostly: Set<Shape> = new Set(),
): AsyncGenerator<Decision> {
  let queue = pending.toSorted(inQueueOrder);
  while (queue.length > 0) {
    await meter.spend(100 * queue.length);
    const waiting: Decision[] = [];
    /** Replicas fail alike while the snapshot stays the same. */
    const failed = new Map<Shape, Decision>();
    let isStale = false;
    for (const pod of queue) {
      const own = meterOf(pod);
      if (own === undefined) continue;
      const before = pod.nominated;
      const decision = (before === '' && failed.get(pod.shape)) || (await decide(snapshot, pod, own, tooCostly));
      if (decision.type !== 'wait' || pod.nominated !== before) {
        failed.clear();
        isStale ||= waiting.length > 0;
      }
      if (decision.type !== 'wait') yield decision;
      else {
        waiting.push({ ...decision, pod });
        if (before === '') failed.set(pod.shape, decision);
      }
    }
    if (!isStale) return yield* waiting;
    queue = waiting.map(({ pod }) => pod);
  }
}
