import { decodeProtectedHeader } from 'jose';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { loopConnection } from '../../../src/deployment/objects.ts';
import type { TenantUid } from '../../../src/machinery/api/identity.ts';
import { amountsOf } from '../../../src/management/quotas/amounts.ts';
import { STORAGE_LIMITS_KEY } from '../../../src/protocol/groups/replica-settings.ts';
import { POLICY_FLOOR_KEY, SETTINGS_KEY, UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../../src/protocol/storage/suspension.ts';
import { MemoryDeployment } from '../../support/memory-deployment.ts';
import { adminToken, CLUSTERS, Management, manifest } from './lifecycle/support.ts';

const BOTH = ['events', 'leases'];
const PATHS = {
  configmaps: '/api/v1/namespaces/default/configmaps',
  events: '/api/v1/namespaces/default/events',
  leases: '/apis/coordination.k8s.io/v1/namespaces/default/leases',
};
const fresh = { type: 'linearizable' } as const;

let management: Management;
let uid: TenantUid;

const call = (method: string, path: string, body?: object, name = 'a') =>
  management.call(method, `/clusters/${name}${path}`, body, 'admin');
const add = (kind: keyof typeof PATHS, name: string) => call('POST', PATHS[kind], { metadata: { name } });
const store = (shard = '') => management.deployment.storage.shards.get(shard ? `${uid}/${shard}` : uid)!;
const recordAt = async (key: string, shard?: string) => (await store(shard).get([key], fresh)).records[0];
const reconciled = async () => (await management.condition('a', 'Reconciled'))?.message;

async function create(spec: object = {}): Promise<void> {
  await management.create('a', { settings: adminToken('admin'), ...spec });
  ({ uid } = (await management.deployment.find('a'))!.ref);
  for (const kind of ['configmaps', 'events', 'leases'] as const) expect((await add(kind, 'x')).status).toBe(201);
}

/** By shard, the resources whose object `x` it stores. */
async function layout(tenant: string = uid): Promise<Record<string, string>> {
  const own = [...management.deployment.storage.shards].filter(([name]) => name.startsWith(tenant));
  const keys = Object.keys(PATHS).map((kind) => `/registry/${kind}/default/x`);
  const entries = own.map(async ([name, shard]) => {
    const { records } = await shard.get(keys, fresh);
    return [name.split('/')[1] ?? 'main', records.flatMap((record) => record?.key.split('/')[2] ?? []).join()];
  });
  return Object.fromEntries(await Promise.all(entries));
}

async function move(shards: string[]): Promise<void> {
  await management.update('a', { suspended: true, shards });
  await management.update('a', { suspended: false });
  expect(await reconciled()).toBe('');
}

beforeEach(async () => {
  management = await Management.start();
});

describe('a cluster with shards', () => {
  it('has each resource in its own group, with its limits, until it is deleted', async () => {
    await create({ shards: BOTH, limits: { storage: '16Mi' } });
    expect(await layout()).toEqual({ main: 'configmaps', events: 'events', leases: 'leases' });
    expect(amountsOf(await management.get('a'))).toMatchObject({ replicas: 9, storage: 48 << 20 });
    await management.update('a', { limits: { storage: '8Mi' }, suspended: true });
    for (const shard of BOTH) {
      expect(Buffer.from((await recordAt(STORAGE_LIMITS_KEY, shard))!.value).toString()).toContain(`${8 << 20}`);
      expect(await recordAt(SUSPENDED_KEY, shard)).toBeDefined();
    }
    await management.change('DELETE', `${CLUSTERS}/a`);
    expect(await layout()).toEqual({});
  });

  it('is cloned into the map of the clone', async () => {
    await create({ shards: ['events'] });
    await management.create('b', { from: 'a', shards: ['leases'] });
    expect(await layout((await management.deployment.find('b'))!.ref.uid)).toEqual({
      main: 'configmaps,events',
      leases: 'leases',
    });
  });

  it.each([
    ['POST', '', manifest('b', { shards: ['pods'] }), 'the writes of other resources span several keys'],
    ['PATCH', '/a', { spec: { shards: ['events'] } }, 'gunwale cluster suspend a'],
    ['PATCH', '/system', { spec: { shards: ['events'] } }, 'only one shard'],
  ])('refuses %s %s %j', async (method, path, body, message) => {
    await management.create('a');
    expect(await management.call(method, CLUSTERS + path, body)).toMatchObject({
      status: 422,
      body: { message: expect.stringContaining(message) },
    });
  });

  it('has a policy change of a cold isolate in force in the shard of leases', async () => {
    await create({ shards: ['leases'] });
    const { env, storage } = management.deployment;
    const tenant = (await new MemoryDeployment(env, storage).find('a'))!;
    const { policyRevision } = await tenant
      .keyspace()
      .propose({ conditions: [], operations: [{ type: 'delete', key: '/registry/clusterroles/view' }] });
    expect((await recordAt(POLICY_FLOOR_KEY, 'leases'))!.meta.fields.policy).toBe(`${policyRevision}`);
  });

  it('denies events to a user whose role another isolate has removed', async () => {
    await create({ shards: ['events'], settings: { staticTokens: 'admin,admin,,system:masters\njane,jane,,' } });
    const requests: [string, string, object?][] = [
      ['GET', ''],
      ['GET', '/x'],
      ['PATCH', '/x', { message: 'm' }],
      ['DELETE', '/x'],
    ];
    for (const [method, name, body] of requests) {
      const binding = {
        metadata: { name: 'jane' },
        roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
        subjects: [{ kind: 'User', name: 'jane' }],
      };
      await call('POST', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', binding);
      expect((await management.call('GET', `/clusters/a${PATHS.events}`, undefined, 'jane')).status).toBe(200);
      await store().propose({
        conditions: [],
        operations: [{ type: 'delete', key: '/registry/clusterrolebindings/jane' }],
      });
      expect((await management.call(method, `/clusters/a${PATHS.events}${name}`, body, 'jane')).status, method).toBe(
        403,
      );
    }
  });

  it('hands the work of other shards to main, and reads no other outbox', async () => {
    await create({ shards: BOTH });
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'gone', uid: 'gone' }];
    await call('POST', PATHS.leases, { metadata: { name: 'owned', ownerReferences } });
    management.deployment.storage.shards.delete(`${uid}/events`);
    const loops = loopConnection(management.deployment, uid);
    const isQueued = async () => (await loops.outbox.work(1_000)).some(({ item }) => item.endsWith('/owned'));
    expect(await isQueued()).toBe(false);
    await loops.collectWork!('leases');
    expect([await isQueued(), await store('leases').work(10)]).toEqual([true, []]);
  });

  it('serves all else when its events are lost, and gets a new shard for them', async () => {
    using _ = vi.spyOn(console, 'error').mockReturnValue();
    await create({ shards: BOTH });
    const { resourceVersion } = (await add('events', 'last')).body.metadata;
    management.deployment.storage.shards.delete(`${uid}/events`);
    expect((await add('events', 'y')).body.message).toContain('--no-shard');
    const role = await call('POST', '/apis/rbac.authorization.k8s.io/v1/clusterroles', { metadata: { name: 'r' } });
    expect([role, await add('configmaps', 'y'), await add('leases', 'y')].map(({ status }) => status)).toEqual([
      201, 201, 201,
    ]);
    await move(['leases']);
    await move(BOTH);
    expect(Number((await add('events', 'x')).body.metadata.resourceVersion)).toBeGreaterThan(Number(resourceVersion));
    expect(await layout()).toEqual({ main: 'configmaps', 'events-2': 'events', leases: 'leases' });
  });
});

