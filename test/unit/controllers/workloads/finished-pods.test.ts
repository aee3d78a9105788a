import { expect, test, vi } from 'vitest';
import { createPod, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { workloadCluster } from './support.ts';

async function finish(cluster: Cluster, name: string, status: object = { phase: 'Succeeded' }): Promise<void> {
  await createPod(cluster, name, { nodeName: 'n' });
  await cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { ...status } });
  await cluster.settle();
  await cluster.pass(1_000);
}

test('evicted pods go first, then the oldest, and no alarm is left', async () => {
  const cluster = await workloadCluster({ terminatedPodGCThreshold: 2 });
  await createPod(cluster, 'running', { nodeName: 'n' });
  for (const name of ['c', 'b', 'a']) await finish(cluster, name);
  await finish(cluster, 'evicted', { phase: 'Failed', reason: 'Evicted' });
  cluster.evict();
  await cluster.idle(20_000);
  expect(await cluster.names(PODS)).toEqual(['a', 'b', 'running']);
});

test('a protected pod stops no other deletion, and is retried', async () => {
  const cluster = await workloadCluster({ terminatedPodGCThreshold: 0 });
  for (const name of ['a', 'b', 'c']) await finish(cluster, name);
  await cluster.idle();
  expect(await cluster.names(PODS)).toHaveLength(3);
  cluster.intercept = ({ path }) => (path === `${PODS}/a` ? 'protected' : undefined);
  await cluster.restart({ terminatedPodGCThreshold: 1 });
  expect(await cluster.names(PODS)).toEqual(['a', 'c']);
  cluster.intercept = undefined;
  await cluster.idle(20_000);
  expect(await cluster.names(PODS)).toEqual(['c']);
});

test('far below the threshold, the end of a pod reads no finished pods', async () => {
  const cluster = await workloadCluster({ terminatedPodGCThreshold: 50 });
  await finish(cluster, 'first');
  cluster.outage(60_000);
  const list = vi.spyOn(cluster.keyspace, 'list');
  await finish(cluster, 'second');
  await cluster.idle();
  expect(list.mock.calls.filter(([request]) => JSON.stringify(request).includes('Succeeded'))).toEqual([]);
});
