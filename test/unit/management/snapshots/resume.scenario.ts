import { expect, it } from 'vitest';
import { forgetRestore } from '../../../../src/management/snapshots/marker.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { TestCluster } from '../../../support/snapshots.ts';

const deployment = await memoryDeployment();

it.each(['GET', 'POST'] as const)('a restore whose marker was lost goes on after a %s', async (method) => {
  const cluster = await TestCluster.create(deployment);
  const { id } = await cluster.upload(await cluster.save());
  await forgetRestore(deployment, cluster.tenant.ref);
  const response = await cluster.call(method, `id=${id}`).catch(String);
  expect(response).toEqual(
    method === 'GET' ? expect.objectContaining({ phase: 'Verified' }) : expect.stringContaining('in progress'),
  );
  await cluster.reconcile();
  expect((await cluster.call('GET', `id=${id}`)).phase).toBe('Done');
});
