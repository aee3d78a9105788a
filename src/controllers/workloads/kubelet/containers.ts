/** The containers of a simulated pod, and the status of each. */
import { createHash } from 'node:crypto';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import { containerStatusesOf } from '../../../apiserver/resources/pod-warnings.ts';
import { at, int, mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { firstByKey } from '../../../util/lists.ts';
import { stamp, timeOf } from '../nodes/objects.ts';
import { podLabel } from './container-checks.ts';

/** A crash loop is reported at its longest back-off, which is also where a Job's default limit is reached. */
const CRASH_RESTARTS = 6;
const RUNTIME = 'simulated://';

export interface Container {
  name: string;
  role: 'init' | 'sidecar' | 'main' | 'ephemeral';
  spec: JsonObject;
  /** Its last status. */
  before: JsonObject | undefined;
  /** It ran with another image. */
  isReplaced: boolean;
  hasStarted: boolean;
  /** It has passed every check. */
  isSettled: boolean;
}

export type Activity =
  | { state: 'running'; ready: boolean; started: boolean }
  | { state: 'crashing' }
  | { state: 'waiting'; reason: string; message?: string }
  | { state: 'exited'; code: number };

const runOf = (status: JsonObject | undefined): JsonValue | undefined =>
  at(status, 'state', 'running') ?? at(status, 'state', 'terminated');

/** In the order in which they start. */
export function podContainers(pod: KubeObject): Container[] {
  const statuses = firstByKey(containerStatusesOf(pod), ({ name }) => name);
  const { generation } = pod.metadata;
  const isEdited = (at(pod, 'status', 'observedGeneration') ?? generation) !== generation;
  const describe = (spec: JsonObject, role: Container['role']): Container => {
    const before = statuses.get(spec.name);
    // A real runtime, as in a copied status, has its own names for images.
    const isComparable = isEdited || text(before?.containerID).startsWith(RUNTIME);
    const isReplaced = at(before, 'state', 'running') !== undefined && isComparable && before!.image !== spec.image;
    const hasStarted =
      before === undefined
        ? role !== 'ephemeral' && phaseOf(pod) === 'Running'
        : (runOf(before) !== undefined || before.ready === true) && !isReplaced;
    const isProbed = role !== 'ephemeral' && at(before, 'state', 'running') !== undefined && before!.ready !== true;
    return { name: text(spec.name), role, spec, before, isReplaced, hasStarted, isSettled: hasStarted && !isProbed };
  };
  const { initContainers, containers, ephemeralContainers } = mapOf(pod.spec);
  return [
    ...objects(initContainers).map((spec) => describe(spec, spec.restartPolicy === 'Always' ? 'sidecar' : 'init')),
    ...objects(containers).map((spec) => describe(spec, 'main')),
    ...objects(ephemeralContainers).map((spec) => describe(spec, 'ephemeral')),
  ];
}

const isCrashing = (status: JsonObject | undefined): boolean =>
  at(status, 'state', 'waiting', 'reason') === 'CrashLoopBackOff';

/** When its current run began, or would begin now. */
export function startOf({ before, isReplaced }: Container, now: number): number {
  const run = isCrashing(before) ? at(before, 'lastState', 'terminated') : runOf(before);
  return timeOf((!isReplaced && at(run, 'startedAt')) || stamp(now));
}

const sha256 = (value: string): string => createHash('sha256').update(value).digest('hex');

const terminated = (exitCode: number, run: JsonObject, now: number): JsonObject => ({
  terminated: { exitCode, reason: exitCode === 0 ? 'Completed' : 'Error', ...run, finishedAt: stamp(now) },
});

const NEVER_STARTED = {
  terminated: {
    exitCode: 137,
    reason: 'ContainerStatusUnknown',
    message: 'The container could not be located when the pod was terminated',
  },
};

/** The fields that identify the container's current run. */
function identityOf(pod: KubeObject, { name, spec, before, isReplaced }: Container, { state }: Activity): JsonObject {
  const isResumed = !isCrashing(before) && runOf(before) === undefined && size(before?.lastState) > 0;
  const counted = int(before?.restartCount) + Number(state === 'running' && (isReplaced || isResumed));
  const restartCount = state === 'crashing' ? Math.max(counted, CRASH_RESTARTS) : counted;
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
  const { name, role, spec, before, isReplaced } = container;
  const lastRun = { startedAt: at(runOf(before), 'startedAt'), containerID: before?.containerID };
  const idle = {
    ready: false,
    started: false,
    lastState: isReplaced ? terminated(0, lastRun, now) : (before?.lastState ?? {}),
  };
  if (activity.state === 'waiting') {
    const { state: _, ...waiting } = activity;
    return {
      name,
      image: spec.image,
      imageID: '',
      restartCount: int(before?.restartCount),
      ...idle,
      state: { waiting },
    };
  }
  if (activity.state === 'exited' && at(before, 'state', 'terminated') !== undefined) return before!;
  const identity = identityOf(pod, container, activity);
  const created = {
    ...identity,
    ...idle,
    allocatedResources: keepsResources ? before?.allocatedResources : at(spec, 'resources', 'requests'),
    resources: keepsResources ? before?.resources : spec.resources,
  };
  const run = {
    startedAt: stamp(isCrashing(before) ? now : startOf(container, now)),
    containerID: identity.containerID,
  };
  if (activity.state === 'exited')
    return { ...created, ready: role === 'init', state: terminated(activity.code, run, now) };
  if (activity.state === 'running')
    return {
      ...created,
      ready: activity.ready,
      started: activity.started,
      state: { running: { startedAt: run.startedAt } },
    };
  const message = `back-off 5m0s restarting failed container=${name} pod=${podLabel(pod)}`;
  return {
    ...created,
    state: { waiting: { reason: 'CrashLoopBackOff', message } },
    lastState: isCrashing(before) ? before!.lastState : terminated(1, run, now),
  };
}

/** The last status of a container whose pod is stopped. */
export function stoppedStatus(pod: KubeObject, container: Container, code: number, now: number): JsonObject {
  const { before, role } = container;
  if (at(before, 'state', 'waiting') !== undefined && !isCrashing(before)) return { ...before, state: NEVER_STARTED };
  return containerStatus(pod, container, { state: 'exited', code: role === 'main' ? code : 0 }, now, false);
}