describe('a change of shards', () => {
  const format = async () =>
    decodeProtectedHeader(Buffer.from((await recordAt(SETTINGS_KEY))!.value).toString()).version;

  it('keeps the objects, raises their versions, and can be undone for a rollback', async () => {
    await create();
    for (const [shards, expected] of [
      [BOTH, 4],
      [[], 1],
    ] as const) {
      for (let i = 0; i < 40; i++) await call('PATCH', `${PATHS.leases}/x`, { spec: { leaseTransitions: i } });
      const [{ body: list }, { body: before }] = [
        await call('GET', PATHS.leases),
        await call('GET', `${PATHS.leases}/x`),
      ];
      await move([...shards]);
      const { body: after } = await call('GET', `${PATHS.leases}/x`);
      expect(after).toEqual({ ...before, metadata: { ...before.metadata, resourceVersion: expect.any(String) } });
      expect(Number(after.metadata.resourceVersion)).toBeGreaterThan(Number(list.metadata.resourceVersion));
      expect((await call('PUT', `${PATHS.leases}/x`, before)).status).toBe(409);
      expect(
        (
          await call(
            'GET',
            `${PATHS.leases}?resourceVersionMatch=Exact&resourceVersion=${list.metadata.resourceVersion}`,
          )
        ).status,
      ).toBe(410);
      expect(await format()).toBe(expected);
    }
    expect(await layout()).toEqual({ main: 'configmaps,events,leases' });
  });

  it.each([
    ['completed', ['leases'], { main: 'configmaps,events', leases: 'leases' }],
    ['withdrawn', ['events'], { main: 'configmaps,leases', events: 'events' }],
  ])('is %s after a failure at any write', { timeout: 120_000 }, async (_, shards, expected) => {
    using _errors = vi.spyOn(console, 'error').mockReturnValue();
    const { storage } = management.deployment;
    let allowed = 0;
    for (let hasFailed = true; hasFailed; allowed++) {
      await create({ shards: ['events'] });
      let left = allowed;
      storage.intercept = (tenant, method) => {
        if (tenant.startsWith(uid) && method === 'propose' && left-- <= 0) throw new UnavailableError('down');
      };
      await management.update('a', { suspended: true, shards: ['leases'] });
      [storage.intercept, hasFailed] = [undefined, left < 0];
      await management.update('a', { suspended: false, shards });
      expect(await reconciled(), `${allowed}`).toBe('');
      expect(JSON.parse(JSON.stringify(await layout()).replace('-2', '')), `${allowed}`).toEqual(expected);
      for (const path of Object.values(PATHS)) expect((await call('GET', `${path}/x`)).status).toBe(200);
      await management.change('DELETE', `${CLUSTERS}/a`);
    }
    expect(allowed).toBeGreaterThan(15);
  });
});
