/** Creates and deletes the pods of a Job. A write that fails is reported and retried, and stops no other. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isLostRace } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { backOff, inform } from '../../runtime/events.ts';
import { attemptAll, type Rejected } from '../../runtime/write.ts';
import { burstOf, EVENTS_PER_RUN, pods, tooManyPods } from '../pods.ts';
import { slowStart, specGuard } from '../writes.ts';
import { reportFailures } from './job-events.ts';
import { isIndexed, isSuspended, type JobPod } from './job-pods.ts';
import type { Progress } from './job-progress.ts';
import type { Scaling } from './job-scaling.ts';
import { component, untrack, untrackFailure } from './job-tracking.ts';

/** The pods of an Indexed Job differ, so one rejection says little about the next. So many in a row do. */
const INDEXED_TRIES = 3;

async function create(
  cluster: ControllerClient,
  progress: Progress,
  wanted: readonly KubeObject[],
): Promise<KubeObject[]> {
  const { job } = progress;
  const refusal = wanted.length > 0 && tooManyPods(cluster, component, progress.pods.length);
  if (refusal) return backOff(cluster, job, refusal).then(() => []);
  const guard = specGuard(cluster, job);
  const created: KubeObject[] = [];
  const failures: Rejected<KubeObject>[] = [];
  const write = async (pod: KubeObject): Promise<void> => {
    await guard();
    const { metadata } = await cluster.api.create(pathOf(pods, job.metadata.namespace!), pod);
    if (created.push(pod) <= EVENTS_PER_RUN)
      await inform(cluster, job, { component, reason: 'SuccessfulCreate', message: `Created pod: ${metadata.name}` });
  };
  let fruitless = 0;
  do {
    const before = created.length;
    failures.push(...(await slowStart(cluster, wanted.slice(created.length + failures.length), write)));
    fruitless = created.length > before ? 1 : fruitless + 1;
  } while (isIndexed(job) && fruitless < INDEXED_TRIES && created.length + failures.length < wanted.length);
  await reportFailures(cluster, job, component, failures, (cause) => ['FailedCreate', `Error creating: ${cause}`]);
  return created;
}

/** Returns the deleted pods. As upstream, a surplus pod that keeps its finalizer stays: it would count as a failure. */
async function remove(
  cluster: ControllerClient,
  job: KubeObject,
  all: readonly JobPod[],
  areSurplus: boolean,
): Promise<JobPod[]> {
  if (all.length === 0) return [];
  const guard = specGuard(cluster, job);
  const deleted: JobPod[] = [];
  const untracking = new Set<JobPod>();
  const write = async (pod: JobPod): Promise<void> => {
    await guard();
    if (areSurplus) {
      untracking.add(pod);
      await untrack(cluster, pod.object);
      untracking.delete(pod);
    }
    await cluster.delete(pods, pod.object);
    const message = `Deleted pod: ${pod.object.metadata.name}`;
    if (deleted.push(pod) <= EVENTS_PER_RUN)
      await inform(cluster, job, { component, reason: 'SuccessfulDelete', message });
  };
  const failures = await attemptAll(cluster, all, write, { maxPending: burstOf(job) });
  // The pod may have been deleted meanwhile. The retry can tell that only if the status does not show the suspension.
  const race = failures.find(({ item, error }) => isLostRace(error) && untracking.has(item) && isSuspended(job));
  if (race !== undefined) throw race.error;
  await reportFailures(cluster, job, component, failures, (cause, pod) =>
    untracking.has(pod) ? untrackFailure(cause, pod.object) : ['FailedDelete', `Error deleting: ${cause}`],
  );
  return deleted;
}

/** Returns the part that has been carried out. A plan has only one kind of write. */
export async function applyScaling(cluster: ControllerClient, progress: Progress, scaling: Scaling): Promise<Scaling> {
  return {
    stop: await remove(cluster, progress.job, scaling.stop, false),
    remove: await remove(cluster, progress.job, scaling.remove, true),
    create: await create(cluster, progress, scaling.create),
    due: scaling.due,
  };
}
