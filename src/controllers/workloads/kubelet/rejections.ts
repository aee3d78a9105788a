/**
 * Fails a pod that its node does not admit. Its controller replaces it at once and without end, so repeats are slowed down.
 * The note for that is the kubelet's only one, and is safe to lose.
 */

import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { KUBELET, type Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { mapOf } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { stamp, timeOf } from '../nodes/objects.ts';
import { fingerprint } from '../uptime.ts';
import { writeStatus } from './writes.ts';

const NOTE = 'rejections';
const MAX_OWNERS = 256;
const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 300_000;
/** A StatefulSet that has been corrected waits for its last pod. */
const MAX_STATEFUL_DELAY_MS = 20_000;

/** The latest come last. */
type Streaks = [owner: string, { first: number; last: number }][];

const readStreaks = async ({ notes, now }: ControllerClient): Promise<Streaks> =>
  (await notes.get<Streaks>(NOTE))?.filter(([, { last }]) => now - last < 2 * MAX_DELAY_MS) ?? [];

/** Tells by its uid whether a controller's pods have lately been rejected. */
export async function rejectedOwners(cluster: ControllerClient): Promise<(uid: string | undefined) => boolean> {
  const streaks = new Map(await readStreaks(cluster));
  return (uid) => streaks.has(fingerprint(uid));
}

/** A pod waits as long as its owner's pods have been rejected. Returns how much of that is left. */
async function delayOf(cluster: ControllerClient, pod: KubeObject): Promise<number> {
  const [owner, { now }] = [controllerOf(pod), cluster];
  if (owner === undefined) return 0;
  const id = fingerprint(owner.uid);
  const streaks = new Map(await readStreaks(cluster));
  const [first, createdAt] = [streaks.get(id)?.first ?? now, timeOf(pod.metadata.creationTimestamp)];
  const longest = owner.kind === 'StatefulSet' ? MAX_STATEFUL_DELAY_MS : MAX_DELAY_MS;
  const left = createdAt + Math.min(Math.max(createdAt - first, MIN_DELAY_MS), longest) - now;
  if (left > 0) return left;
  streaks.delete(id);
  await cluster.notes.set(NOTE, [...streaks.set(id, { first, last: now })].slice(-MAX_OWNERS));
  return 0;
}

export async function rejectPod(
  cluster: ControllerClient,
  pod: KubeObject,
  { reason, message }: Problem,
): Promise<Outcome> {
  cluster.requireConfirmedReads();
  await warn(cluster, pod, { component: KUBELET, reason, message, once: true });
  const delay = await delayOf(cluster, pod);
  if (delay > 0) return { again: delay };
  const failure = { phase: 'Failed', reason, message: `Pod was rejected: ${message}`, startTime: stamp(cluster.now) };
  await writeStatus(cluster, pod, { ...mapOf(pod.status), observedGeneration: pod.metadata.generation, ...failure });
  return 'done';
}
