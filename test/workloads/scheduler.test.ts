import { beforeEach, expect, test } from 'vitest';
import { NOW, PODS } from '../control-loops/objects.ts';
import type { Cluster } from '../control-loops/support.ts';
import { addNode, cpu, fateOf, schedule } from './scheduler-support.ts';
import { workloadCluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

test('a pod waits for a node, and then for room', async () => {
  expect(await schedule(cluster, 'first', cpu('3'))).toBe('no nodes available to schedule pods');
  await addNode(cluster, 'a');
  expect(await fateOf(cluster, 'first')).toBe('a');
  expect(await schedule(cluster, 'second', cpu('3'))).toBe('1 Insufficient cpu');
  await cluster.api.delete(`${PODS}/first`, NOW);
  expect(await fateOf(cluster, 'second')).toBe('a');
  expect(await cluster.events()).toContain('Scheduled: Successfully assigned default/second to a');
});
