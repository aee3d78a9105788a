/** Decides what becomes of each pending pod, without I/O. */
import { isEnabled } from '../../../machinery/api/features.ts';
import { size } from '../../../machinery/api/fields.ts';
import { describeRejections, filterFor, namedNodes } from './filters.ts';
import { type Candidate, preempt } from './preemption.ts';
import { bestNode } from './scores.ts';
import type { Rejection, Snapshot } from './snapshot.ts';
import type { Node, PendingPod, Pod, Shape } from './summaries.ts';
import { type Assignment, claimObstacle, type Reservation, reserve, volumeAssigner } from './volume-binding.ts';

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

function place(snapshot: Snapshot, pod: PendingPod, node: Node): Decision {
  snapshot.nominate(pod, '');
  snapshot.add(pod, node);
  const assignments = volumeAssigner(snapshot.storage, pod.shape)(node) as Assignment[];
  if (assignments.length === 0) return { type: 'bind', pod, node: node.name };
  const reservations = assignments.flatMap((one) => reserve(snapshot.storage, one, node));
  return { type: 'await-volumes', pod: { ...pod, nominated: node.name }, reservations };
}

/** The victims hold their room until they are gone. Pods of lower priority lose their nomination. */
function displace(snapshot: Snapshot, pod: PendingPod, { node, victims }: Candidate, message: string): Decision {
  const running = victims.filter(({ terminating }) => !terminating);
  for (const victim of running) {
    snapshot.remove(victim, node);
    snapshot.add({ ...victim, terminating: true, preempted: true }, node);
  }
  for (const other of node.nominees) if (other.shape.priority < pod.shape.priority) snapshot.nominate(other, '');
  snapshot.nominate(pod, node.name);
  return { type: 'preempt', pod, node: node.name, message, victims: running };
}

function decide(snapshot: Snapshot, pod: PendingPod): Decision {
  const obstacle = obstacleOf(snapshot, pod);
  if (obstacle !== undefined) {
    snapshot.nominate(pod, '');
    return { type: 'wait', pod, message: obstacle };
  }
  const filter = filterFor(snapshot, pod);
  const nominated = snapshot.nodes.get(pod.nominated);
  if (nominated !== undefined && filter(nominated) === undefined) return place(snapshot, pod, nominated);
  const fitting: Node[] = [];
  const rejections = new Map<Node, Rejection>();
  for (const node of snapshot.nodes.values()) {
    const rejection = filter(node);
    if (rejection === undefined) fitting.push(node);
    else rejections.set(node, rejection);
  }
  if (fitting.length > 0) return place(snapshot, pod, bestNode(snapshot, pod.shape, fitting));
  const message = describeRejections([...rejections.values()]);
  const found = preempt(snapshot, pod, rejections);
  const namesPlan = isEnabled(snapshot.features, 'SchedulerPreemptionMessages');
  if ('victims' in found) {
    const outcome = `found a potential placement for pod on node ${found.node.name}, preempting ${found.victims.length} victims`;
    return displace(snapshot, pod, found, namesPlan ? `${message} preemption: ${outcome}` : message);
  }
  if (!found.keepsNomination) snapshot.nominate(pod, '');
  const claims = namesPlan ? '' : 'no new claims to deallocate, ';
  return { type: 'wait', pod, message: `${message} ${claims}preemption: ${found.message}` };
}

/** One decision for each pod. A pod waits only once no other can be placed, since that one may be what it needs. */
export function* plan(snapshot: Snapshot, pending: readonly PendingPod[]): Generator<Decision> {
  let queue = pending.toSorted(inQueueOrder);
  while (queue.length > 0) {
    const waiting: Decision[] = [];
    /** Replicas fail alike while the snapshot stays the same. */
    const failed = new Map<Shape, Decision>();
    let isStale = false;
    for (const pod of queue) {
      const before = pod.nominated;
      const decision = (before === '' && failed.get(pod.shape)) || decide(snapshot, pod);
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
