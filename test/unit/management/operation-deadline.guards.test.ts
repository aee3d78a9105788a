import { expect, onTestFinished, test, vi } from 'vitest';
import { commitPolicyWrite } from '../../../src/apiserver/policy/group-commit.ts';
import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import { LayoutStore } from '../../../src/keyspace/admin/layout-store.ts';
import { wrap } from '../../../src/keyspace/shared/view.ts';
import { readCluster } from '../../../src/management/lifecycle/objects.ts';
import { publishUnlessSuperseded } from '../../../src/management/lifecycle/runs/supersession.ts';
import { reconcileNodes } from '../../../src/management/nodes/step.ts';
import { beginningBy } from '../../../src/management/operation-deadline.ts';
import { touch } from '../../../src/protocol/storage/json-record.ts';
import { type Batch, keysOf } from '../../../src/protocol/storage/keyspace.ts';
import { DeadlineExceededError, NO_DEADLINE } from '../../../src/protocol/storage/write-deadline.ts';
import { testApp } from '../../support/app.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { CLUSTERS, Management } from './lifecycle/support.ts';
import { HOST, MockHost } from './nodes/support.ts';

async function withCluster() {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const m = await Management.start();
  await m.create('prod');
  return { m, tenant: (await m.deployment.find('prod'))! };
}

test('an operation on a cluster does not begin after its deadline', async () => {
  const { m, tenant } = await withCluster();
  m.deployment.storage.intercept = (uid) => uid === tenant.ref.uid && vi.setSystemTime(Date.now() + 1_000);
  const issue = async (query: string) => (await m.call('POST', `${CLUSTERS}/prod/kubeconfig${query}`, {})).status;
  expect([await issue('?timeout=1s'), await issue('?timeout=30s')]).toEqual([504, 201]);
  expect((await m.call('GET', `${CLUSTERS}/prod/credentials`)).body.items).toHaveLength(1);
});

test("an operation's write of policy has its own deadline in the queue, and no other write gets it", async () => {
  const { tenant } = await withCluster();
  let isLate = false;
  const operation = () => beginningBy(() => isLate, tenant);
  const commit = (handle: Tenant, index: number) => {
    const batch = { conditions: [], operations: [touch(`/gunwale/test/${index}`)] };
    return commitPolicyWrite(tenant.ref.uid, { batch, keyspace: handle.view(), allowedBy: async () => true }).then(
      ({ ok }) => ok,
      (error: Error) => error.constructor,
    );
  };
  const sender = operation().keyspace();
  const outcomes = [tenant, operation(), tenant, operation()].map(commit);
  isLate = true;
  expect(await Promise.all(outcomes)).toEqual([true, DeadlineExceededError, true, DeadlineExceededError]);
  const ofOthers = { conditions: [], operations: [touch('/gunwale/test')], deadlines: [NO_DEADLINE] };
  await expect(sender.propose(ofOthers)).resolves.toMatchObject({ ok: true });
});

test('a route outside the resource API does not begin to write after its deadline', async () => {
  const { m, tenant } = await withCluster();
  await m.update('prod', { settings: { staticTokens: 'ann,ann,,system:masters' } });
  const link = async (timeout: string) =>
    (await m.call('POST', `/clusters/prod/gunwale/console/links?timeout=${timeout}`, {}, 'ann')).status;
  expect(await link('30s')).toBe(201);
  m.deployment.storage.intercept = (uid) => uid === tenant.ref.uid && vi.setSystemTime(Date.now() + 1_000);
  expect(await link('1s')).toBe(504);
  expect((await m.call('GET', `${CLUSTERS}/prod/credentials`)).body.items).toHaveLength(1);
});

test('a host gets no join token, and is not revoked, after the deadline', async () => {
  const { m, tenant } = await withCluster();
  m.steps = { nodes: reconcileNodes };
  await m.update('prod', { nodes: 1 });
  const host = await MockHost.create(m, 'build', { clusters: ['prod'] });
  await host.sync();
  const { uid } = (await m.get('prod')).metadata;
  const requestToken = async (timeout: string) =>
    (await m.call('POST', `${HOST}/token?timeout=${timeout}`, { id: 'id', cluster: 'prod', uid, node: 1 }, host.token))
      .status;
  const revoke = async (timeout: string) =>
    (await m.call('DELETE', `${CLUSTERS}/system/credentials?all=true&timeout=${timeout}`)).status;
  m.deployment.storage.intercept = (shard) => shard === tenant.ref.uid && vi.setSystemTime(Date.now() + 1_000);
  expect(await requestToken('1s')).toBe(504);
  expect((await m.call('GET', `${CLUSTERS}/prod/credentials`)).body.items).toEqual([]);
  // The revocation lists the clusters just before it writes.
  m.deployment.storage.intercept = (_, method) => method === 'list' && vi.setSystemTime(Date.now() + 1_000);
  expect(await revoke('1s')).toBe(504);
  m.deployment.storage.intercept = undefined;
  expect([await requestToken('30s'), await revoke('30s'), await requestToken('30s')]).toEqual([201, 200, 401]);
});

