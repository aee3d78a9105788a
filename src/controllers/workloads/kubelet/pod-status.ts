/** The status that a kubelet would report for a simulated pod. */

import { isDeleting, isTerminal, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { lineOf, type Problem, SANDBOX_READY, WARNINGS } from '../../../apiserver/resources/pod-warnings.ts';
import { scriptOf } from '../../../apiserver/resources/simulation/script.ts';
import { at, int, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { compareText } from '../../../util/go-strings.ts';
import { firstByKey } from '../../../util/lists.ts';
import { conditionsOf, stamp, timeOf, withCondition } from '../nodes/objects.ts';
import { type History, planContainers, type Step, sleepOf } from './activities.ts';
import { COMPLETED, type Container, containerStatus, type Exit, podContainers, stoppedStatus } from './containers.ts';
import { FAILING_PROBES, failingProbes } from './probes.ts';
import { afterResize, podLevelStatus } from './resize.ts';
import { isServer } from './restarts.ts';
import type { Verdict } from './verdict.ts';

const TRUE = { status: 'True' };
const PAST_DEADLINE = {
  reason: 'DeadlineExceeded',
  message: 'Pod was active on the node longer than the specified deadline',
};

export interface Situation extends History {
  /** Whether the API keeps the pod's own resources in its status. */
  reportsResources: boolean;
  hostIPs: readonly string[];
  podIPs: readonly string[];
  verdict: Verdict;
  /** Why a resize is not carried out. */
  resize?: Problem | undefined;
  /** Why the kubelet stops the pod. */
  kill?: Problem;
}

type Reported = Container & { status: JsonObject };

function phaseFor(pod: KubeObject, containers: readonly Reported[]): string {
  if (
    containers.some(({ role, status }) => role === 'init' && int(at(status, 'state', 'terminated', 'exitCode')) !== 0)
  )
    return 'Failed';
  const states = containers.filter(({ role }) => role === 'main').map(({ status }) => mapOf(status.state));
  if (states.every(({ terminated }) => terminated !== undefined))
    return states.every(({ terminated }) => int(at(terminated, 'exitCode')) === 0) ? 'Succeeded' : 'Failed';
  const isWaiting = states.some(({ waiting }) => waiting !== undefined && at(waiting, 'reason') !== 'CrashLoopBackOff');
  return isWaiting && phaseOf(pod) !== 'Running' ? 'Pending' : 'Running';
}

function unlessAny(containers: readonly Reported[], reason: string, adjective: string): JsonObject {
  const names = containers.map(({ name }) => name).join(' ');
  return names === '' ? TRUE : { status: 'False', reason, message: `containers with ${adjective} status: [${names}]` };
}

function initialized(phase: string, containers: readonly Reported[]): JsonObject {
  if (phase === 'Succeeded') return { ...TRUE, reason: 'PodCompleted' };
  if (containers.some(({ role, status }) => role === 'main' && status.containerID !== undefined)) return TRUE;
  const incomplete = containers.filter(
    ({ role, status }) => (role === 'init' && !status.ready) || (role === 'sidecar' && !status.started),
  );
  return unlessAny(incomplete, 'ContainersNotInitialized', 'incomplete');
}

function containersReady(phase: string, containers: readonly Reported[]): JsonObject {
  if (phase === 'Succeeded') return { status: 'False', reason: 'PodCompleted' };
  if (phase === 'Failed') return { status: 'False', reason: 'PodFailed' };
  const unready = containers.filter(({ role, status }) => (role === 'main' || role === 'sidecar') && !status.ready);
  return unlessAny(unready, 'ContainersNotReady', 'unready');
}

function gatesReady(pod: KubeObject): JsonObject {
  const conditions = firstByKey(conditionsOf(pod), ({ type }) => type);
  const faults = objects(at(pod, 'spec', 'readinessGates')).flatMap(({ conditionType }) => {
    const found = conditions.get(conditionType);
    if (found === undefined) return `corresponding condition of pod readiness gate "${conditionType}" does not exist.`;
    if (found.status === 'True') return [];
    return `the status of pod readiness gate "${conditionType}" is not "True", but ${found.status}`;
  });
  return faults.length === 0 ? TRUE : { status: 'False', reason: 'ReadinessGatesNotReady', message: faults.join(', ') };
}

const listed = (problems: readonly Problem[]): string => problems.map(lineOf).join('\n');

function podConditions(
  pod: KubeObject,
  phase: string,
  containers: readonly Reported[],
  { verdict: { holds, warnings }, resize, now, keepsProbeTimes }: Situation,
  hasRestartedAll: boolean,
): JsonObject[] {
  const ready = containersReady(phase, containers);
  const sandbox = holds.length > 0 ? { status: 'False', message: listed(holds) } : TRUE;
  const own: Record<string, JsonObject | undefined> = {
    [SANDBOX_READY]: phase === 'Succeeded' || phase === 'Failed' ? { status: 'False' } : sandbox,
    Initialized: initialized(phase, containers),
    Ready: ready === TRUE ? gatesReady(pod) : ready,
    ContainersReady: ready,
    PodScheduled: TRUE,
    [FAILING_PROBES]: failingProbes({ pod, script: scriptOf(pod), now, keepsProbeTimes }),
    PodResizePending: resize && { ...TRUE, ...resize },
    ...(hasRestartedAll && { AllContainersRestarting: { status: 'False' } }),
    ...(warnings && { [WARNINGS]: warnings[0] && { ...TRUE, reason: warnings[0].reason, message: listed(warnings) } }),
  };
  const observedGeneration = pod.metadata.generation;
  return Object.entries(own).reduce(
    (conditions, [type, rest]) =>
      rest === undefined
        ? conditions.filter((one) => one.type !== type)
        : withCondition(conditions, { type, observedGeneration, lastProbeTime: null, ...rest }, now),
    conditionsOf(pod),
  );
}

const STATUS_FIELDS = {
  init: 'initContainerStatuses',
  sidecar: 'initContainerStatuses',
  main: 'containerStatuses',
  ephemeral: 'ephemeralContainerStatuses',
} as const;

/** A kubelet sorts them by name, except those of init containers. */
function statusLists(containers: readonly Reported[]): JsonObject {
  const lists = Map.groupBy(containers, ({ role }) => STATUS_FIELDS[role]);
  for (const [field, list] of lists) if (field !== STATUS_FIELDS.init) list.sort((a, b) => compareText(a.name, b.name));
  return Object.fromEntries([...lists].map(([field, list]) => [field, list.map(({ status }) => status)]));
}

function exitOnStop(pod: KubeObject, container: Container): Exit {
  if (container.role === 'sidecar' || container.role === 'ephemeral') return COMPLETED;
  if (!isDeleting(pod)) return { exitCode: 137, reason: 'Error' };
  // A server exits cleanly on SIGTERM. An interrupted task must not count as completed.
  return isServer(pod, container) ? COMPLETED : { exitCode: 143, reason: 'Error' };
}

/** How long the `preStop` hooks of the running containers sleep. They run side by side. */
function preStopOf(containers: readonly Container[], graceSeconds: number): number {
  const running = containers.filter(({ before }) => at(before, 'state', 'running') !== undefined);
  return Math.min(
    running.reduce((longest, one) => Math.max(longest, sleepOf(one, 'preStop')), 0),
    graceSeconds * 1000,
  );
}

/** When the containers of a deleted pod have stopped. Until then a kubelet leaves its status as it is. */
export function stopTimeOf(pod: KubeObject): number {
  const grace = int(pod.metadata.deletionGracePeriodSeconds);
  const sleep = preStopOf(podContainers(pod), grace);
  return sleep === 0 ? 0 : timeOf(pod.metadata.deletionTimestamp) - grace * 1000 + sleep;
}

/** For a pod that has not finished. `due` is when the status changes next. */
export function simulatedStatus(
  pod: KubeObject,
  situation: Situation,
): { status: JsonObject; due: number; steps: Step[] } {
  const { hostIPs, podIPs, verdict, resize, now } = situation;
  const [before, spec] = [mapOf(pod.status), mapOf(pod.spec)];
  const startTime = before.startTime ?? stamp(now);
  const all = podContainers(pod).map((one) => (resize === undefined ? afterResize(pod, one) : one));
  const lifetime = (int(spec.activeDeadlineSeconds) || Infinity) * 1000;
  const deadline = timeOf(startTime) + lifetime + preStopOf(all, int(spec.terminationGracePeriodSeconds));
  const kill = deadline <= now && !isDeleting(pod) ? PAST_DEADLINE : situation.kill;
  const plan = kill || isDeleting(pod) ? undefined : planContainers(pod, all, verdict, situation);
  const containers =
    plan?.steps.map(({ container, activity }) => ({
      ...container,
      status: containerStatus(pod, container, activity, now, resize !== undefined),
    })) ?? all.map((one) => ({ ...one, status: stoppedStatus(pod, one, exitOnStop(pod, one), now) }));
  const outcome = kill ? { phase: 'Failed', ...kill } : { phase: phaseFor(pod, containers) };
  const status = {
    ...before,
    observedGeneration: pod.metadata.generation,
    ...outcome,
    startTime,
    hostIP: hostIPs[0],
    hostIPs: hostIPs.map((ip) => ({ ip })),
    ...(podIPs.length > 0 && { podIP: podIPs[0], podIPs: podIPs.map((ip) => ({ ip })) }),
    conditions: podConditions(pod, outcome.phase, containers, situation, plan?.hasRestartedAll === true),
    ...statusLists(containers),
    ...(situation.reportsResources && plan && resize === undefined && podLevelStatus(pod)),
  };
  const steps = plan?.steps ?? [];
  const due = steps.reduce((first, step) => Math.min(first, step.due ?? Infinity), deadline);
  return { status, steps, due: isTerminal({ ...pod, status }) ? Infinity : due };
}
