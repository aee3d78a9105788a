import { expect, test } from 'vitest';
import { PODS } from './objects.ts';
import { failOnLoopErrors } from './workloads/batch-support.ts';
import { workloadCluster } from './workloads/support.ts';

failOnLoopErrors();

test.each([9_999_999_999_999, 2n ** 63n - 1n])('a pod with a grace period of %s s can be deleted', async (seconds) => {
  const cluster = await workloadCluster();
  await cluster.api.create('/api/v1/nodes', { metadata: { name: 'n' } });
  const spec = { nodeName: 'n', terminationGracePeriodSeconds: seconds, containers: [{ name: 'c', image: 'i' }] };
  await cluster.api.create(PODS, { metadata: { name: 'p' }, spec });
  const deadlineAfter = async (options = {}): Promise<string> => {
    await cluster.api.delete(`${PODS}/p`, options);
    await cluster.settle();
    await cluster.api.mergePatch(`${PODS}/p`, { metadata: { labels: { still: 'valid' } } });
    return (await cluster.find(`${PODS}/p`)).metadata.deletionTimestamp;
  };
  expect(await deadlineAfter()).toMatch(/^2319-/);
  expect(await deadlineAfter({ gracePeriodSeconds: 60 })).toBe('2026-11-29T12:01:00Z');
});
