/** Removes the tracking finalizer, also from pods that no Job will count. */

import { controllerOf, hasFinalizer, isDeleting } from '../../../apiserver/resources/controlled.ts';
import { finalConditionOf, JOB_TRACKING } from '../../../apiserver/resources/workload-triggers/batch.ts';
import { at } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { readView } from '../../runtime/views.ts';
import { attemptAll } from '../../runtime/write.ts';
import { selectorOf } from '../adoption.ts';
import { pods } from '../pods.ts';
import { reportFailures } from './job-events.ts';
import { jobs } from './resources.ts';

export const component = 'job-controller';
const BUILT_IN = 'kubernetes.io/job-controller';

export const isManagedElsewhere = (job: KubeObject): boolean => (at(job, 'spec', 'managedBy') ?? BUILT_IN) !== BUILT_IN;

/** Enough to patch and delete a pod. */
export function handleOf({ metadata: { name, namespace, uid, resourceVersion, finalizers } }: KubeObject): KubeObject {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace, uid, resourceVersion, finalizers },
  } as KubeObject;
}

/** A conflict if the pod has changed: it may have ended in a way that counts. */
export const untrack = (cluster: ControllerClient, pod: KubeObject): Promise<void> =>
  cluster.setFinalizer(pods, pod, JOB_TRACKING, false);

export const untrackFailure = (cause: string, { metadata }: KubeObject): [string, string] => [
  'FailedUpdate',
  `Error removing the tracking finalizer of pod ${metadata.name}: ${cause}`,
];

/** A failure is reported on the Job, or without one on the pod. */
export async function releasePods(
  cluster: ControllerClient,
  job: KubeObject | undefined,
  all: readonly KubeObject[],
): Promise<void> {
  const failures = await attemptAll(cluster, all, (pod) => untrack(cluster, pod));
  if (failures.length > 0) await reportFailures(cluster, job ?? failures[0]!.item, component, failures, untrackFailure);
}

/** For a Job that is finished or gone. */
export async function releasePodsOf(cluster: ControllerClient, namespace: string, uid: string): Promise<void> {
  const tracked = await readView(cluster, {
    name: 'tracked pods',
    resource: pods,
    filter: { namespace, term: `owner:${uid}` },
    summarize: (pod) => (controllerOf(pod)?.uid === uid && hasFinalizer(pod, JOB_TRACKING) ? handleOf(pod) : undefined),
  });
  await releasePods(cluster, undefined, [...tracked.values()]);
}

async function isAccountedFor(cluster: ControllerClient, pod: KubeObject): Promise<boolean> {
  const owner = controllerOf(pod);
  if (owner === undefined) return false;
  // Other controllers may use the same finalizer.
  if (owner.kind !== jobs.kind || owner.apiVersion !== jobs.groupVersion) return true;
  const job = await cluster.get(jobs, pod.metadata.namespace!, owner.name);
  if (job === undefined || job.metadata.uid !== owner.uid) return false;
  if (isManagedElsewhere(job)) return true;
  if (finalConditionOf(job) !== undefined) return false;
  return !isDeleting(job) || matchesLabelSelector(selectorOf(job), pod.metadata.labels ?? {});
}

export async function releaseIfStray(cluster: ControllerClient, namespace: string, name: string): Promise<void> {
  const pod = await cluster.get(pods, namespace, name);
  if (pod !== undefined && !(await isAccountedFor(cluster, pod))) await releasePods(cluster, undefined, [pod]);
}
