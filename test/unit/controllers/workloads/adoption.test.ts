import { expect, test } from 'vitest';
import { createPod, PODS } from '../objects.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

test('a rejected adoption stops no other, and no pod is created in its place', async () => {
  const cluster = await workloadCluster();
  const labels = { app: 'web' };
  for (const name of ['a', 'b']) await createPod(cluster, name, {}, { labels });
  await cluster.settle();
  cluster.intercept = ({ path }) => (path === `${PODS}/a` ? 'no' : undefined);
  const spec = { replicas: 2, selector: { matchLabels: labels }, template: template(labels) };
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec });
  const owners = async () => (await items(cluster, PODS)).map(({ metadata }) => metadata.ownerReferences?.[0].name);
  await cluster.settle();
  expect(await owners()).toEqual([undefined, 'web']);
  cluster.intercept = undefined;
  await cluster.idle(60_000);
  expect(await owners()).toEqual(['web', 'web']);
});
