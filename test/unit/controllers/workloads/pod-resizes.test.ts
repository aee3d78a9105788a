import { expect, test } from 'vitest';
import { createPod, NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, workloadCluster } from './support.ts';

const cpus = (cpu: number) => ({ resources: { requests: { cpu: String(cpu) } } });
const resize = (cluster: Cluster, name: string, cpu: number) =>
  cluster.api.mergePatch(`${PODS}/${name}/resize`, { spec: cpus(cpu) });

test('the scheduler counts what a pod holds as a whole until the kubelet reports less', async () => {
  const cluster = await workloadCluster();
  const status = {
    allocatable: { cpu: '4', pods: '10' },
    declaredFeatures: ['InPlacePodLevelResourcesVerticalScaling'],
    conditions: [{ type: 'Ready', status: 'True' }],
  };
  await cluster.api.create(NODES, { metadata: { name: 'n' }, status });
  const report = (cpu: number) =>
    cluster.api.mergePatch(`${PODS}/big/status`, {
      status: { phase: 'Running', ...cpus(cpu), allocatedResources: { cpu: String(cpu) } },
    });
  const nodeOfNext = async () => cluster.settle().then(async () => (await cluster.find(`${PODS}/next`)).spec.nodeName);
  await createPod(cluster, 'big', { nodeName: 'n', ...cpus(3) });
  await report(3);
  await resize(cluster, 'big', 1);
  await createPod(cluster, 'next', cpus(2));
  expect(await nodeOfNext()).toBeUndefined();
  await report(1);
  expect(await nodeOfNext()).toBe('n');
});

test('of resizes that arrive together, a simulated node admits only those that fit', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  for (const name of ['a', 'b', 'c']) await createPod(cluster, name, cpus(1));
  await cluster.idle(10_000);
  for (const name of ['c', 'b', 'a']) await resize(cluster, name, 15);
  const allocated = async () => {
    await cluster.settle();
    await cluster.pass(60_000);
    return (await items(cluster, PODS)).map(({ status }) => status.allocatedResources.cpu);
  };
  expect(await allocated()).toEqual(['1', '15', '15']);
  expect((await cluster.events()).filter((event) => event.startsWith('ResizeDeferred'))).toHaveLength(1);
  await resize(cluster, 'b', 2);
  expect(await allocated()).toEqual(['15', '2', '15']);
  await cluster.idle();
});
