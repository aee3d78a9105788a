/**
 * What a pod that is not ready says of itself. The result does not depend on the time, so that it can be indexed and
 * cached. `src/management/check/verdict.ts` adds the time and the other objects.
 */
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE_DURATION } from '../../../machinery/meta/simulation.ts';
import { inNamespace } from '../change.ts';
import { controllerOf, isDeleting, isReady, isTerminal, nodeNameOf, phaseOf } from '../controlled.ts';
import { workloadOf } from '../pod-warnings.ts';
import { conditionWith, describeProblem, neverEnds, podCauses, podState, WORKLOAD_PATHS } from '../readiness.ts';
import { STOPPED_REASON } from '../simulation/stopped.ts';
import { needsDevices, resourcesLacked } from './turns.ts';

/** How long a container that runs may take to become ready, unless its probes allow more. */
export const READY_MS = 45_000;
/** For pulls, volumes and init containers. It is the default deadline of a Deployment. */
export const SLOW_MS = 600_000;
/** The numbers of a probe can multiply to a time that no date or timer takes. */
export const NEVER: number = Date.UTC(2200, 0);
const SCHEDULER_MS = 10_000;
const CLAIM_MS = 30_000;
/** A container that has been restarted so often without becoming ready is in a crash loop. */
const LOOP_RESTARTS = 2;

export interface PodState {
  /** `starting` may still go either way. `waiting` is held back on purpose. `ended` has failed, and is replaced. */
  state: 'failed' | 'starting' | 'waiting' | 'ended';
  /** From the pod's own status. Without any, its Warning events explain it, or else `hint`. */
  causes?: string[];
  hint?: string | undefined;
  /** When `starting` becomes `failed`. */
  deadline?: number;
  /** Until then, its own spec keeps it from being ready. */
  delayedUntil?: number;
  /** Only events tell whether the kubelet is making progress. */
  isCreating?: true;
  isTerminal?: true;
  /** Set if a kubelet has refused the pod. */
  rejectedAt?: number;
  /** Of an unschedulable pod: what could let it run, if another pod released it. */
  lacks?: string[];
  needsDevices?: boolean;
}

export interface PodHealth extends PodState {
  /** `NAMESPACE/KIND/NAME`. */
  workload: string;
  uid: string;
  revision: string;
  createdAt: number;
}

/** 0 for an absent time. */
export const timeOf = (value: JsonValue | undefined): number => Date.parse(text(value)) || 0;

/** The pods of one version of a workload's template have the same. */
export const revisionOf = ({ metadata: { labels } }: KubeObject): string =>
  labels?.['pod-template-hash'] ?? labels?.['controller-revision-hash'] ?? '';

function ended(pod: KubeObject): PodState {
  const [kind = '', causes] = [controllerOf(pod)?.kind, podCauses(pod)];
  if (!Object.hasOwn(WORKLOAD_PATHS, kind)) return { state: 'failed', causes, isTerminal: true };
  const isRejected = kind !== 'Job' && objects(at(pod, 'status', 'containerStatuses')).every(hasNeverRun);
  return { state: 'ended', causes, ...(isRejected && { rejectedAt: timeOf(pod.metadata.creationTimestamp) }) };
}

const hasNeverRun = ({ state }: JsonObject): boolean => timeOf(at(state, 'terminated', 'startedAt')) === 0;

function unplaced(pod: KubeObject): PodState {
  const [refusal, createdAt] = [conditionWith(pod, 'PodScheduled', 'False'), timeOf(pod.metadata.creationTimestamp)];
  const gates = objects(at(pod, 'spec', 'schedulingGates')).map(({ name }) => text(name));
  if (gates.length > 0)
    return { state: 'waiting', causes: [`SchedulingGated: something must remove the gates ${gates.join(', ')}`] };
  const nominated = text(at(pod, 'status', 'nominatedNodeName'));
  if (nominated !== '')
    return { state: 'starting', hint: `the pod waits for the node ${nominated}`, deadline: createdAt + SLOW_MS };
  const devices = { needsDevices: needsDevices(pod) };
  if (refusal !== undefined)
    return { state: 'failed', causes: [describeProblem(refusal)], lacks: resourcesLacked(pod, refusal), ...devices };
  const scheduler = text(at(pod, 'spec', 'schedulerName')) || 'default-scheduler';
  if (scheduler !== 'default-scheduler') {
    const cause = `NoScheduler: no scheduler named "${scheduler}" has placed the pod. Run that scheduler on a real node, or remove schedulerName`;
    return { state: 'starting', causes: [cause], deadline: createdAt + SCHEDULER_MS };
  }
  const hint = podState(pod);
  return { state: 'starting', ...(hint !== undefined && { hint, deadline: createdAt + CLAIM_MS, ...devices }) };
}

/** A container's spec and status. */
type Container = [spec: JsonObject, status: JsonObject];

function containersOf(pod: KubeObject, specs: string, statuses: string): Container[] {
  const byName = new Map(objects(at(pod, 'spec', specs)).map((one) => [one.name, one]));
  return objects(at(pod, 'status', statuses)).map((status) => [byName.get(status.name) ?? {}, status]);
}

const startOf = ([, { state }]: Container): number => timeOf(at(state, 'running', 'startedAt'));
const isRunning = ([, { state }]: Container): boolean => at(state, 'running') !== undefined;

const probesOf = ([{ startupProbe = null, readinessProbe = null }]: Container): JsonObject[] =>
  objects([startupProbe, readinessProbe]);

