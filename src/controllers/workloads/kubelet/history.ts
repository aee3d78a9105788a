/** What a simulated pod's status depends on, beyond the pod and its node. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { controllerOf, isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, int, mapOf } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE } from '../../../machinery/meta/simulation.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { timeOf } from '../nodes/objects.ts';
import type { History } from './activities.ts';
import { earlierAttempts } from './attempts.ts';
import type { Verdict } from './verdict.ts';

const jobs = builtinRow('batch/v1', 'jobs');
/** The seconds at which a kubelet makes its first restarts. Later ones follow at its longest back-off. */
const FIRST_RESTARTS = [0, 10, 30, 70, 150, 310];
const MAX_BACKOFF_SECONDS = 300;
/** More restarts would take over a month, so such a limit means none. */
const MAX_BACKOFF_LIMIT = 10_000;

/** An endless crash loop is reported as it will be in the end, so that the cluster can hibernate. For a Job, that is its limit. */
function loopRestartsOf(job: KubeObject | undefined): number {
  const { backoffLimit, activeDeadlineSeconds } = mapOf(job?.spec);
  const deadline = int(activeDeadlineSeconds) || Infinity;
  const inTime =
    FIRST_RESTARTS.filter((seconds) => seconds < deadline).length +
    Math.max(0, Math.floor((deadline - FIRST_RESTARTS.at(-1)!) / MAX_BACKOFF_SECONDS));
  const limit = int(backoffLimit) > MAX_BACKOFF_LIMIT ? 0 : int(backoffLimit);
  return Math.min(inTime, Math.max(FIRST_RESTARTS.length, limit));
}

export async function historyOf(cluster: ControllerClient, pod: KubeObject, { failures }: Verdict): Promise<History> {
  const { namespace = '', annotations, creationTimestamp } = pod.metadata;
  const owner = controllerOf(pod);
  const isOfJob = owner?.kind === jobs.kind;
  // A sound pod that only starts does not end yet anyway.
  const mayEnd =
    at(pod, 'status', 'startTime') !== undefined || annotations?.[SIMULATE] !== undefined || failures.size > 0;
  const job = isOfJob && mayEnd && !isDeleting(pod) ? await cluster.get(jobs, namespace, owner.name) : undefined;
  return {
    submittedAt: timeOf(isOfJob ? job?.metadata.creationTimestamp : creationTimestamp),
    earlierAttempts: isDeleting(pod) ? 0 : await earlierAttempts(cluster, pod, job),
    loopRestarts: loopRestartsOf(job),
    keepsProbeTimes: cluster.connection.config.strictSimulation,
    now: cluster.now,
  };
}
