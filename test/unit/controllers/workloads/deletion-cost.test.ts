import { expect, test } from 'vitest';
import { PODS } from '../objects.ts';
import { APPS, setReady, template, workloadCluster } from './support.ts';

test.each([
  [true, 'younger'],
  [false, 'older'],
] as const)('with PodDeletionCost=%s, a scale-down keeps the %s pod when the older is cheaper', async (isOn, kept) => {
  const cluster = await workloadCluster({ featureGates: { PodDeletionCost: isOn } });
  const spec = { replicas: 2, selector: { matchLabels: { app: 'web' } }, template: template() };
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec });
  await cluster.settle();
  const [older, younger] = (await cluster.names(PODS)) as [string, string];
  const annotations = { 'controller.kubernetes.io/pod-deletion-cost': '-1' };
  await cluster.api.mergePatch(`${PODS}/${older}`, { metadata: { annotations } });
  await setReady(cluster, older);
  await cluster.pass(60_000);
  await setReady(cluster, younger);
  await cluster.api.mergePatch(`${APPS}/replicasets/web`, { spec: { replicas: 1 } });
  await cluster.settle();
  expect(await cluster.names(PODS)).toEqual([{ older, younger }[kept]]);
});
