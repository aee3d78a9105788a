import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { controlLoopsClass } from '../../../../durable-objects/control-loops/entry.ts';
import { makeAuthority } from '../../../../src/apiserver/tenants/pki.ts';
import { loopConnection } from '../../../../src/deployment/objects.ts';
import { Host, HostedLoops } from '../../controllers/hosted.ts';
import { CLUSTERS } from './support.ts';

const CHANGE = { limits: { watches: 5 } };
const APPLIED = { status: 'True', observedGeneration: 2 };

let host: Host;
beforeEach(async () => {
  host = await Host.start();
  vi.spyOn(console, 'error').mockReturnValue();
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("a stand-in applies a change while the cluster's object is unreachable", async () => {
  const loops = await host.create('a', {});
  vi.spyOn(loops, 'fetch').mockRejectedValue(new Error('unreachable'));
  await host.update('a', CHANGE);
  expect(await host.condition('a', 'Reconciled')).toMatchObject(APPLIED);
});

test('a change needs some object of its cluster, and a suspension does not', async () => {
  const loops = await host.create('a', {});
  const { fetch } = HostedLoops.prototype;
  vi.spyOn(HostedLoops.prototype, 'fetch').mockImplementation(function (this: HostedLoops, url) {
    return this === host.system ? fetch.call(this, url) : Promise.reject(new Error('unreachable'));
  });
  await host.update('a', CHANGE);
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ reason: 'Failed', message: 'unreachable' });
  await host.update('a', { suspended: true });
  expect(await host.condition('a', 'Suspended')).toMatchObject({ status: 'True' });
  vi.mocked(loops.fetch).mockRestore();
  await host.system.pass(60_000);
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ status: 'True', observedGeneration: 3 });
  expect(loops.storedKeys).not.toContain('cluster-runs');
});

test('system stands in for an object of an earlier release, but never outside its jurisdiction', async () => {
  for (const loops of [await host.create('a', {}), await host.create('eu', { jurisdiction: 'eu' })])
    vi.spyOn(loops, 'fetch').mockImplementation(async () => new Response(null, { status: 202 }));
  await host.update('a', CHANGE);
  await host.update('eu', { suspended: true });
  expect(await host.condition('a', 'Reconciled')).toMatchObject(APPLIED);
  expect(await host.condition('eu', 'Reconciled')).toMatchObject({ reason: 'Failed' });
  expect(await host.condition('eu', 'Suspended')).toBeUndefined();
});

test('an object runs the controller for no other cluster, also if an earlier release asks', async () => {
  const [a, b] = [await host.create('a', {}), await host.create('b', {})];
  await host.management.call('PATCH', `${CLUSTERS}/a`, { spec: CHANGE });
  await b.fetch('http://loops/reconcile?name=a');
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ observedGeneration: 1 });
  expect(await (await a.fetch('http://loops/reconcile?name=a')).json()).toEqual({ dueAt: null, failed: false });
  expect(await host.condition('a', 'Reconciled')).toMatchObject(APPLIED);
});

test('the run that erases its own object stores nothing afterwards', async () => {
  await host.create('a', {});
  const { deployment } = host.management;
  const { uid } = (await deployment.find('a'))!.ref;
  const calls: unknown[] = [];
  const storage = new Proxy({}, { get: (_, method) => async () => void calls.push(method) });
  const ControlLoops = controlLoopsClass(
    () => loopConnection(deployment, uid),
    async () => deployment,
  );
  const object = new ControlLoops({ id: { name: uid }, storage, waitUntil: vi.fn() } as never, {});
  const call = async (path: string) => void (await (await object.fetch(new Request(`http://loops/${path}`))).text());
  vi.spyOn(deployment, 'purge').mockImplementation(() => call('purge'));
  await host.management.call('DELETE', `${CLUSTERS}/a`);
  await call('own/reconcile?name=a&stop=1');
  expect([(await host.management.get('a')).code, calls.includes('put'), calls.at(-1)]).toEqual([
    404,
    true,
    'deleteAll',
  ]);
});

test('the object of an erased cluster stores nothing while a finalizer remains', async () => {
  const loops = await host.create('a', {});
  const { management, system } = host;
  await management.call('PATCH', `${CLUSTERS}/a`, { metadata: { finalizers: ['example.com/kept'] } });
  await management.call('DELETE', `${CLUSTERS}/a`);
  await system.poke();
  loops.evict();
  const { rows } = loops.counts;
  await host.update('a', CHANGE);
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ reason: 'Finalizing', observedGeneration: 3 });
  expect(loops.counts.rows).toBe(rows);
});

test("a tenant's admission fails neither a change of its CA nor a rotation", async () => {
  const { api } = await host.create('a', {});
  const [group, metadata] = ['/apis/admissionregistration.k8s.io/v1', { name: 'deny' }];
  const resourceRules = [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*'] }];
  await api.create(`${group}/validatingadmissionpolicies`, {
    metadata,
    spec: { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] },
  });
  await api.create(`${group}/validatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: 'deny', validationActions: ['Deny'] },
  });
  const configMaps = '/api/v1/namespaces/kube-system/configmaps';
  await expect(api.create(configMaps, { metadata })).rejects.toThrow('denied');
  await host.update('a', { settings: { clientCA: (await makeAuthority()).cert } });
  expect(await host.condition('a', 'Reconciled')).toMatchObject(APPLIED);
  expect((await host.management.call('POST', `${CLUSTERS}/a/rotate`, { phase: 'begin' })).status).toBe(200);
  const { data } = await api.get(`${configMaps}/extension-apiserver-authentication`);
  expect((data as Record<string, string>)['client-ca-file']!.match(/BEGIN/g)).toHaveLength(3);
});
