/** Starts the Jobs of a CronJob. A Job's name follows from its time, so no time gets two. */
import { at, objects, text } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { controllerOf } from '../../../../src/resources/workload-triggers/types.ts';
import type { Cluster } from '../../cluster.ts';
import { ApiError, pathOf } from '../../connection.ts';
import { backOff, type EventText, inform } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { isNamespaceTerminating } from '../rejection.ts';
import {
  beyondHistoryLimits,
  type History,
  type Run,
  referenceTo,
  reviewRuns,
  runOf,
  statusOf,
} from './cron-history.ts';
import { type CronPlan, planRun } from './cron-plan.ts';
import { recordAll } from './job-events.ts';
import { cronJobs, jobs } from './resources.ts';

const component = 'cronjob-controller';

interface Attempt {
  history: History;
  failure?: EventText | undefined;
}

/** The Jobs that it owns, and those that it lists as active. */
async function runsOf(cluster: Cluster, cronJob: KubeObject): Promise<Run[]> {
  const { namespace = '', uid } = cronJob.metadata;
  const runs = new Map<string | undefined, Run>();
  const keep = (job: KubeObject): unknown => runs.set(job.metadata.uid, structuredClone(runOf(cronJob, job)));
  await cluster.each(jobs, { namespace, term: `owner:${uid}` }, (job) => controllerOf(job)?.uid === uid && keep(job));
  for (const reference of objects(at(cronJob, 'status', 'active'))) {
    const job = runs.has(text(reference.uid)) ? undefined : await cluster.get(jobs, namespace, text(reference.name));
    if (job !== undefined && job.metadata.uid === reference.uid) keep(job);
  }
  return [...runs.values()];
}

/** Throws anything but a rejection by the API. */
function rejection(error: unknown): ApiError {
  if (error instanceof ApiError && error.code !== 429) return error;
  throw error;
}

/** Stops at the first rejection. */
async function deleteJobs(
  cluster: Cluster,
  cronJob: KubeObject,
  all: readonly KubeObject[],
): Promise<EventText | undefined> {
  for (const job of all) {
    const error = await cluster.delete(jobs, job, { propagationPolicy: 'Background' }).catch(rejection);
    if (error) return { component, reason: 'FailedDelete', message: `Deleted job: ${error.message}` };
    await inform(cluster, cronJob, {
      component,
      reason: 'SuccessfulDelete',
      message: `Deleted job ${job.metadata.name}`,
    });
  }
  return undefined;
}

async function start(
  cluster: Cluster,
  cronJob: KubeObject,
  runs: readonly Run[],
  history: History,
  { time, job }: NonNullable<CronPlan['start']>,
): Promise<Attempt> {
  // An interval of less than a minute gives the same name again.
  if (runs.some((run) => run.job.metadata.name === job.metadata.name))
    return { history: { ...history, lastScheduleTime: time } };
  let { active } = history;
  if (at(cronJob, 'spec', 'concurrencyPolicy') === 'Replace') {
    const replaced = runs
      .map((run) => run.job)
      .filter(({ metadata }) => active.some(({ uid }) => uid === metadata.uid));
    const failure = await deleteJobs(cluster, cronJob, replaced);
    if (failure !== undefined) return { history, failure };
    active = [];
  }
  const created = await cluster.api.create(pathOf(jobs, cronJob.metadata.namespace!), job).catch(rejection);
  if (created instanceof ApiError) {
    const isFinal = created.reason === 'AlreadyExists' || isNamespaceTerminating(created);
    const failure = { component, reason: 'FailedCreate', message: `Error creating job: ${created.message}` };
    return { history: { ...history, active }, failure: isFinal ? undefined : failure };
  }
  await inform(cluster, cronJob, {
    component,
    reason: 'SuccessfulCreate',
    message: `Created job ${job.metadata.name}`,
  });
  return { history: { ...history, active: [...active, referenceTo(created)], lastScheduleTime: time } };
}

export async function syncCronJob(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const cronJob = await cluster.get(cronJobs, namespace, name);
  if (cronJob === undefined) return 'done';
  const runs = await runsOf(cluster, cronJob);
  const { now } = cluster;
  const { history, events } = reviewRuns(cronJob, runs, now);
  const plan = planRun(cronJob, history, now);
  await recordAll(cluster, cronJob, component, [...events, ...plan.events]);
  const attempt: Attempt = plan.start ? await start(cluster, cronJob, runs, history, plan.start) : { history };
  await cluster.updateStatus(cronJobs, cronJob, statusOf(attempt.history));
  // Only now, since a Job may have been the one record that its time has had a run.
  const undeleted = await deleteJobs(cluster, cronJob, beyondHistoryLimits(cronJob, runs));
  const failure = attempt.failure ?? undeleted;
  if (failure) await backOff(cluster, cronJob, failure);
  return againIn(Math.max(0, plan.next - cluster.now));
}
