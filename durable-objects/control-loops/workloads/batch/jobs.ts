/** Runs the pods of a Job. Each write to a pod wakes the next run, so a run writes the status at most once. */
import { isEnabled } from '../../../../src/api/features.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { finalConditionOf, JOB_TRACKING } from '../../../../src/resources/workload-triggers/batch.ts';
import type { Cluster } from '../../cluster.ts';
import { backOff } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { claim } from '../adoption.ts';
import { createPods, deletePods, type Failure, pods, tooManyPods } from '../pods.ts';
import { recordAll } from './job-events.ts';
import { type JobPod, summarizePod } from './job-pods.ts';
import { progressOf } from './job-progress.ts';
import { planScaling, type Scaling, UNCHANGED } from './job-scaling.ts';
import { reportOf } from './job-status.ts';
import { isManagedElsewhere, releaseIfStray, releasePods, releasePodsOf } from './job-tracking.ts';
import { jobs } from './resources.ts';

const component = 'job-controller';

const objectsOf = (some: readonly JobPod[]): KubeObject[] => some.map(({ object }) => object);

/** The finalizer goes first, or the pod would count as failed. */
async function removePods(cluster: Cluster, job: KubeObject, remove: readonly JobPod[]): Promise<Failure | undefined> {
  await releasePods(cluster, objectsOf(remove));
  return deletePods(cluster, job, component, objectsOf(remove));
}

const scale = (cluster: Cluster, job: KubeObject, { create, remove }: Scaling): Promise<Failure | undefined> =>
  remove.length > 0 ? removePods(cluster, job, remove) : createPods(cluster, job, component, create);

async function run(cluster: Cluster, job: KubeObject): Promise<Outcome> {
  const summarize = (pod: KubeObject): JobPod => summarizePod(job, pod);
  const owned = await claim(cluster, job, { resource: pods, summarize, finalizer: JOB_TRACKING });
  const { now } = cluster;
  const progress = progressOf(job, owned, now);
  const scaling = planScaling(progress, now);
  const refused = scaling.create.length > 0 ? tooManyPods(cluster, component, owned.length) : undefined;
  const rejected = refused ?? (await scale(cluster, job, scaling));
  const clearsStartTime = isEnabled(
    cluster.connection.config.featureGates,
    'MutableSchedulingDirectivesForSuspendedJobs',
  );
  const report = reportOf(progress, rejected ? { ...UNCHANGED, due: scaling.due } : scaling, now, clearsStartTime);
  await cluster.updateStatus(jobs, job, report.status);
  await recordAll(cluster, job, component, report.events);
  await releasePods(cluster, objectsOf(report.release));
  const failure = rejected ?? (await deletePods(cluster, job, component, objectsOf(report.stop)));
  if (failure) await backOff(cluster, job, failure);
  return againIn(Math.max(0, report.due - cluster.now));
}

/** Besides `NAMESPACE/NAME`, takes the items of `workload-triggers/batch.ts`. */
export async function syncJob(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = '', subject] = item.split('/');
  if (subject !== undefined) {
    await (subject === 'pod' ? releaseIfStray : releasePodsOf)(cluster, namespace, name);
    return 'done';
  }
  const job = await cluster.get(jobs, namespace, name);
  if (job === undefined || isManagedElsewhere(job)) return 'done';
  if (finalConditionOf(job) === undefined) return run(cluster, job);
  await releasePodsOf(cluster, namespace, job.metadata.uid!);
  return 'done';
}
