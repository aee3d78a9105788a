/** The containers of a simulated pod, and the status of each. */
import { createHash } from 'node:crypto';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import { containerStatusesOf, SANDBOX_READY } from '../../../apiserver/resources/pod-warnings.ts';
import { at, condition, int, mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { firstByKey } from '../../../util/lists.ts';
import { conditionsOf, stamp, timeOf } from '../nodes/objects.ts';
import { podLabel } from './container-checks.ts';

const RUNTIME = 'simulated://';

export interface Exit {
  exitCode: number;
  reason: string;
}

export const COMPLETED: Exit = { exitCode: 0, reason: 'Completed' };

export interface Container {
  name: string;
  role: 'init' | 'sidecar' | 'main' | 'ephemeral';
  spec: JsonObject;
  /** Its last status. */
  before: JsonObject | undefined;
  /** How its last run ends, if that makes way for another, as for a new image. */
  interruption: Exit | undefined;
  hasStarted: boolean;
  /** It has passed every check. */
  isSettled: boolean;
}

export type Activity =
  | { state: 'running'; ready: boolean; started: boolean }
  /** A run has just ended, or had ended before, and the container will be restarted. An endless loop has `minRestarts`. */
  | { state: 'crashed' | 'backing-off'; exit: Exit; minRestarts: number }
  | { state: 'waiting'; reason: string; message?: string }
  | { state: 'exited'; exit: Exit };

const runOf = (status: JsonObject | undefined): JsonValue | undefined =>
  at(status, 'state', 'running') ?? at(status, 'state', 'terminated');

/** Whether its volumes are mounted and it has its network. */
export const hasSandbox = (pod: KubeObject): boolean =>
  phaseOf(pod) === 'Running' || condition(conditionsOf(pod), SANDBOX_READY)?.status === 'True';

/** Whether a difference from the spec is an edit. A real runtime, as in a copied status, has its own names and amounts. */
export function isComparable(
  { metadata: { generation }, status }: KubeObject,
  before: JsonObject | undefined,
): boolean {
  return (
    (at(status, 'observedGeneration') ?? generation) !== generation || text(before?.containerID).startsWith(RUNTIME)
  );
}

/** In the order in which they start. */
export function podContainers(pod: KubeObject): Container[] {
  const statuses = firstByKey(containerStatusesOf(pod), ({ name }) => name);
  const describe = (spec: JsonObject, role: Container['role']): Container => {
    const before = statuses.get(spec.name);
    const isReplaced =
      at(before, 'state', 'running') !== undefined && before!.image !== spec.image && isComparable(pod, before);
    const hasStarted =
      before === undefined
        ? role !== 'ephemeral' && phaseOf(pod) === 'Running'
        : (runOf(before) !== undefined || before.ready === true) && !isReplaced;
    const isProbed = role !== 'ephemeral' && at(before, 'state', 'running') !== undefined && before!.ready !== true;
    const interruption = isReplaced ? COMPLETED : undefined;
    return { name: text(spec.name), role, spec, before, interruption, hasStarted, isSettled: hasStarted && !isProbed };
  };
  const { initContainers, containers, ephemeralContainers } = mapOf(pod.spec);
  return [
    ...objects(initContainers).map((spec) => describe(spec, spec.restartPolicy === 'Always' ? 'sidecar' : 'init')),
    ...objects(containers).map((spec) => describe(spec, 'main')),
    ...objects(ephemeralContainers).map((spec) => describe(spec, 'ephemeral')),
  ];
}

export const isCrashing = (status: JsonObject | undefined): boolean =>
  at(status, 'state', 'waiting', 'reason') === 'CrashLoopBackOff';

/** Undefined unless this `state` or `lastState` is terminated. */
export function exitOf(state: JsonValue | undefined): Exit | undefined {
  const run = at(state, 'terminated');
  return run === undefined ? undefined : { exitCode: int(at(run, 'exitCode')), reason: text(at(run, 'reason')) };
}

/** Whether a run that begins now follows an earlier one. */
const isRestart = ({ before, interruption }: Container): boolean =>
  interruption !== undefined || (runOf(before) === undefined && size(before?.lastState) > 0);

/** Of its current run, or of the one that would begin now. */
export const restartCountOf = (container: Container): number =>
  int(container.before?.restartCount) + Number(isRestart(container));

/** When its current run began, or would begin now. */
export const startOf = ({ before, interruption }: Container, now: number): number =>
  timeOf((!interruption && at(runOf(before), 'startedAt')) || stamp(now));

const sha256 = (value: string): string => createHash('sha256').update(value).digest('hex');

const terminated = (exit: Exit, run: JsonObject, now: number): JsonObject => ({
  terminated: { ...exit, ...run, finishedAt: stamp(now) },
});

const NEVER_STARTED = {
  terminated: {
    exitCode: 137,
    reason: 'ContainerStatusUnknown',
    message: 'The container could not be located when the pod was terminated',
  },
};

/** The fields that identify a run of the container. */
function identityOf(pod: KubeObject, { name, spec, before }: Container, restartCount: number): JsonObject {
  if (before?.containerID !== undefined && runOf(before) !== undefined && restartCount === before.restartCount)
    return before;
  const image = text(spec.image);
  return {
    name,
    image,
    imageID: image.includes('@') ? image : `${image.replace(/:[^:/]+$/, '')}@sha256:${sha256(image)}`,
    containerID: RUNTIME + sha256(`${pod.metadata.uid} ${name} ${restartCount}`),
    restartCount,
  };
}

/** With `keepsResources`, a resize has not been admitted. */
export function containerStatus(
  pod: KubeObject,
  container: Container,
  activity: Activity,
  now: number,
  keepsResources: boolean,
): JsonObject {
  const { name, role, spec, before, interruption } = container;
  const lastRun = { startedAt: at(runOf(before), 'startedAt'), containerID: before?.containerID };
  const idle = {
    ready: false,
    started: false,
    lastState: interruption ? terminated(interruption, lastRun, now) : (before?.lastState ?? {}),
  };
  const restarts = int(before?.restartCount);
  if (activity.state === 'waiting') {
    const { state: _, ...waiting } = activity;
    return { name, image: spec.image, imageID: '', restartCount: restarts, ...idle, state: { waiting } };
  }
  if (activity.state === 'exited' && at(before, 'state', 'terminated') !== undefined && !interruption) return before!;
  const counted = activity.state === 'backing-off' ? restarts : restartCountOf(container);
  const identity = identityOf(pod, container, Math.max(counted, 'minRestarts' in activity ? activity.minRestarts : 0));
  const created = {
    ...identity,
    ...idle,
    allocatedResources: keepsResources ? before?.allocatedResources : at(spec, 'resources', 'requests'),
    resources: keepsResources ? before?.resources : spec.resources,
  };
  const run = { startedAt: stamp(startOf(container, now)), containerID: identity.containerID };
  if (activity.state === 'running') {
    const { ready, started } = activity;
    return { ...created, ready, started, state: { running: { startedAt: run.startedAt } } };
  }
  const { state, exit } = activity;
  if (activity.state === 'exited')
    return { ...created, ready: role === 'init' && exit.exitCode === 0, state: terminated(exit, run, now) };
  const delay = activity.minRestarts > 0 ? '5m0s' : '1s';
  const message = `back-off ${delay} restarting failed container=${name} pod=${podLabel(pod)}`;
  const last = at(before, 'lastState', 'terminated');
  return {
    ...created,
    state: { waiting: { reason: 'CrashLoopBackOff', message } },
    lastState: state === 'crashed' ? terminated(exit, run, now) : { terminated: { ...mapOf(last), ...exit } },
  };
}

/** The last status of a container whose pod is stopped. */
export function stoppedStatus(pod: KubeObject, container: Container, exit: Exit, now: number): JsonObject {
  const { before } = container;
  if (at(before, 'state', 'waiting') === undefined)
    return containerStatus(pod, { ...container, interruption: undefined }, { state: 'exited', exit }, now, false);
  return { ...before, state: isCrashing(before) && exitOf(before!.lastState) ? before!.lastState : NEVER_STARTED };
}
