import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CLUSTERS_PATH, TENANCY_GROUP } from '../../../src/apiserver/tenants/cluster-resource.ts';
import type { TenantRef } from '../../../src/apiserver/tenants/tenant.ts';
import { IsolateGate } from '../../../src/deployment/isolates/gate.ts';
import { callSystem, clusterKey, initialRef } from '../../../src/management/lifecycle/objects.ts';
import { type MemoryDeployment, memoryDeployment } from '../../support/memory-deployment.ts';

let deployment: MemoryDeployment;
let gate: IsolateGate;
let team: TenantRef;
let background: Promise<unknown>[];

const OBJECT = {
  apiVersion: `${TENANCY_GROUP}/${CLUSTERS_PATH.split('/')[3]}`,
  kind: 'Cluster',
  metadata: { name: 'team' },
  spec: {},
};
const create = async (): Promise<TenantRef> => initialRef(await callSystem(deployment, 'POST', CLUSTERS_PATH, OBJECT));
const suspend = (suspended: boolean, name = 'team'): Promise<unknown> =>
  callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${name}`, { spec: { suspended } });
const advance = (ms: number): unknown => vi.setSystemTime(Date.now() + ms);

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  deployment = await memoryDeployment();
  background = [];
  const { systemRuntime, directory } = deployment;
  gate = new IsolateGate({ system: systemRuntime.view, directory, keep: (work) => background.push(work) });
  team = await create();
  expect(await gate.stopped(team)).toBeUndefined();
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each(['team', 'default'])('the suspension of %s holds after 10 s, and ends at once', async (name) => {
  const ref = name === 'team' ? team : deployment.defaultRuntime.ref;
  await suspend(true, name);
  advance(10_000);
  expect(await gate.stopped(ref)).toBe('suspended');
  await suspend(false, name);
  expect(await gate.stopped(ref)).toBeUndefined();
});

test('a busy cluster causes one read of system in 5 s, and does not wait for it', async () => {
  await suspend(true);
  const held = Promise.withResolvers<void>();
  const reads = vi.fn((_uid: string) => held.promise);
  deployment.storage.intercept = reads;
  for (let i = 0; i < 99; i++) {
    advance(100);
    expect(await gate.stopped(team)).toBeUndefined();
  }
  expect(reads.mock.calls.map(([uid]) => uid)).toEqual(['system']);
  held.resolve();
  await Promise.all(background);
  expect(await gate.stopped(team)).toBe('suspended');
});

test.each([undefined, 'suspended'])('while system is down, the state stays %s', async (state) => {
  await suspend(state !== undefined);
  advance(10_000);
  await gate.stopped(team);
  vi.spyOn(console, 'error').mockReturnValue();
  deployment.storage.intercept = () => Promise.reject(new Error('down'));
  advance(10_000);
  expect(await gate.stopped(team)).toBe(state);
});

test('the isolate of a deleted cluster does not serve the next one of its name', async () => {
  await deployment.system
    .keyspace()
    .propose({ conditions: [], operations: [{ type: 'delete', key: clusterKey('team') }] });
  const next = await create();
  advance(10_000);
  expect([await gate.stopped(team), await gate.stopped(next)]).toEqual(['deleted', undefined]);
});

test.each([
  [true, 503],
  [false, 500],
])('a request that fails in its isolate, with a suspension meanwhile (%s), gets %i', async (suspended, status) => {
  const serve = async (): Promise<Response> => {
    await suspend(suspended, 'default');
    advance(10_000);
    return new Response('the storage is unreachable', { status: 500 });
  };
  deployment = await memoryDeployment({}, undefined, { serve, reportMetrics: vi.fn(), shutDown: vi.fn() });
  expect((await deployment.fetch(new Request('https://test/api/v1/pods'))).status).toBe(status);
});