test('a change of replicas does not begin after the deadline', async () => {
  let clock = Date.now();
  const transfer = vi.fn(async () => ({}));
  const members = () => {
    clock += 1_000;
    return { transfer } as never;
  };
  const { call } = await testApp([], undefined, {}, { members, now: () => new Date(clock) });
  const change = async (timeout: string) =>
    (await call('POST', `/gunwale/shards/main/replicas?timeout=${timeout}`, { transfer: 2 })).status;
  expect([await change('1s'), await change('30s')]).toEqual([504, 200]);
  expect(transfer).toHaveBeenCalledTimes(1);
});

test('an operation that has written finishes after its deadline', async () => {
  const { tenant } = await withCluster();
  let isLate = false;
  const [begun, waiting] = [1, 2].map(() => beginningBy(() => isLate, tenant).withLayer((records) => records));
  const write = (handle: Tenant | undefined) =>
    handle!.keyspace().propose({ conditions: [], operations: [touch('/gunwale/test')] });
  await write(begun);
  isLate = true;
  expect(await write(begun)).toMatchObject({ ok: true });
  await expect(write(waiting)).rejects.toThrow(DeadlineExceededError);
});

test('a request that is served again under new settings keeps its deadline', async () => {
  const { m, tenant } = await withCluster();
  await m.update('prod', { settings: { staticTokens: 'ann,ann,,system:masters' } });
  const path = '/clusters/prod/api/v1/namespaces/default/configmaps';
  const create = async (name: string, timeout: string) => {
    m.deployment.storage.intercept = async (uid, method) => {
      if (uid !== tenant.ref.uid || method !== 'propose') return;
      m.deployment.storage.intercept = undefined;
      await tenant.updateSettings((stored) => stored);
      m.deployment.storage.intercept = (_, next) => next === 'policyChanges' && vi.setSystemTime(Date.now() + 600);
    };
    const { status } = await m.call('POST', `${path}?timeout=${timeout}`, { metadata: { name } }, 'ann');
    return [status, (await m.call('GET', `${path}/${name}`, undefined, 'ann')).status];
  };
  expect(await create('early', '30s')).toEqual([201, 200]);
  expect(await create('late', '600ms')).toEqual([504, 404]);
});

test('a request is served at most 20 times while the settings keep changing', async () => {
  const { m, tenant } = await withCluster();
  await m.update('prod', { settings: { staticTokens: 'ann,ann,,system:masters' } });
  let attempts = 0;
  m.deployment.storage.intercept = async (_, method, [batch]) => {
    if (method === 'propose' && keysOf(batch as Batch)[0]?.includes('/configmaps/') && ++attempts < 30)
      await tenant.updateSettings((stored) => stored);
  };
  const [path, body] = ['/api/v1/namespaces/default/configmaps', { metadata: { name: 'a' } }];
  expect([(await m.call('POST', `/clusters/prod${path}`, body, 'ann')).status, attempts]).toEqual([429, 20]);
  attempts = 0;
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  expect([(await tenant.api(new Request(`https://loopback${path}`, init))).status, attempts]).toEqual([429, 20]);
});

test('the publication of a Cluster that keeps changing ends', async () => {
  const { m, tenant } = await withCluster();
  const cluster = await readCluster(m.deployment.system.keyspace(), 'prod');
  const publish = vi.spyOn(m.deployment, 'publish');
  publish.mockImplementation(async () => publish.mock.calls.length > 100);
  const run = { deployment: m.deployment, cluster, run: { confirm: async () => undefined } };
  await expect(publishUnlessSuperseded(run as never, tenant.ref)).rejects.toThrow('the Cluster keeps changing');
  expect(publish).toHaveBeenCalledTimes(50);
});

test('the update of a layout that keeps changing ends', async () => {
  const propose = vi.fn(async () => ({ ok: propose.mock.calls.length > 100 }));
  const store = new LayoutStore(wrap(memoryKeyspace(), { propose: propose as never }));
  await expect(store.update(() => ({ locations: {} }) as never)).rejects.toThrow('keeps changing');
  expect(propose).toHaveBeenCalledTimes(20);
});
