/** Jobs with `activeDeadlineSeconds`, under a timely controller and under one that runs only after the deadline. */
import { describe, expect, test } from 'vitest';
import { formatTime } from '../../../../src/machinery/api/time.ts';
import { PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { activePods, BOUND, exit, failOnLoopErrors, JOBS, jobSpec } from './batch-support.ts';
import { template, workloadCluster } from './support.ts';

failOnLoopErrors();

const DEADLINE = 30;
const COMPLETE = 'Complete CompletionsReached';
const BY_POLICY = 'Complete SuccessPolicy';
const OVERDUE = 'Failed DeadlineExceeded';
const BACKOFF = 'Failed BackoffLimitExceeded';
const TWO = { completions: 2, parallelism: 2 };
const QUEUE = { parallelism: 2 };
const INDEXED = { ...TWO, completionMode: 'Indexed' };
const POLICY = { ...INDEXED, successPolicy: { rules: [{ succeededCount: 1 }] } };
const NO_RETRY = { ...POLICY, backoffLimit: 0 };
const ON_FAILURE = { backoffLimit: 1, template: template({}, { restartPolicy: 'OnFailure' }) };
const FATAL = {
  ...POLICY,
  podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes: { operator: 'In', values: [1] } }] },
};

type Step = (cluster: Cluster, pods: string[]) => Promise<unknown>;
const steps = (act: (cluster: Cluster, name: string) => Promise<unknown>): Step[] =>
  [0, 1].map((i) => async (cluster, pods) => (await cluster.find(`${PODS}/${pods[i]}`)) && act(cluster, pods[i]!));
const report = (cluster: Cluster, name: string, status: object) =>
  cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { ...status } });

const [okA, okB] = steps(exit);
const [failA, failB] = steps((cluster, name) => exit(cluster, name, 1));
const [deleteA, deleteB] = steps((cluster, name) => cluster.api.delete(`${PODS}/${name}`, {}));
// The kubelet's delete of a stopped pod overwrites the time of the first one.
const [, reapB] = steps((cluster, name) => cluster.api.delete(`${PODS}/${name}`, { gracePeriodSeconds: 0 }));
const afterRestarts = (phase: string): Step[] =>
  steps((cluster, name) => {
    const finishedAt = formatTime(cluster.connection.now());
    const state = phase === 'Running' ? { running: {} } : { terminated: { exitCode: 0, finishedAt } };
    const container = { name: 'c', image: 'i', imageID: '', ready: false, restartCount: 2, state };
    return report(cluster, name, { phase, containerStatuses: [container] });
  });
const [[restartedA], [okAfterRestartsA]] = [afterRestarts('Running'), afterRestarts('Succeeded')];
const [okWithoutTime] = steps((cluster, name) => report(cluster, name, { phase: 'Succeeded' }));
const [, evictB] = steps((cluster, name) => report(cluster, name, { phase: 'Failed', reason: 'Evicted' }));
const [, restartB] = steps((cluster, name) => exit(cluster, name, 1, { phase: 'Running' }));
const [, unreadyB] = steps((cluster, name) => {
  const lastTransitionTime = formatTime(cluster.connection.now());
  return report(cluster, name, { conditions: [{ type: 'Ready', status: 'False', lastTransitionTime }] });
});

async function outcomeOf(cluster: Cluster): Promise<string> {
  const { type, reason } = (await cluster.find(`${JOBS}/pi`)).status.conditions.at(-1);
  return `${type} ${reason}`;
}

