import { expect, test, vi } from 'vitest';
import { controllers } from '../../../src/controllers/dispatch.ts';
import { controllerWork, enqueue } from '../../../src/protocol/services/controller-work.ts';
import type { Cluster } from './support.ts';
import { LiveCluster } from './workloads/live-cluster.ts';
import { workloadCluster } from './workloads/support.ts';

async function queue(cluster: Cluster, item: string) {
  await cluster.keyspace.propose({ conditions: [], operations: [enqueue([controllerWork('deployment', item)])] });
  await cluster.settle();
}

test('an item that keeps asking to run again without writing anything backs off', async () => {
  const cluster = await workloadCluster();
  const times: number[] = [];
  using _ = vi.spyOn(controllers.deployment, 'run').mockImplementation(async ({ now }) => {
    return times.push(now) < 100 ? { again: 0 } : 'done';
  });
  await queue(cluster, 'default/web');
  await cluster.pass(30_000);
  expect(times.map((time) => time - times[0]!)).toEqual([0, 0, 0, 250, 750, 1_750, 3_750, 7_750, 15_750]);
});

test('an item that only computes is charged, named and throttled, and others still run', async () => {
  const cluster = await workloadCluster();
  new LiveCluster(cluster).setLimit(100);
  // A second of computation costs 20 writes, and one item may use about 600.
  using run = vi.spyOn(controllers.deployment, 'run').mockImplementation(async ({ meter }) => {
    await meter.spend(1e8);
    return { again: 1_000 };
  });
  await queue(cluster, 'default/costly');
  await cluster.pass(120_000);
  expect(run.mock.calls.length).toBeLessThan(32);
  expect(await cluster.events()).toContainEqual(expect.stringMatching(/^ControllersThrottled.*most of all for costly/));
  await queue(cluster, 'default/other');
  expect(run).toHaveBeenLastCalledWith(expect.anything(), 'default/other');
});
