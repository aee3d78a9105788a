/** Whether workloads and pods are ready, and what their own statuses give as the cause. */

import { at, condition, int, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { nodeNameOf, phaseOf } from './controlled.ts';
import { containerStatusesOf, problemLines, SANDBOX_READY } from './pod-warnings.ts';

export const WORKLOAD_PATHS = {
  Deployment: '/apis/apps/v1/deployments',
  StatefulSet: '/apis/apps/v1/statefulsets',
  DaemonSet: '/apis/apps/v1/daemonsets',
  ReplicaSet: '/apis/apps/v1/replicasets',
  ReplicationController: '/api/v1/replicationcontrollers',
  Job: '/apis/batch/v1/jobs',
} as const;

const STARTING: readonly string[] = ['ContainerCreating', 'PodInitializing'];

export const describeProblem = (problem: JsonValue | undefined): string =>
  [text(at(problem, 'reason')), text(at(problem, 'message'))].filter(Boolean).join(': ');

export function conditionWith({ status }: KubeObject, type: string, value: string): JsonObject | undefined {
  const found = condition(at(status, 'conditions'), type);
  return found?.status === value ? found : undefined;
}

/** Why a pod with this spec cannot end, although it is meant to. */
export function neverEnds(spec: JsonValue | undefined): string[] {
  return objects(at(spec, 'containers'))
    .filter(({ restartPolicy }) => restartPolicy === 'Always' && at(spec, 'restartPolicy') !== 'Always')
    .map(
      ({ name }) =>
        `the pod never ends, because container ${name} has restartPolicy Always. Move a sidecar to initContainers`,
    );
}

function jobShortfall(job: KubeObject): string | undefined {
  if (conditionWith(job, 'Failed', 'True') ?? conditionWith(job, 'FailureTarget', 'True')) return 'failed';
  const { suspend, parallelism } = mapOf(job.spec);
  const isDone = conditionWith(job, 'Complete', 'True') ?? conditionWith(job, 'SuccessCriteriaMet', 'True');
  if (isDone || suspend === true || parallelism === 0) return undefined;
  if (neverEnds(at(job, 'spec', 'template', 'spec')).length > 0) return 'cannot complete';
  return int(at(job, 'status', 'active')) === 0 ? 'not running' : undefined;
}

/** How many pods a rollout updates without anyone's help. */
function dueUpdates(kind: string, { paused, updateStrategy }: JsonObject, desired: number): number {
  if (kind.startsWith('Replica') || paused === true || at(updateStrategy, 'type') === 'OnDelete') return 0;
  return desired - int(at(updateStrategy, 'rollingUpdate', 'partition'));
}

/** Undefined for a workload whose own status is in order. */
export function shortfallOf(kind: string, workload: KubeObject): string | undefined {
  if (kind === 'Job') return jobShortfall(workload);
  const [spec, status] = [mapOf(workload.spec), mapOf(workload.status)];
  const desired = int(spec.replicas ?? status.desiredNumberScheduled);
  const [ready, updated] = [
    int(status.readyReplicas ?? status.numberReady),
    int(status.updatedReplicas ?? status.updatedNumberScheduled),
  ];
  if (ready < desired) return `${ready} of ${desired} ready`;
  if (spec.replicas === 0) return undefined;
  // The old pods of a stuck rollout are still Ready.
  const isRolling = updated < dueUpdates(kind, spec, desired);
  return isRolling || int(status.observedGeneration) < int(workload.metadata.generation)
    ? 'rollout incomplete'
    : undefined;
}

export const workloadCauses = (workload: KubeObject): string[] => [
  ...['ReplicaFailure', 'Failed'].flatMap((type) => conditionWith(workload, type, 'True') ?? []).map(describeProblem),
  ...neverEnds(at(workload, 'spec', 'template', 'spec')),
];

function exitCause(name: string, state: JsonValue | undefined): string[] {
  const { exitCode, reason } = mapOf(at(state, 'terminated'));
  return int(exitCode) === 0 ? [] : [`${text(reason) || 'Error'}: container ${name} exited with code ${exitCode}`];
}

function containerCause({ name, state, lastState }: JsonObject): string[] {
  const waiting = at(state, 'waiting');
  if (waiting === undefined) return exitCause(text(name), state);
  const reason = text(at(waiting, 'reason'));
  if (STARTING.includes(reason)) return [];
  return [describeProblem(waiting), ...(reason === 'CrashLoopBackOff' ? exitCause(text(name), lastState) : [])];
}

/** Empty if only events can tell. */
export function podCauses(pod: KubeObject): string[] {
  if (text(at(pod, 'status', 'reason')) !== '') return [describeProblem(pod.status)];
  const [unscheduled, unready] = [conditionWith(pod, 'PodScheduled', 'False'), conditionWith(pod, 'Ready', 'False')];
  if (unscheduled !== undefined) return [describeProblem(unscheduled)];
  if (unready?.reason === 'ReadinessGatesNotReady') return [describeProblem(unready)];
  const isWaitedFor = objects(at(pod, 'status', 'containerStatuses')).some(({ state }) => at(state, 'terminated'));
  return [
    ...problemLines(pod, SANDBOX_READY),
    ...containerStatusesOf(pod).flatMap(containerCause),
    ...(isWaitedFor ? neverEnds(pod.spec) : []),
  ];
}

/** For a pod without a cause or an event. Undefined if it may only be starting. */
export function podState(pod: KubeObject): string | undefined {
  const claims = nodeNameOf(pod) === '' ? objects(at(pod, 'spec', 'resourceClaims')) : [];
  const names = claims.map((one) => text(one.resourceClaimName ?? one.name)).join(', ');
  if (claims.length > 0) return `the pod waits for a ResourceClaim to exist, or for its devices to be ready: ${names}`;
  if (phaseOf(pod) !== 'Running') return undefined;
  return describeProblem(conditionWith(pod, 'Ready', 'False')) || `the pod on node ${nodeNameOf(pod)} is not ready`;
}

/** So that the pods of a workload and their events give the same text. */
export const withoutPodName = (cause: string): string =>
  cause.replace(/Pod was rejected: |pod: "[^" ]{1,400}", | pod=[^ ]{1,400}/, '');
