/** The status that a kubelet would report for a simulated pod. */
import { createHash } from 'node:crypto';
import { parseDuration } from '../../../apiserver/request/numbers.ts';
import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE, SIMULATE_DURATION } from '../../../machinery/meta/simulation.ts';
import { firstByKey } from '../../../util/lists.ts';
import { conditionsOf, stamp, timeOf, withCondition } from './objects.ts';

/** A crash loop is reported at its longest back-off, which is also where a Job's default limit is reached. */
const CRASH_RESTARTS = 6;
/** Without a duration, a pod that finishes runs until the next second, so that large Jobs stay fast. */
const MOMENT_MS = 1_000;
/** It also lasts this long after its submission: Helm fails if a hook is gone before it begins to watch. */
const VISIBLE_MS = 3_000;
const BEHAVIOURS = ['', 'run', 'unready', 'fail'];

/** What all containers of a pod are doing. */
type Activity =
  | { state: 'running'; ready: boolean }
  | { state: 'crashing' }
  | { state: 'invalid'; message: string }
  | { state: 'exited'; code: number; reason?: string; message?: string };

function activityOf(
  pod: KubeObject,
  startedAt: number,
  submittedAt: number,
  now: number,
): { activity: Activity; due?: number } {
  const spec = mapOf(pod.spec);
  const { [SIMULATE]: behaviour = '', [SIMULATE_DURATION]: durationText } = pod.metadata.annotations ?? {};
  const isServer = spec.restartPolicy === 'Always';
  // A server exits cleanly on SIGTERM. An interrupted task must not count as completed.
  if (isDeleting(pod)) return { activity: { state: 'exited', code: isServer ? 0 : 143 } };
  const deadline = startedAt + (int(spec.activeDeadlineSeconds) || Infinity) * 1000;
  if (deadline <= now) {
    const message = 'Pod was active on the node longer than the specified deadline';
    return { activity: { state: 'exited', code: 137, reason: 'DeadlineExceeded', message } };
  }
  const until = (activity: Activity, end = Infinity): { activity: Activity; due: number } => ({
    activity,
    due: Math.min(end, deadline),
  });
  const duration = parseDuration(durationText ?? '0s');
  if (!BEHAVIOURS.includes(behaviour))
    return until({ state: 'invalid', message: `the annotation ${SIMULATE} must be fail, unready or run` });
  if (typeof duration !== 'number' || duration < 0)
    return until({ state: 'invalid', message: `the annotation ${SIMULATE_DURATION} must be a duration such as 30s` });
  const exits = behaviour === 'fail' || (behaviour === '' && !isServer);
  // A pod that is to crash must not be Ready first, or its rollout would go on.
  const crashes = behaviour === 'fail' && spec.restartPolicy !== 'Never';
  const byDefault = crashes ? startedAt : Math.max(startedAt + MOMENT_MS, submittedAt + VISIBLE_MS);
  const exitsAt = durationText === undefined ? byDefault : startedAt + duration;
  const end = exits ? exitsAt : Infinity;
  if (now < end) return until({ state: 'running', ready: behaviour !== 'unready' }, end);
  if (crashes) return until({ state: 'crashing' });
  return { activity: { state: 'exited', code: behaviour === 'fail' ? 1 : 0 } };
}

const sha256 = (value: string): string => createHash('sha256').update(value).digest('hex');

function containerStatus(
  pod: KubeObject,
  container: JsonObject,
  before: JsonObject | undefined,
  activity: Activity,
  now: number,
): JsonObject {
  const [name, image] = [text(container.name), text(container.image)];
  const idle = { name, image, imageID: '', ready: false, started: false, restartCount: 0, lastState: {} };
  if (activity.state === 'invalid')
    return { ...idle, state: { waiting: { reason: 'CreateContainerConfigError', message: activity.message } } };
  const previous = at(before, 'state', 'running') ?? at(before, 'state', 'terminated');
  if (activity.state === 'exited' && at(before, 'state', 'terminated') !== undefined) return before!;
  const isRestarted = activity.state === 'running' && previous !== undefined && before!.image !== image;
  const counted = int(before?.restartCount) + Number(isRestarted);
  const restartCount = activity.state === 'crashing' ? Math.max(counted, CRASH_RESTARTS) : counted;
  const containerID = `simulated://${sha256(`${pod.metadata.uid} ${name} ${restartCount}`)}`;
  const startedAt = (!isRestarted && at(previous, 'startedAt')) || stamp(now);
  const exit = (exitCode: number): JsonObject => ({
    terminated: {
      exitCode,
      reason: exitCode === 0 ? 'Completed' : 'Error',
      startedAt,
      finishedAt: stamp(now),
      containerID,
    },
  });
  const created = {
    ...idle,
    imageID: image.includes('@') ? image : `${image.replace(/:[^:/]+$/, '')}@sha256:${sha256(image)}`,
    containerID,
    restartCount,
    lastState: isRestarted ? exit(0) : (before?.lastState ?? {}),
    allocatedResources: at(container, 'resources', 'requests'),
    resources: container.resources,
  };
  if (activity.state === 'exited') return { ...created, state: exit(activity.code) };
  if (activity.state === 'running')
    return { ...created, ready: activity.ready, started: true, state: { running: { startedAt } } };
  const { name: podName, namespace, uid } = pod.metadata;
  const message = `back-off 5m0s restarting failed container=${name} pod=${podName}_${namespace}(${uid})`;
  const wasCrashing = at(before, 'state', 'waiting', 'reason') === 'CrashLoopBackOff';
  return {
    ...created,
    state: { waiting: { reason: 'CrashLoopBackOff', message } },
    lastState: wasCrashing ? before!.lastState : exit(1),
  };
}

