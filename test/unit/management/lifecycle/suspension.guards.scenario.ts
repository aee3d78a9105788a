import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as definitions from '../../../../src/apiserver/policy/custom-resources.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { revisionAt } from '../../../../src/management/snapshots/reader.ts';
import { steps } from '../../../../src/management/steps.ts';
import { parseControllerWork } from '../../../../src/protocol/services/controller-work.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment } from '../../../support/memory-deployment.ts';
import { viewOf } from '../../../support/view.ts';
import { adminToken, CLUSTERS, Management, manifest } from './support.ts';

vi.mock('../../../../src/apiserver/policy/custom-resources.ts', { spy: true });

const MAPS = '/clusters/a/api/v1/namespaces/default/configmaps';
const SUSPENDED = {
  status: 503,
  body: {
    message: expect.stringContaining('cluster "a" is suspended'),
    details: { causes: [{ reason: 'ClusterSuspended' }] },
  },
};

let m: Management;
let tenant: Tenant;
beforeEach(async () => {
  m = await Management.start();
  await m.create('a', { settings: adminToken('t') });
  await m.change('POST', MAPS, { metadata: { name: 'kept' } }, 't');
  tenant = (await m.deployment.find('a'))!;
});
afterEach(() => {
  vi.restoreAllMocks();
});

const read = () => m.call('GET', `${MAPS}/kept`, undefined, 't');

test('suspension refuses requests and ends watches, and resuming serves the same data', async () => {
  await m.create('b', { settings: adminToken('t') });
  const before = await read();
  const watch = await tenant
    .keyspace()
    .watch(
      { prefix: '/registry/configmaps/', start: { type: 'after', revision: await revisionAt(tenant.keyspace(), '/') } },
      new AbortController().signal,
    );
  await m.update('a', { suspended: true });
  expect(await watch.next()).toMatchObject([{ type: 'compacted' }]);
  expect(await read()).toMatchObject(SUSPENDED);
  const { headers } = await read();
  expect([headers.get('retry-after'), headers.get('warning')]).toEqual([null, '299 - "cluster a is suspended"']);
  expect(await m.call('POST', MAPS, { metadata: { name: 'new' } }, 't')).toMatchObject(SUSPENDED);
  expect(await m.call('GET', `${CLUSTERS}/a/overview`)).toMatchObject(SUSPENDED);
  expect((await m.call('GET', '/clusters/b/api', undefined, 't')).status).toBe(200);
  expect(await m.condition('a', 'Suspended')).toMatchObject({ status: 'True' });
  expect(await m.condition('a', 'Reconciled')).toMatchObject({ status: 'True' });
  expect(await m.condition('b', 'Suspended')).toBeUndefined();
  expect(m.scheduler.nextDue).toBe(Infinity);

  const resyncs = async (): Promise<number> =>
    (await tenant.view().outbox.work(1000)).filter((row) => parseControllerWork(row)?.controller === 'resync').length;
  const queued = await resyncs();
  await m.update('a', { suspended: null });
  expect((await read()).body).toEqual(before.body);
  expect(await resyncs()).toBe(queued + 1);
  expect(await m.condition('a', 'Suspended')).toMatchObject({ status: 'False' });
});

test('neither the controller nor a new isolate compiles the policy of a suspended cluster', async () => {
  const key = '/registry/apiextensions.k8s.io/customresourcedefinitions/a.example.com';
  const value = new TextEncoder().encode('{"kind":"CustomResourceDefinition"}');
  await tenant.keyspace().propose({ conditions: [], operations: [{ type: 'put', key, value, meta: PLAIN_META }] });
  const compile = vi.mocked(definitions.customResources);
  compile.mockClear();
  await m.update('a', { suspended: true, limits: { watches: 5 } });
  m.deployment.evict(tenant.ref.uid);
  for (let i = 0; i < 3; i++) expect(await read()).toMatchObject(SUSPENDED);
  expect(compile).toHaveBeenCalledTimes(0);
  await m.update('a', { suspended: false });
  compile.mockResolvedValueOnce([]);
  expect((await read()).status).toBe(200);
  expect(compile).toHaveBeenCalledTimes(1);
});

test('requests to a suspended cluster cause a few passive reads, and one quorum read in ten minutes', async () => {
  await m.update('a', { suspended: true });
  const isolate = new MemoryDeployment(m.deployment.env, m.deployment.storage);
  const runtime = isolate.runtimeOf(tenant.ref);
  await runtime.server();
  const { storage } = isolate;
  const [quorum, passive] = [storage.keyspace(tenant.ref.uid), storage.keyspace(tenant.ref.uid)];
  const reads = [vi.spyOn(quorum, 'get'), vi.spyOn(passive, 'get')];
  vi.spyOn(runtime, 'view').mockReturnValue({ ...viewOf(quorum), passive: viewOf(passive) });
  const flood = (): Promise<Response[]> =>
    Promise.all(
      Array.from({ length: 100 }, () =>
        isolate.fetch(new Request(`https://test${MAPS}`, { headers: { authorization: 'Bearer t' } })),
      ),
    );
  expect(new Set((await flood()).map(({ status }) => status))).toEqual(new Set([503]));
  expect(reads[0]).toHaveBeenCalledTimes(0);
  expect(reads[1]!.mock.calls.length).toBeLessThan(15);
  const now = Date.now;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 601_000);
  await flood();
  expect(reads[0]).toHaveBeenCalledTimes(1);
});