// Steps are listed by their second. A second outcome is that of the late controller.
describe.each([
  ['one pod succeeds in time', {}, { 29: okA }, COMPLETE],
  ['one pod succeeds at the deadline', {}, { 30: okA }, OVERDUE],
  ['one pod succeeds late, and reports no time', {}, { 40: okWithoutTime }, OVERDUE],
  ['one pod fails in time', {}, { 25: failA }, OVERDUE],
  ['all indexes succeed in time', INDEXED, { 10: okA, 20: okB }, COMPLETE],
  ['the last completion is late', TWO, { 10: okA, 40: okB }, OVERDUE],
  ['a completion is missing', { completions: 2 }, { 10: okA }, OVERDUE],
  ['all workers end in time', QUEUE, { 10: okA, 20: failB }, COMPLETE, OVERDUE],
  ['a worker ends late', QUEUE, { 10: okA, 40: okB }, OVERDUE],
  ['a worker waits to restart', QUEUE, { 10: okA, 20: restartB }, OVERDUE],
  ['an unready worker is deleted late', QUEUE, { 1: unreadyB, 10: okA, 40: deleteB }, OVERDUE],
  ['a worker is deleted in time, and exits late', QUEUE, { 10: okA, 20: deleteB, 40: failB }, COMPLETE, OVERDUE],
  ['the success policy is met in time', POLICY, { 10: okA }, BY_POLICY],
  ['the success policy is met late', POLICY, { 40: okA }, OVERDUE],
  ['a late failure exceeds the limit', NO_RETRY, { 10: okA, 40: failB }, BY_POLICY, BACKOFF],
  ['a late failure fails an index', { ...POLICY, backoffLimitPerIndex: 0 }, { 10: okA, 40: failB }, BY_POLICY, OVERDUE],
  ['a late failure is fatal', FATAL, { 10: okA, 40: failB }, BY_POLICY, 'Failed PodFailurePolicy'],
  ['a fatal failure comes first', FATAL, { 5: failB, 10: okA }, 'Failed PodFailurePolicy'],
  ['an eviction comes first', NO_RETRY, { 5: evictB, 10: okA }, BACKOFF],
  ['a deletion comes first', NO_RETRY, { 5: deleteB, 10: okA }, BACKOFF],
  ['a deleted pod exits with 0', { backoffLimit: 0 }, { 5: deleteA, 10: okA }, BACKOFF, OVERDUE],
  [
    'a deletion comes first, and ends late',
    { ...NO_RETRY, ...BOUND },
    { 5: deleteB, 10: okA, 40: failB, 41: reapB },
    BACKOFF,
  ],
  ['a pod succeeds after too many restarts', ON_FAILURE, { 5: restartedA, 10: okAfterRestartsA }, BACKOFF, OVERDUE],
  ['a late eviction ends the last worker', QUEUE, { 10: okA, 40: evictB }, OVERDUE],
  ['there is no time and no pod', { completions: 0, activeDeadlineSeconds: 0 }, {}, OVERDUE],
])('%s', (_, more, timeline, outcome, lateOutcome = outcome) => {
  test.each(['timely', 'late'])('with a %s controller', async (controller) => {
    const cluster = await workloadCluster();
    const spec = jobSpec({ activeDeadlineSeconds: DEADLINE, ...more });
    await cluster.api.create(JOBS, { metadata: { name: 'pi' }, spec });
    await cluster.settle();
    const pods = (await activePods(cluster)).map(({ metadata }) => metadata.name);
    const start = cluster.connection.now().getTime();
    for (const [second, step] of Object.entries<Step | undefined>({ ...timeline, 90: undefined })) {
      const wait = start + Number(second) * 1000 - cluster.connection.now().getTime();
      if (controller === 'late') cluster.outage(wait);
      else await cluster.settle().then(() => cluster.pass(wait));
      await step?.(cluster, pods);
    }
    await cluster.settle();
    expect(await outcomeOf(cluster)).toBe(controller === 'late' ? lateOutcome : outcome);
  });
});

test('a late success that the status already counts does not complete the Job after an edit', async () => {
  const cluster = await workloadCluster();
  const spec = jobSpec({ activeDeadlineSeconds: DEADLINE, ...POLICY });
  await cluster.api.create(JOBS, { metadata: { name: 'pi' }, spec });
  await cluster.settle();
  const [first] = await activePods(cluster);
  cluster.outage(40_000);
  await exit(cluster, first.metadata.name);
  // The verdict is stored only once the other pod is deleted.
  cluster.intercept = ({ method }) => (method === 'DELETE' ? 'protected' : undefined);
  await cluster.settle();
  expect((await cluster.find(`${JOBS}/pi`)).status.succeeded).toBe(1);
  await cluster.api.mergePatch(`${JOBS}/pi`, { spec: { activeDeadlineSeconds: DEADLINE - 1 } });
  cluster.intercept = undefined;
  await cluster.idle(120_000);
  expect(await outcomeOf(cluster)).toBe(OVERDUE);
});
