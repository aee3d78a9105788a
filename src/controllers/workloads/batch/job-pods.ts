/** The pods of a Job: what its controller keeps of one, and how it makes one. */

import {
  hasFinalizer,
  isDeleting,
  isReady,
  isTerminal,
  nodeNameOf,
  phaseOf,
} from '../../../apiserver/resources/controlled.ts';
import { JOB_TRACKING } from '../../../apiserver/resources/workload-triggers/batch.ts';
import { at, condition, int, mapOf, objects, present, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { isActive, isTerminating, podFromTemplate } from '../pods.ts';
import { type FailureMatch, matchFailurePolicy } from './job-policies.ts';
import { handleOf } from './job-tracking.ts';

const INDEX = 'batch.kubernetes.io/job-completion-index';
const FAILURES = 'batch.kubernetes.io/job-index-failure-count';
const IGNORED_FAILURES = 'batch.kubernetes.io/job-index-ignored-failure-count';
/** On the pods of a Job with `backoffLimitPerIndex`. */
export const INDEX_FAILURES: readonly string[] = [FAILURES, IGNORED_FAILURES];
const INDEX_VARIABLE = 'JOB_COMPLETION_INDEX';
const MAX_GENERATE_NAME = 58;

/** All that matters of a pod that has ended and is counted. Most pods of a long Job are such. */
export interface Ending {
  succeeded: boolean;
  finishedAt: number;
  /** When its deletion was requested. */
  deletedAt: number | undefined;
}

export interface JobPod extends Ending {
  /** Enough to patch and delete it. */
  object: KubeObject;
  /** Lower ranks are removed first. Empty unless it is active. */
  rank: readonly number[];
  uid: string;
  /** It has the tracking finalizer, so it is not yet in the Job's counters. */
  tracked: boolean;
  active: boolean;
  ready: boolean;
  terminating: boolean;
  /** When its last container exited. Undefined unless it has succeeded, and its status shows that time. */
  succeededAt: number | undefined;
  /** It has failed, restarted or been deleted. */
  disrupted: boolean;
  /** Also while it terminates, unless the Job waits for that to end. */
  failed: boolean;
  match: FailureMatch | undefined;
  /** -1 unless it is one of the Job's indexes. */
  index: number;
  restarts: number;
  /** Of the earlier pods of its index. */
  failures: number;
  ignoredFailures: number;
}

export const isIndexed = (job: KubeObject): boolean => at(job, 'spec', 'completionMode') === 'Indexed';
export const limitsEachIndex = (job: KubeObject): boolean => present(at(job, 'spec', 'backoffLimitPerIndex'));
export const isSuspended = (job: KubeObject): boolean => at(job, 'spec', 'suspend') === true;
export const isIgnored = ({ match }: JobPod): boolean => match?.action === 'Ignore';

export const awaitsTermination = (job: KubeObject): boolean =>
  at(job, 'spec', 'podReplacementPolicy') === 'Failed' || present(at(job, 'spec', 'podFailurePolicy'));

function annotatedNumber({ metadata }: KubeObject, key: string): number | undefined {
  const value = metadata.annotations?.[key] ?? '';
  return /^\+?\d{1,10}$/.test(value) ? Number(value) : undefined;
}

function deletedAt({ metadata }: KubeObject): number | undefined {
  const { deletionTimestamp, deletionGracePeriodSeconds } = metadata;
  return deletionTimestamp ? Date.parse(deletionTimestamp) - int(deletionGracePeriodSeconds) * 1000 : undefined;
}

function sidecarStatuses(pod: KubeObject): JsonObject[] {
  const sidecars = objects(at(pod, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const names = new Set(sidecars.map(({ name }) => name));
  return objects(at(pod, 'status', 'initContainerStatuses')).filter(({ name }) => names.has(name));
}

/** Not finite unless all containers have exited. */
function lastExit(pod: KubeObject): number {
  const ends = [...objects(at(pod, 'status', 'containerStatuses')), ...sidecarStatuses(pod)].map(({ state }) =>
    Date.parse(text(at(state, 'terminated', 'finishedAt'))),
  );
  return Math.max(...ends);
}

function finishedAt(pod: KubeObject, exitedAt: number): number {
  const ready = condition(at(pod, 'status', 'conditions'), 'Ready');
  const unready = ready?.status === 'False' ? Date.parse(text(ready.lastTransitionTime)) : NaN;
  const times = [exitedAt, unready, deletedAt(pod)];
  return times.find(Number.isFinite) ?? Date.parse(pod.metadata.creationTimestamp!);
}

const restartsOf = (pod: KubeObject): number =>
  ['initContainerStatuses', 'containerStatuses']
    .flatMap((key) => objects(at(pod, 'status', key)))
    .reduce((sum, { restartCount }) => sum + int(restartCount), 0);

/** The pod that has done the least work goes first. Unlike a ReplicaSet, a Job ignores crowding and deletion costs. */
function rankOf(pod: KubeObject): number[] {
  const mostRestarts = (statuses: JsonObject[]): number => Math.max(0, ...statuses.map((one) => int(one.restartCount)));
  const readySince = Date.parse(text(condition(at(pod, 'status', 'conditions'), 'Ready')?.lastTransitionTime));
  return [
    Number(nodeNameOf(pod) !== ''),
    ['Unknown', 'Running'].indexOf(phaseOf(pod)),
    Number(isReady(pod)),
    isReady(pod) ? -(readySince || Number.MAX_SAFE_INTEGER) : 0,
    -mostRestarts(objects(at(pod, 'status', 'containerStatuses'))),
    -mostRestarts(sidecarStatuses(pod)),
    -Date.parse(pod.metadata.creationTimestamp!),
  ];
}

/** Of the Job, it reads only fields that cannot change. {@link currentPods} applies the others. */
export function summarizePod(job: KubeObject, pod: KubeObject): JobPod | Ending {
  const phase = phaseOf(pod);
  const exitedAt = lastExit(pod);
  const ending = { succeeded: phase === 'Succeeded', finishedAt: finishedAt(pod, exitedAt), deletedAt: deletedAt(pod) };
  const failed = phase === 'Failed';
  const match = failed ? matchFailurePolicy(job, pod) : undefined;
  if (isTerminal(pod) && !hasFinalizer(pod, JOB_TRACKING) && match?.action !== 'FailJob') return ending;
  const restarts = restartsOf(pod);
  return {
    ...ending,
    object: handleOf(pod),
    rank: isActive(pod) ? rankOf(pod) : [],
    uid: pod.metadata.uid!,
    tracked: hasFinalizer(pod, JOB_TRACKING),
    active: isActive(pod),
    ready: isActive(pod) && isReady(pod),
    terminating: isTerminating(pod),
    succeededAt: ending.succeeded && Number.isFinite(exitedAt) ? exitedAt : undefined,
    disrupted: failed || restarts > 0 || isDeleting(pod),
    failed,
    match,
    index: annotatedNumber(pod, INDEX) ?? -1,
    restarts: phase === 'Running' || phase === 'Pending' ? restarts : 0,
    failures: annotatedNumber(pod, FAILURES) ?? 0,
    ignoredFailures: annotatedNumber(pod, IGNORED_FAILURES) ?? 0,
  };
}

const revisionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);

/**
 * Whether a pod was deleted after a suspension that the controller has not acted on yet. Upstream would have removed it
 * by then, so it must not count as a failure.
 */
function overtookSuspension(job: KubeObject, pods: readonly JobPod[]): (pod: JobPod) => boolean {
  const isPending =
    isSuspended(job) &&
    !isDeleting(job) &&
    condition(at(job, 'status', 'conditions'), 'Suspended')?.status !== 'True' &&
    int(at(job, 'status', 'active')) > pods.filter((pod) => pod.active).length;
  const recorded = new Set(isPending ? texts(at(job, 'status', 'uncountedTerminatedPods', 'failed')) : []);
  return ({ terminating, tracked, uid, object }) =>
    isPending && terminating && tracked && !recorded.has(uid) && revisionOf(object) > revisionOf(job);
}

/** The pods that have not ended, or are yet to be counted. */
export function currentPods(job: KubeObject, all: readonly (JobPod | Ending)[]): JobPod[] {
  const indexes = isIndexed(job) ? int(at(job, 'spec', 'completions')) : 0;
  const failsWhenDeleted = !awaitsTermination(job);
  const pods = all.filter((pod) => 'object' in pod);
  const isStillSurplus = overtookSuspension(job, pods);
  return pods
    .map((pod) => (isStillSurplus(pod) ? { ...pod, active: true, terminating: false } : pod))
    .map((pod) => ({
      ...pod,
      failed: pod.failed || (pod.terminating && failsWhenDeleted),
      index: pod.index < indexes ? pod.index : -1,
    }));
}

export function newPod(job: KubeObject): KubeObject {
  const pod = podFromTemplate(job);
  pod.metadata.finalizers = [...new Set([...(pod.metadata.finalizers ?? []), JOB_TRACKING])];
  return pod;
}

function withIndexVariable(container: JsonObject): JsonObject {
  const env = objects(container.env);
  if (env.some(({ name }) => name === INDEX_VARIABLE)) return container;
  const valueFrom = { fieldRef: { fieldPath: `metadata.labels['${INDEX}']` } };
  return { ...container, env: [...env, { name: INDEX_VARIABLE, valueFrom }] };
}

function failureCounts(replaced: JobPod | undefined): Record<string, string> {
  if (replaced === undefined) return { [FAILURES]: '0' };
  const ignored = replaced.ignoredFailures + Number(isIgnored(replaced));
  return {
    [FAILURES]: String(replaced.failures + Number(!isIgnored(replaced))),
    ...(ignored > 0 && { [IGNORED_FAILURES]: String(ignored) }),
  };
}

export function newIndexedPod(job: KubeObject, index: number, replaced: JobPod | undefined): KubeObject {
  const { metadata, ...pod } = newPod(job);
  const spec = mapOf(pod.spec);
  const name = job.metadata.name!;
  const suffix = `-${index}-`;
  return {
    ...pod,
    metadata: {
      ...metadata,
      generateName: name.slice(0, MAX_GENERATE_NAME - suffix.length) + suffix,
      labels: { ...metadata.labels, [INDEX]: String(index) },
      annotations: {
        ...metadata.annotations,
        [INDEX]: String(index),
        ...(limitsEachIndex(job) && failureCounts(replaced)),
      },
    },
    spec: {
      ...spec,
      hostname: `${name}-${index}`,
      initContainers: objects(spec.initContainers).map(withIndexVariable),
      containers: objects(spec.containers).map(withIndexVariable),
    },
  };
}
