/** The statuses and events that the simulated kubelet writes. */

import { isDeleting, isShutDown, isTerminal } from '../../../apiserver/resources/controlled.ts';
import {
  KUBELET,
  lineOf,
  problemLines,
  RESOLVED,
  SANDBOX_READY,
  WARNINGS,
  WORKLOAD,
  workloadOf,
} from '../../../apiserver/resources/pod-warnings.ts';
import { STOPPED_REASON } from '../../../apiserver/resources/simulation/stopped.ts';
import { at, condition, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import { tryWrite } from '../../runtime/write.ts';
import { conditionsOf, withCondition } from '../nodes/objects.ts';
import { pods } from '../pods.ts';
import type { Step } from './activities.ts';
import { podLabel } from './container-checks.ts';
import { isCrashing } from './containers.ts';
import type { Finding } from './findings.ts';
import { type Situation, simulatedStatus } from './pod-status.ts';
import type { Resident } from './residents.ts';
import { isResizing, resizeEvent } from './resize.ts';
import { distinct, type Verdict } from './verdict.ts';

const STATE = { component: KUBELET, once: true };
const PREEMPTED = { reason: 'Preempting', message: 'Preempted in order to admit critical pod' };

/** Also ends a deletion. */
export async function writeStatus(
  cluster: ControllerClient,
  pod: KubeObject,
  status: JsonObject | undefined,
): Promise<void> {
  await tryWrite(cluster, pod, KUBELET, async () => {
    try {
      if (status !== undefined) await cluster.updateStatus(pods, pod, status);
    } catch (error) {
      // A finalizer's owner waits for the final status. Otherwise a rejected status must not keep the pod.
      if (!isDeleting(pod) || pod.metadata.finalizers?.length) throw error;
    }
    // A deletion cannot be taken back, so no newer state of the pod could speak against this.
    if (isDeleting(pod) && !isShutDown(pod)) await cluster.delete(pods, pod, { gracePeriodSeconds: 0 }, []);
  });
}

/** A pod that keeps its status gets back what a stop of the simulation took. */
export async function resumeKeptPod(cluster: ControllerClient, pod: KubeObject): Promise<void> {
  const { reason, message: _, ...ready } = condition(conditionsOf(pod), 'Ready') ?? {};
  if (reason !== STOPPED_REASON) return;
  const conditions = withCondition(conditionsOf(pod), { ...ready, status: 'True' }, cluster.now);
  await writeStatus(cluster, pod, { ...mapOf(pod.status), conditions });
}

export async function preemptPod(cluster: ControllerClient, { id }: Resident, situation: Situation): Promise<void> {
  cluster.requireConfirmedReads();
  const pod = await cluster.getItem(pods, id);
  if (pod === undefined || isTerminal(pod)) return;
  const { status } = simulatedStatus(pod, {
    ...situation,
    podIPs: [],
    verdict: { holds: [], failures: new Map() },
    kill: PREEMPTED,
  });
  await cluster.updateStatus(pods, pod, status);
  await warn(cluster, pod, { ...STATE, ...PREEMPTED });
}

/** A kubelet follows these with an event that names only the reason. */
const IMAGE_REASONS = ['InvalidImageName', 'ImagePullBackOff', 'ErrImageNeverPull'];

/** The events of a container's failure, unless its status already shows it. */
function failureEvents({ container: { before, hasStarted }, failure }: Step): Finding[] {
  if (failure === undefined) return [];
  const { waiting } = failure;
  const isShown = waiting === undefined ? hasStarted : at(before, 'state', 'waiting', 'message') === waiting.message;
  if (isShown) return [];
  return waiting !== undefined && IMAGE_REASONS.includes(waiting.reason)
    ? [failure, { ...failure, isOfVolume: false, reason: 'Failed', message: `Error: ${waiting.reason}` }]
    : [failure];
}

function backOffEvents(pod: KubeObject, { container: { name, before }, activity }: Step): Finding[] {
  if (activity.state !== 'crashed' || isCrashing(before)) return [];
  const message = `Back-off restarting failed container ${name} in pod ${podLabel(pod)}`;
  return [{ reason: 'BackOff', message, effect: 'none', container: name }];
}

function eventOf({ spec }: KubeObject, { reason, message, container, isOfVolume }: Finding): EventText {
  const list = ['containers', 'initContainers', 'ephemeralContainers'].find((field) =>
    objects(at(spec, field)).some(({ name }) => name === container),
  );
  return { ...STATE, reason, message, fieldPath: list && !isOfVolume ? `spec.${list}{${container}}` : undefined };
}

async function recordChanges(
  cluster: ControllerClient,
  pod: KubeObject,
  { holds, warnings }: Verdict,
  steps: readonly Step[],
): Promise<void> {
  const [held, warned] = [problemLines(pod, SANDBOX_READY), problemLines(pod, WARNINGS)];
  for (const finding of distinct([
    ...holds.filter((one) => !held.includes(lineOf(one))),
    ...steps.flatMap((step) => [...failureEvents(step), ...(step.probing?.events ?? []), ...backOffEvents(pod, step)]),
  ]))
    await (finding.reason === 'Killing' ? inform : warn)(cluster, pod, eventOf(pod, finding));
  if (warnings === undefined) return;
  const annotations = { [WORKLOAD]: workloadOf(pod) };
  for (const finding of warnings.filter((one) => !warned.includes(lineOf(one))))
    await warn(cluster, pod, { ...eventOf(pod, finding), annotations });
  const resolved = warned.filter((line) => !warnings.some((one) => lineOf(one) === line));
  for (const event of distinct(resolved.map((message) => ({ reason: RESOLVED, message }))))
    await inform(cluster, pod, { ...STATE, ...event });
}

async function recordResize(cluster: ControllerClient, pod: KubeObject, { resize }: Situation): Promise<void> {
  if (isDeleting(pod) || !isResizing(pod)) return;
  const shown = condition(conditionsOf(pod), 'PodResizePending');
  if (resize === undefined) await inform(cluster, pod, { ...STATE, ...resizeEvent(pod, resize) });
  else if (shown?.observedGeneration !== pod.metadata.generation)
    await warn(cluster, pod, { ...STATE, ...resizeEvent(pod, resize) });
}

/** Returns when the status changes next. */
export async function runPod(cluster: ControllerClient, pod: KubeObject, situation: Situation): Promise<number> {
  const { status, due, steps } = simulatedStatus(pod, situation);
  // Before the status, which says that they are recorded.
  await recordChanges(cluster, pod, situation.verdict, steps);
  await recordResize(cluster, pod, situation);
  await writeStatus(cluster, pod, status);
  return due;
}
