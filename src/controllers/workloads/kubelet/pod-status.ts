/** The status that a kubelet would report for a simulated pod. */
import { isDeleting, isTerminal, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { lineOf, type Problem, SANDBOX_READY, WARNINGS } from '../../../apiserver/resources/pod-warnings.ts';
import { at, int, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { firstByKey } from '../../../util/lists.ts';
import { conditionsOf, stamp, timeOf, withCondition } from '../nodes/objects.ts';
import { planContainers, type Step, type Times } from './activities.ts';
import { type Container, containerStatus, podContainers, stoppedStatus } from './containers.ts';
import type { Verdict } from './verdict.ts';

const TRUE = { status: 'True' };
const PAST_DEADLINE = {
  reason: 'DeadlineExceeded',
  message: 'Pod was active on the node longer than the specified deadline',
};

export interface Situation extends Times {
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
  { verdict: { holds, warnings }, resize, now }: Situation,
): JsonObject[] {
  const ready = containersReady(phase, containers);
  const sandbox = holds.length > 0 ? { status: 'False', message: listed(holds) } : TRUE;
  const own: Record<string, JsonObject | undefined> = {
    [SANDBOX_READY]: phase === 'Succeeded' || phase === 'Failed' ? { status: 'False' } : sandbox,
    Initialized: initialized(phase, containers),
    Ready: ready === TRUE ? gatesReady(pod) : ready,
    ContainersReady: ready,
    PodScheduled: TRUE,
    PodResizePending: resize && { ...TRUE, ...resize },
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

function statusLists(containers: readonly Reported[]): JsonObject {
  const lists = Map.groupBy(containers, ({ role }) => STATUS_FIELDS[role]);
  return Object.fromEntries([...lists].map(([field, list]) => [field, list.map(({ status }) => status)]));
}

/** Undefined unless the pod is being stopped. */
function exitCodeOf(pod: KubeObject, kill: Problem | undefined): number | undefined {
  // A server exits cleanly on SIGTERM. An interrupted task must not count as completed.
  if (isDeleting(pod)) return at(pod, 'spec', 'restartPolicy') === 'Always' ? 0 : 143;
  return kill && 137;
}

/** For a pod that has not finished. `due` is when the status changes next. */
export function simulatedStatus(
  pod: KubeObject,
  situation: Situation,
): { status: JsonObject; due: number; steps: Step[] } {
  const { hostIPs, podIPs, verdict, resize, now } = situation;
  const before = mapOf(pod.status);
  const startTime = before.startTime ?? stamp(now);
  const deadline = timeOf(startTime) + (int(at(pod, 'spec', 'activeDeadlineSeconds')) || Infinity) * 1000;
  const kill = deadline <= now && !isDeleting(pod) ? PAST_DEADLINE : situation.kill;
  const exitCode = exitCodeOf(pod, kill);
  const all = podContainers(pod);
  const steps = exitCode === undefined ? planContainers(pod, all, verdict, situation) : [];
  const containers = all.map((one, i) => ({
    ...one,
    status:
      exitCode === undefined
        ? containerStatus(pod, one, steps[i]!.activity, now, resize !== undefined)
        : stoppedStatus(pod, one, exitCode, now),
  }));
  const outcome = kill ? { phase: 'Failed', ...kill } : { phase: phaseFor(pod, containers) };
  const status = {
    ...before,
    observedGeneration: pod.metadata.generation,
    ...outcome,
    startTime,
    hostIP: hostIPs[0],
    hostIPs: hostIPs.map((ip) => ({ ip })),
    ...(podIPs.length > 0 && { podIP: podIPs[0], podIPs: podIPs.map((ip) => ({ ip })) }),
    conditions: podConditions(pod, outcome.phase, containers, situation),
    ...statusLists(containers),
  };
  const due = steps.reduce((first, step) => Math.min(first, step.due ?? Infinity), deadline);
  return { status, steps, due: isTerminal({ ...pod, status }) ? Infinity : due };
}
