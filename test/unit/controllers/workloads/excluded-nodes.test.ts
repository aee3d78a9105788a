import { expect, test } from 'vitest';
import { kubelets } from './node-support.ts';
import { workloadCluster } from './support.ts';

const metadata = { labels: { 'node.kubernetes.io/exclude-disruption': 'true' } };

test.each([
  ['is tainted if no node counts towards a disruption', ['a', 'b'], ['not-ready:NoExecute', 'not-ready:NoSchedule']],
  ['keeps its pods if it is the only one that counts', ['b'], ['not-ready:NoSchedule']],
])('a node that is not ready %s', async (_, excluded, expected) => {
  const cluster = await workloadCluster();
  const { join, edit, report, taints } = kubelets(() => cluster);
  await join('a', 'b');
  for (const name of excluded) await edit(name, { metadata });
  await report('a', 'False');
  expect(await taints('a')).toEqual(expected);
});