test('a cluster that is created suspended is provisioned when it is resumed', async () => {
  await m.create('copy', { from: 'a', suspended: true, settings: adminToken('t') });
  const path = '/clusters/copy/api/v1/namespaces/default/configmaps/kept';
  expect((await m.call('GET', path, undefined, 't')).body.message).toContain('is suspended');
  expect(await m.condition('copy', 'Ready')).toMatchObject({ status: 'False', reason: 'Suspended' });
  expect(m.scheduler.nextDue).toBe(Infinity);
  await m.update('copy', { suspended: false });
  expect((await m.call('GET', path, undefined, 't')).status).toBe(200);
  expect(await m.condition('copy', 'Suspended')).toMatchObject({ status: 'False' });
});

test('a half-restored cluster is neither served nor copied, before or after it is resumed', async () => {
  await tenant.updateSettings((stored) => ({ ...stored, state: 'restoring' }));
  await m.update('a', { suspended: true });
  expect(await read()).toMatchObject(SUSPENDED);
  expect((await m.call('GET', `${CLUSTERS}/a/snapshot`)).body.message).toContain('while it is restoring');
  await m.update('a', { suspended: false });
  expect((await read()).body.message).toContain('being restored');
});

test('a suspended cluster can be saved, cloned and given new keys, but not restored', async () => {
  await m.update('a', { suspended: true });
  expect((await m.fetch('GET', `${CLUSTERS}/a/snapshot`)).status).toBe(200);
  await m.create('copy', { from: 'a', settings: adminToken('t') });
  expect((await m.call('GET', `${MAPS.replace('/a/', '/copy/')}/kept`, undefined, 't')).status).toBe(200);
  expect((await m.call('POST', `${CLUSTERS}/a/rotate`, { phase: 'begin' })).body.changed).toContain('ca');
  expect(await m.call('POST', `${CLUSTERS}/a/restore`)).toMatchObject({ status: 409 });
  expect(await read()).toMatchObject(SUSPENDED);
});

test('a suspended cluster takes no scheduled snapshot, and expires without being woken before', async () => {
  m.steps = { snapshots: steps.snapshots!, restore: steps.restore! };
  await m.update('a', { suspended: true, ttl: '3h', snapshots: { interval: '1h' } });
  expect(await m.condition('a', 'Reconciled')).toMatchObject({ status: 'True' });
  expect(m.scheduler.nextDue).toBe(Date.parse((await m.get('a')).status.expiresAt));
  const called = new Set<string>();
  m.deployment.storage.intercept = (uid) => called.add(uid);
  await m.deployment.requestReconcile('a');
  await m.settle();
  expect([...called]).toEqual(['system']);
  await m.settle(4 * 3_600_000);
  expect(m.deployment.storage.purged).toEqual(new Set([tenant.ref.uid]));
});

test('default can be suspended while other clusters are created', async () => {
  await m.deployment.create('default');
  await m.update('default', { suspended: true });
  expect((await m.call('GET', '/api')).body.message).toContain('cluster "default" is suspended');
  await m.change('POST', CLUSTERS, manifest('b'));
  expect(await m.condition('b', 'Ready')).toMatchObject({ status: 'True' });
  await m.update('default', { suspended: false });
  expect((await m.call('GET', '/api')).status).toBe(200);
});

test.each([
  ['suspension', 'PATCH', 'the cluster is suspended'],
  ['deletion', 'DELETE', 'the cluster was deleted'],
])('%s closes every tunnel, and repeats that until it has reached them', async (_, method, reason) => {
  const operations = ['one', 'two'].map((name) => ({
    type: 'put' as const,
    key: `/gunwale/settings/agents/${name}`,
    value: new TextEncoder().encode(JSON.stringify({ name, tunnel: name })),
    meta: PLAIN_META,
  }));
  await tenant.keyspace().propose({ conditions: [], operations });
  const closed = new Map<string, string | null>();
  let unreachable = 'two';
  const getByName = (name: string) => ({
    async fetch(url: string): Promise<Response> {
      if (name.endsWith(`/${unreachable}`)) throw new Error('unreachable');
      closed.set(name.split('/').at(-1)!, new URL(url).searchParams.get('reason'));
      return new Response(null, { status: 204 });
    },
  });
  Object.assign(m.deployment.env, { TUNNEL: { getByName } });
  vi.spyOn(console, 'error').mockReturnValue();
  await m.change(method, `${CLUSTERS}/a`, method === 'PATCH' ? { spec: { suspended: true } } : undefined);
  expect((await m.condition('a', 'Reconciled'))?.message).toContain('could not be closed: two');
  expect((await read()).status).toBe(method === 'PATCH' ? 503 : 404);
  unreachable = 'none';
  await m.settle(1000);
  const tunnels = ['one', 'one-applications', 'two', 'two-applications'];
  expect(closed).toEqual(new Map(tunnels.map((name) => [name, reason])));
});
