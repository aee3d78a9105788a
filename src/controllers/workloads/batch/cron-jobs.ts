/**
 * Starts the Jobs of a CronJob. A Job's name follows from its time, so no time gets two.
 *
 * Under `Replace`, if one active Job cannot be deleted, the others still are, and no new one starts.
 */

import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { at, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { inform } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { attemptAll } from '../../runtime/write.ts';
import { BURST } from '../pods.ts';
import { specGuard } from '../writes.ts';
import { awaitNewSchedule } from './cron-edits.ts';
import {
  beyondHistoryLimits,
  type History,
  isOnlyRecord,
  type Run,
  referenceTo,
  reviewRuns,
  runOf,
  statusOf,
} from './cron-history.ts';
import { type CronPlan, planRun } from './cron-plan.ts';
import { recordAll, reportFailures, storeStatus } from './job-events.ts';
import { cronJobs, jobs } from './resources.ts';

const component = 'cronjob-controller';

/** The Jobs that it owns, and those that it lists as active. */
async function runsOf(cluster: ControllerClient, cronJob: KubeObject): Promise<Run[]> {
  const { namespace = '', uid } = cronJob.metadata;
  const owned = await readView(cluster, {
    name: 'runs',
    resource: jobs,
    filter: { namespace, term: `owner:${uid}` },
    summarize: (job) => (controllerOf(job)?.uid === uid ? runOf(cronJob, job) : undefined),
  });
  const runs = [...owned.values()];
  const known = new Set(runs.map(({ job }) => job.metadata.uid));
  for (const reference of objects(at(cronJob, 'status', 'active'))) {
    const job = known.has(text(reference.uid)) ? undefined : await cluster.get(jobs, namespace, text(reference.name));
    if (job === undefined || job.metadata.uid !== reference.uid) continue;
    known.add(job.metadata.uid);
    runs.push(structuredClone(runOf(cronJob, job)));
  }
  return runs;
}

/** Returns the uids of the Jobs that it deleted. */
async function deleteJobs(cluster: ControllerClient, cronJob: KubeObject, runs: readonly Run[]): Promise<Set<unknown>> {
  const guard = specGuard(cluster, cronJob);
  const deleted = new Set<unknown>();
  const failures = await attemptAll(cluster, runs.slice(0, BURST), async ({ job, outcome }) => {
    await guard();
    const { name, uid, resourceVersion } = job.metadata;
    // A running Job changes all the time. A finished one that changed may have left the history.
    const preconditions = outcome === '' ? { uid } : { uid, resourceVersion };
    await cluster.delete(jobs, job, { propagationPolicy: 'Background', preconditions });
    deleted.add(uid);
    await inform(cluster, cronJob, { component, reason: 'SuccessfulDelete', message: `Deleted job ${name}` });
  });
  await reportFailures(cluster, cronJob, component, failures, (cause) => ['FailedDelete', `Deleted job: ${cause}`]);
  return deleted;
}

async function start(
  cluster: ControllerClient,
  cronJob: KubeObject,
  runs: readonly Run[],
  history: History,
  { time, job }: NonNullable<CronPlan['start']>,
): Promise<History> {
  const { name } = job.metadata;
  // An interval of less than a minute gives the same name again.
  if (runs.some((run) => run.job.metadata.name === name)) return { ...history, lastScheduleTime: time };
  let next = history;
  if (at(cronJob, 'spec', 'concurrencyPolicy') === 'Replace') {
    const active = new Set<unknown>(history.active.map(({ uid }) => uid));
    const replaced = runs.filter((run) => active.has(run.job.metadata.uid));
    const deleted = await deleteJobs(cluster, cronJob, replaced);
    next = { ...history, active: history.active.filter(({ uid }) => !deleted.has(uid)) };
    if (next.active.length > 0) return next;
  }
  const failures = await attemptAll(cluster, [job], async () => {
    await specGuard(cluster, cronJob)();
    const created = await cluster.api.create(pathOf(jobs, cronJob.metadata.namespace!), job);
    next = { ...next, active: [...next.active, referenceTo(created)], lastScheduleTime: time };
    await inform(cluster, cronJob, { component, reason: 'SuccessfulCreate', message: `Created job ${name}` });
  });
  const retried = failures.filter(({ error }) => error.kind !== 'exists');
  await reportFailures(cluster, cronJob, component, retried, (cause) => [
    'FailedCreate',
    `Error creating job: ${cause}`,
  ]);
  return next;
}

/** Besides `NAMESPACE/NAME`, takes `NAMESPACE/NAME/edited`. */
export async function syncCronJob(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [namespace = '', name = '', subject] = item.split('/');
  if (subject !== undefined) return awaitNewSchedule(cluster, namespace, name);
  const cronJob = await cluster.get(cronJobs, namespace, name);
  if (cronJob === undefined) return 'done';
  const runs = await runsOf(cluster, cronJob);
  const { now } = cluster;
  const review = reviewRuns(cronJob, runs, now);
  const plan = await cluster.meter.measure(() => planRun(cronJob, review.history, now));
  await recordAll(cluster, cronJob, component, [...review.events, ...plan.events]);
  const history = plan.start ? await start(cluster, cronJob, runs, review.history, plan.start) : review.history;
  const isStored = await storeStatus(cluster, cronJobs, cronJob, component, statusOf(history));
  const expired = beyondHistoryLimits(cronJob, runs).filter((run) => isStored || !isOnlyRecord(cronJob, history, run));
  await deleteJobs(cluster, cronJob, expired);
  return againIn(Math.max(0, plan.next - cluster.now));
}
