/** A Job is suspended and its pods are deleted before the controller has acted on either. */
import { beforeEach, describe, expect, test } from 'vitest';
import { PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { BOUND, failOnLoopErrors, JOBS, jobSpec } from './batch-support.ts';
import { items, workloadCluster } from './support.ts';

const JOB = `${JOBS}/pi`;
let cluster: Cluster;
failOnLoopErrors();

const suspend = () => cluster.api.mergePatch(JOB, { spec: { suspend: true } });
const deletePods = async (): Promise<void> => {
  for (const name of await cluster.names(PODS)) await cluster.api.delete(`${PODS}/${name}`, {});
};

/** Ends the pods, as their kubelet would. */
async function outcome(): Promise<object> {
  await cluster.settle();
  for (const { metadata } of await items(cluster, PODS))
    await cluster.api.mergePatch(`${PODS}/${metadata.name}/status`, { status: { phase: 'Failed' } });
  await cluster.settle();
  const { failed = 0, terminating, conditions } = (await cluster.find(JOB)).status;
  return { failed, terminating, condition: conditions.at(-1).type };
}

describe.each(['Failed', 'TerminatingOrFailed'])('with podReplacementPolicy %s', (podReplacementPolicy) => {
  const SUSPENDED = { failed: 0, terminating: 0, condition: 'Suspended' };
  beforeEach(async () => {
    cluster = await workloadCluster();
    const spec = jobSpec({ parallelism: 2, backoffLimit: 0, podReplacementPolicy, ...BOUND });
    await cluster.api.create(JOBS, { metadata: { name: 'pi' }, spec });
    await cluster.settle();
  });

  test('pods deleted after the suspension have not failed', async () => {
    await suspend();
    await deletePods();
    expect(await outcome()).toEqual(SUSPENDED);
  });

  test('nor have pods deleted while the controller removes them', async () => {
    let deletion: Promise<void> | undefined;
    cluster.intercept = ({ method }) => {
      if (method === 'PATCH') deletion ??= deletePods();
      return deletion;
    };
    await suspend();
    expect(await outcome()).toEqual(SUSPENDED);
  });

  test('pods deleted before it have', async () => {
    await deletePods();
    await suspend();
    expect(await outcome()).toEqual({ failed: 2, terminating: 0, condition: 'Failed' });
  });
});
