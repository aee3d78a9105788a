/** Removes the tracking finalizer, also from pods that no Job will count. */
import { at } from '../../../../src/api/fields.ts';
import { matchesLabelSelector } from '../../../../src/api/label-selector.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { isDeleting } from '../../../../src/resources/controlled.ts';
import { finalConditionOf, JOB_TRACKING } from '../../../../src/resources/workload-triggers/batch.ts';
import { controllerOf } from '../../../../src/resources/workload-triggers/types.ts';
import type { Cluster } from '../../cluster.ts';
import { selectorOf } from '../adoption.ts';
import { pods } from '../pods.ts';
import { jobs } from './resources.ts';

const PARALLEL = 32;
const BUILT_IN = 'kubernetes.io/job-controller';

export const isManagedElsewhere = (job: KubeObject): boolean => (at(job, 'spec', 'managedBy') ?? BUILT_IN) !== BUILT_IN;

const untrack = (cluster: Cluster, pod: KubeObject): Promise<void> =>
  cluster.setFinalizer(pods, pod, JOB_TRACKING, false);

/** Tries every pod, and then throws the first error. A pod that has changed is a conflict. */
export async function releasePods(cluster: Cluster, all: readonly KubeObject[]): Promise<void> {
  const errors: unknown[] = [];
  for (let i = 0; i < all.length; i += PARALLEL)
    await Promise.all(all.slice(i, i + PARALLEL).map((pod) => untrack(cluster, pod).catch((e) => errors.push(e))));
  if (errors.length > 0) throw errors[0];
}

/** For a Job that is finished or gone. */
export async function releasePodsOf(cluster: Cluster, namespace: string, uid: string): Promise<void> {
  await cluster.each(
    pods,
    { namespace, term: `owner:${uid}` },
    (pod) => controllerOf(pod)?.uid === uid && untrack(cluster, pod),
  );
}

async function isAccountedFor(cluster: Cluster, pod: KubeObject): Promise<boolean> {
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

export async function releaseIfStray(cluster: Cluster, namespace: string, name: string): Promise<void> {
  const pod = await cluster.get(pods, namespace, name);
  if (pod !== undefined && !(await isAccountedFor(cluster, pod))) await untrack(cluster, pod);
}
