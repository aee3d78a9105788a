/** The controller sees the end of a Job's pods only after `activeDeadlineSeconds`. */
import { expect, test } from 'vitest';
import { activePods, exit, failOnLoopErrors, JOBS, jobSpec } from './batch-support.ts';
import { workloadCluster } from './support.ts';

failOnLoopErrors();

const COMPLETE = 'Complete CompletionsReached';
const OVERDUE = 'Failed DeadlineExceeded';
const TWO = { completions: 2, parallelism: 2 };
const INDEXED = { ...TWO, completionMode: 'Indexed' };
const FIRST_DECIDES = { ...INDEXED, successPolicy: { rules: [{ succeededCount: 1 }] } };

// The deadline is at 30 s. Each entry gives the second at which a pod exits, and its code. Other pods keep running.
test.each([
  ['one pod succeeds in time', {}, { 29: 0 }, COMPLETE],
  ['one pod succeeds at the deadline', {}, { 30: 0 }, OVERDUE],
  ['one pod fails in time', {}, { 10: 1 }, OVERDUE],
  ['all indexes succeed in time', INDEXED, { 10: 0, 20: 0 }, COMPLETE],
  ['the last completion is late', TWO, { 10: 0, 40: 0 }, OVERDUE],
  ['a completion is missing', { completions: 2 }, { 10: 0 }, OVERDUE],
  ['all workers of a queue end in time', { parallelism: 2 }, { 10: 0, 20: 1 }, COMPLETE],
  ['a worker of a queue ends late', { parallelism: 2 }, { 10: 0, 40: 0 }, OVERDUE],
  ['a worker of a queue still runs', { parallelism: 2 }, { 10: 0 }, OVERDUE],
  ['the success policy is met in time', FIRST_DECIDES, { 10: 0 }, 'Complete SuccessPolicy'],
  ['the success policy is met late', FIRST_DECIDES, { 40: 0 }, OVERDUE],
  ['there is no time and no pod', { completions: 0, activeDeadlineSeconds: 0 }, {}, OVERDUE],
])('a late run finds that %s', async (_, spec, ends, outcome) => {
  const cluster = await workloadCluster();
  await cluster.api.create(JOBS, { metadata: { name: 'pi' }, spec: jobSpec({ activeDeadlineSeconds: 30, ...spec }) });
  await cluster.settle();
  const pods = await activePods(cluster);
  let elapsed = 0;
  for (const [i, [second, exitCode]] of Object.entries(ends).entries()) {
    cluster.outage((Number(second) - elapsed) * 1000);
    elapsed = Number(second);
    await exit(cluster, pods[i].metadata.name, exitCode);
  }
  cluster.outage(60_000);
  await cluster.settle();
  const { type, reason } = (await cluster.find(`${JOBS}/pi`)).status.conditions.at(-1);
  expect(`${type} ${reason}`).toBe(outcome);
});