const COMPLETED: Activity = { state: 'exited', code: 0 };
const isSidecar = ({ restartPolicy }: JsonObject): boolean => restartPolicy === 'Always';

function containerStatuses(pod: KubeObject, activity: Activity, now: number): JsonObject {
  const statuses = (list: string, field: string, activityOf: (container: JsonObject) => Activity): JsonObject[] => {
    const before = firstByKey(objects(at(pod, 'status', field)), ({ name }) => name);
    return objects(at(pod, 'spec', list)).map((container) =>
      containerStatus(pod, container, before.get(container.name), activityOf(container), now),
    );
  };
  const helper = (ready: boolean): Activity => (activity.state === 'exited' ? COMPLETED : { state: 'running', ready });
  const specs = objects(at(pod, 'spec', 'initContainers'));
  const init = statuses('initContainers', 'initContainerStatuses', (one) =>
    isSidecar(one) ? helper(true) : COMPLETED,
  );
  const ephemeral = statuses('ephemeralContainers', 'ephemeralContainerStatuses', () => helper(false));
  return {
    containerStatuses: statuses('containers', 'containerStatuses', () => activity),
    ...(init.length > 0 && {
      initContainerStatuses: init.map((one, i) => (isSidecar(specs[i]!) ? one : { ...one, ready: true })),
    }),
    ...(ephemeral.length > 0 && { ephemeralContainerStatuses: ephemeral }),
  };
}

const TRUE = { status: 'True' };

function containersReady(pod: KubeObject, activity: Activity): JsonObject {
  if (activity.state === 'running' && activity.ready) return TRUE;
  if (activity.state === 'exited')
    return { status: 'False', reason: activity.code === 0 ? 'PodCompleted' : 'PodFailed' };
  const names = objects(at(pod, 'spec', 'containers')).map(({ name }) => text(name));
  return {
    status: 'False',
    reason: 'ContainersNotReady',
    message: `containers with unready status: [${names.join(' ')}]`,
  };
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

function podConditions(pod: KubeObject, activity: Activity, now: number): JsonObject[] {
  const containers = containersReady(pod, activity);
  const own = {
    PodReadyToStartContainers: { status: activity.state === 'exited' ? 'False' : 'True' },
    Initialized: activity.state === 'exited' && activity.code === 0 ? { ...TRUE, reason: 'PodCompleted' } : TRUE,
    Ready: containers === TRUE ? gatesReady(pod) : containers,
    ContainersReady: containers,
    PodScheduled: TRUE,
  };
  const observedGeneration = pod.metadata.generation;
  return Object.entries(own).reduce(
    (conditions, [type, rest]) =>
      withCondition(conditions, { type, observedGeneration, lastProbeTime: null, ...rest }, now),
    conditionsOf(pod),
  );
}

function phaseOf(activity: Activity): string {
  if (activity.state === 'exited') return activity.code === 0 ? 'Succeeded' : 'Failed';
  return activity.state === 'invalid' ? 'Pending' : 'Running';
}

export interface Addresses {
  host: readonly string[];
  pod: readonly string[];
}

/** For a pod that has not finished. `due` is when the status changes next. */
export function simulatedStatus(
  pod: KubeObject,
  addresses: Addresses,
  submittedAt: number,
  now: number,
): { status: JsonObject; due: number } {
  const before = mapOf(pod.status);
  const startTime = before.startTime ?? stamp(now);
  const { activity, due = Infinity } = activityOf(pod, timeOf(startTime), submittedAt, now);
  const status = {
    ...before,
    observedGeneration: pod.metadata.generation,
    phase: phaseOf(activity),
    ...(activity.state === 'exited' && activity.reason && { reason: activity.reason, message: activity.message }),
    startTime,
    ...(addresses.host.length > 0 && { hostIP: addresses.host[0], hostIPs: addresses.host.map((ip) => ({ ip })) }),
    ...(addresses.pod.length > 0 && { podIP: addresses.pod[0], podIPs: addresses.pod.map((ip) => ({ ip })) }),
    conditions: podConditions(pod, activity, now),
    ...containerStatuses(pod, activity, now),
  };
  return { status, due };
}
