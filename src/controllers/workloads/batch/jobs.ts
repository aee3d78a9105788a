/** Runs the pods of a Job. Each write to a pod wakes the next run, so a run writes the status at most once. */

import { finalConditionOf, JOB_TRACKING } from '../../../apiserver/resources/workload-triggers/batch.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { claim } from '../adoption.ts';
import { pods } from '../pods.ts';
import { recordAll, storeStatus } from './job-events.ts';
import { forget, nextStreak, recall, remember, retryTime } from './job-memory.ts';
import { currentPods, type Ending, type JobPod, summarizePod } from './job-pods.ts';
import { progressOf, storedVerdict } from './job-progress.ts';
import { planScaling } from './job-scaling.ts';
import { reportOf } from './job-status.ts';
import { component, isManagedElsewhere, releaseIfStray, releasePods, releasePodsOf } from './job-tracking.ts';
import { applyScaling } from './job-writes.ts';
import { jobs } from './resources.ts';

async function run(cluster: ControllerClient, job: KubeObject): Promise<Outcome> {
  const summarize = (pod: KubeObject): JobPod | Ending => summarizePod(job, pod);
  const owned = await claim(cluster, job, { resource: pods, summarize, finalizer: JOB_TRACKING });
  const memory = await recall(cluster, job);
  const { now } = cluster;
  const progress = progressOf(job, currentPods(job, owned), memory.decision?.verdict, now);
  const { verdict } = progress;
  const streak = verdict === undefined ? nextStreak(memory.streak, progress, owned, now) : memory.streak;
  const scaling = planScaling(progress, retryTime(streak), now);
  const decision = verdict && scaling.stop.length > 0 ? { generation: job.metadata.generation, verdict } : undefined;
  await remember(cluster, job, { streak, decision: decision ?? memory.decision });

  const applied = await applyScaling(cluster, progress, scaling);
  const clearsStartTime = isEnabled(cluster.connection.config, 'MutableSchedulingDirectivesForSuspendedJobs');
  const { status, events, release, due } = reportOf(progress, applied, now, clearsStartTime);
  if (await storeStatus(cluster, jobs, job, component, status)) {
    if (storedVerdict({ ...job, status }) !== undefined) await remember(cluster, job, {});
    await recordAll(cluster, job, component, events);
    const released = release.map(({ object }) => object);
    await releasePods(cluster, job, released);
  }
  return againIn(Math.max(0, due - cluster.now));
}

/** Besides `NAMESPACE/NAME`, takes the items of `workload-triggers/batch.ts`. */
export async function syncJob(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [namespace = '', name = '', subject] = item.split('/');
  if (subject !== undefined) {
    await (subject === 'pod' ? releaseIfStray : releasePodsOf)(cluster, namespace, name);
    return 'done';
  }
  const job = await cluster.get(jobs, namespace, name);
  const isOurs = job !== undefined && !isManagedElsewhere(job);
  if (isOurs && finalConditionOf(job) === undefined) return run(cluster, job);
  await forget(cluster, item);
  if (isOurs) await releasePodsOf(cluster, namespace, job.metadata.uid!);
  return 'done';
}