function unknownProbePort(container: Container): string | undefined {
  const [{ name, ports }] = container;
  const port = probesOf(container)
    .map(({ httpGet, tcpSocket }) => text(at(httpGet ?? tcpSocket, 'port')))
    .find((one) => one !== '' && !objects(ports).some((declared) => declared.name === one));
  return port && `a probe of container ${text(name)} names the port "${port}", which the container does not declare`;
}

/** The earliest and the latest time at which the probes expect a container to be ready. */
function probeTimes(container: Container): [earliest: number, latest: number] {
  let [earliest, latest] = [0, 0];
  for (const { initialDelaySeconds, periodSeconds, successThreshold, failureThreshold } of probesOf(container)) {
    const [delay, period, successes] = [int(initialDelaySeconds), int(periodSeconds), int(successThreshold)];
    earliest = Math.max(earliest, delay + period * Math.max(0, successes - 1));
    latest = Math.max(latest, delay) + period * (int(failureThreshold) + successes);
  }
  const after = (ms: number): number => Math.min(NEVER, startOf(container) + ms);
  return [after(1000 * earliest), after(Math.max(READY_MS, 1000 * latest))];
}

function probing(pod: KubeObject, unready: Container[], isJob: boolean): PodState {
  const unknownPort = unready.map(unknownProbePort).find(Boolean);
  if (unknownPort !== undefined) return { state: 'failed', causes: [`Unhealthy: ${unknownPort}`] };
  const hint = podState(pod) ?? 'a sidecar is not ready';
  // Nothing waits for a Job's pod to be ready.
  if (isJob && phaseOf(pod) === 'Running') return { state: 'waiting', hint };
  if (unready.some(([, { restartCount }]) => int(restartCount) >= LOOP_RESTARTS)) return { state: 'failed', hint };
  const times = unready.map(probeTimes);
  const since = timeOf(conditionWith(pod, 'Ready', 'False')?.lastTransitionTime);
  const deadline = Math.max(since + READY_MS, ...times.map(([, latest]) => latest));
  const delays = times.flatMap(([earliest], i) => (earliest > startOf(unready[i]!) ? earliest : []));
  return { state: 'starting', hint, deadline, ...(delays.length > 0 && { delayedUntil: Math.max(...delays) }) };
}

function onNode(pod: KubeObject): PodState {
  const isJob = controllerOf(pod)?.kind === 'Job';
  const init = containersOf(pod, 'initContainers', 'initContainerStatuses');
  const all = [...init, ...containersOf(pod, 'containers', 'containerStatuses')];
  const unready = conditionWith(pod, 'Ready', 'False');
  if (unready?.reason === STOPPED_REASON)
    return {
      state: 'failed',
      causes: [`${describeProblem(unready)}. Its Ready condition names the flag that resumes it`],
    };
  const isGated = unready?.reason === 'ReadinessGatesNotReady';
  const causes = isGated ? [] : podCauses(pod);
  if (causes.length > 0) {
    const hasExited = ([, { state }]: Container): boolean =>
      int(at(state, 'terminated', 'exitCode')) !== 0 || at(state, 'waiting', 'reason') === 'CrashLoopBackOff';
    // The Job decides when it has been tried enough.
    const isRetried = isJob && all.some(hasExited) && neverEnds(pod.spec).length === 0;
    return { state: isRetried ? 'starting' : 'failed', causes };
  }
  if (all.length === 0) return { state: 'starting', hint: `the node ${nodeNameOf(pod)} has not started the pod` };
  const task = init.find((one) => one[0].restartPolicy !== 'Always' && isRunning(one));
  if (task !== undefined) {
    const hint = `the init container ${text(task[0].name)} is running`;
    const isPlanned = isJob || pod.metadata.annotations?.[SIMULATE_DURATION] !== undefined;
    return isPlanned ? { state: 'waiting', hint } : { state: 'starting', hint, deadline: startOf(task) + SLOW_MS };
  }
  const probed = all.filter((one) => isRunning(one) && one[1].ready !== true);
  const isHeldBySidecar = init.some((one) => isRunning(one) && one[1].started !== true);
  if (phaseOf(pod) === 'Running' || isHeldBySidecar) return probing(pod, probed, isJob);
  const finished = init.map(([, { state }]) => timeOf(at(state, 'terminated', 'finishedAt')));
  const since = Math.max(timeOf(mapOf(pod.status).startTime ?? pod.metadata.creationTimestamp), ...finished);
  const hint = 'the node is preparing the pod, for example by pulling an image';
  return { state: 'starting', hint, isCreating: true, deadline: since + SLOW_MS };
}

/** Undefined for a pod that is ready, has succeeded or is being deleted. */
export function podStateOf(pod: KubeObject): PodState | undefined {
  if (isDeleting(pod) || isReady(pod) || phaseOf(pod) === 'Succeeded') return undefined;
  if (isTerminal(pod)) return ended(pod);
  return nodeNameOf(pod) === '' ? unplaced(pod) : onNode(pod);
}

export function podHealthOf(pod: KubeObject): PodHealth | undefined {
  const state = podStateOf(pod);
  return (
    state && {
      ...state,
      workload: inNamespace(pod, workloadOf(pod)),
      uid: pod.metadata.uid!,
      revision: revisionOf(pod),
      createdAt: timeOf(pod.metadata.creationTimestamp),
    }
  );
}

/** From when the pod may fail its workload without being written again. */
export const podFailsFrom = ({ state, deadline, isCreating, rejectedAt }: PodState): number | undefined =>
  state === 'failed' ? 0 : isCreating ? deadline! - SLOW_MS : (deadline ?? rejectedAt);
