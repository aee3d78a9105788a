/** The pods of a Job: what its controller keeps of one, and how it makes one. */
import { at, condition, int, mapOf, objects, present, text } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { hasFinalizer, isDeleting, isReady, phaseOf } from '../../../../src/resources/controlled.ts';
import { JOB_TRACKING } from '../../../../src/resources/workload-triggers/batch.ts';
import { isActive, isTerminating, podFromTemplate, slimPod } from '../pods.ts';
import { type FailureMatch, matchFailurePolicy } from './job-policies.ts';

const INDEX = 'batch.kubernetes.io/job-completion-index';
const FAILURES = 'batch.kubernetes.io/job-index-failure-count';
const IGNORED_FAILURES = 'batch.kubernetes.io/job-index-ignored-failure-count';
const INDEX_VARIABLE = 'JOB_COMPLETION_INDEX';
const MAX_GENERATE_NAME = 58;

export interface JobPod {
  /** Enough to rank, patch and delete it. */
  object: KubeObject;
  uid: string;
  /** It has the tracking finalizer, so it is not yet in the Job's counters. */
  tracked: boolean;
  active: boolean;
  ready: boolean;
  terminating: boolean;
  succeeded: boolean;
  /** Also while it terminates, unless the Job waits for that to end. */
  failed: boolean;
  match: FailureMatch | undefined;
  /** -1 unless it is one of the Job's indexes. */
  index: number;
  restarts: number;
  finishedAt: number;
  /** When its deletion was requested. */
  deletedAt: number | undefined;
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

function finishedAt(pod: KubeObject): number {
  const sidecars = objects(at(pod, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const ends = [
    ...objects(at(pod, 'status', 'containerStatuses')),
    ...objects(at(pod, 'status', 'initContainerStatuses')).filter(({ name }) => sidecars.some((c) => c.name === name)),
  ].map(({ state }) => Date.parse(text(at(state, 'terminated', 'finishedAt'))));
  const ready = condition(at(pod, 'status', 'conditions'), 'Ready');
  const unready = ready?.status === 'False' ? Date.parse(text(ready.lastTransitionTime)) : NaN;
  const times = [Math.max(...ends), unready, deletedAt(pod)];
  return times.find(Number.isFinite) ?? Date.parse(pod.metadata.creationTimestamp!);
}

const restartsOf = (pod: KubeObject): number =>
  ['initContainerStatuses', 'containerStatuses']
    .flatMap((key) => objects(at(pod, 'status', key)))
    .reduce((sum, { restartCount }) => sum + int(restartCount), 0);

export function summarizePod(job: KubeObject, pod: KubeObject): JobPod {
  const { name, namespace, uid, resourceVersion, creationTimestamp, finalizers } = pod.metadata;
  const metadata = { name, namespace, uid, resourceVersion, creationTimestamp, finalizers } as KubeObject['metadata'];
  const phase = phaseOf(pod);
  const failed = phase === 'Failed' || (isDeleting(pod) && phase !== 'Succeeded' && !awaitsTermination(job));
  const index = annotatedNumber(pod, INDEX) ?? -1;
  return {
    object: { ...(isActive(pod) && slimPod(pod)), metadata },
    uid: uid!,
    tracked: hasFinalizer(pod, JOB_TRACKING),
    active: isActive(pod),
    ready: isActive(pod) && isReady(pod),
    terminating: isTerminating(pod),
    succeeded: phase === 'Succeeded',
    failed,
    match: failed ? matchFailurePolicy(job, pod) : undefined,
    index: isIndexed(job) && index < int(at(job, 'spec', 'completions')) ? index : -1,
    restarts: phase === 'Running' || phase === 'Pending' ? restartsOf(pod) : 0,
    finishedAt: finishedAt(pod),
    deletedAt: deletedAt(pod),
    failures: annotatedNumber(pod, FAILURES) ?? 0,
    ignoredFailures: annotatedNumber(pod, IGNORED_FAILURES) ?? 0,
  };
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
