/** A cluster that cannot sign the certificates of agents gives out no join token. Only a local `default` can lack a CA. */
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import type { Answer } from '../../../support/app.ts';
import { rejected } from '../lifecycle/guards/support.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { MockHost, withNodes } from './support.ts';

const m = await withNodes();
await m.create('a', { nodes: 1 });

async function expectRefusal(request: () => Promise<Answer>, status: number): Promise<void> {
  const tenant = (await m.deployment.find('a'))!;
  const { clusterSigning: _, ...config } = await tenant.config();
  const prototype: Tenant = Object.getPrototypeOf(tenant);
  const original = prototype.config;
  const spy = vi.spyOn(prototype, 'config').mockImplementation(async function (this: Tenant) {
    return this.ref.name === 'a' ? config : original.call(this);
  });
  onTestFinished(() => spy.mockRestore());
  const storage = m.deployment.storage.shards.get(tenant.ref.uid)!;
  const revision = storage.latestRevision();
  expect(await request()).toMatchObject(rejected(status, 'no CA to sign for agents: set clusterSigning'));
  expect(storage.latestRevision()).toBe(revision);
  spy.mockRestore();
  expect((await request()).status).toBe(201);
}

test('a user gets no join token for a cluster without a CA', async () => {
  await expectRefusal(() => m.call('POST', `${CLUSTERS}/a/nodes`, {}), 400);
});

test('a host gets no join token for a cluster without a CA', async () => {
  const host = await MockHost.create(m, 'build', { clusters: ['a'] });
  await host.sync();
  await expectRefusal(() => host.requestToken('a'), 409);
});
