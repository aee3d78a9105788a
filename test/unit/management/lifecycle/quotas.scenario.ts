import { beforeEach, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION, TENANCY_VERSION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { type OwnerQuotaSpec, QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import { ownerId } from '../../../../src/management/lifecycle/guards/owners.ts';
import { recordCreation } from '../../../../src/management/quotas/creations.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import type { Answer } from '../../../support/app.ts';
import { MemoryDeployment } from '../../../support/memory-deployment.ts';
import { CLUSTERS, Management, manifest } from './support.ts';

const QUOTAS = `/clusters/system${QUOTAS_PATH}`;
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const APPLY = { 'content-type': 'application/apply-patch+yaml' };

let m: Management;
beforeEach(async () => {
  m = await Management.start();
  await m.update('system', { settings: { staticTokens: 'ann,ann,\nbob,bob,' } });
  for (const user of ['ann', 'bob']) await m.grant(user, 'create');
});

const quota = (name: string, spec?: object): object => ({
  apiVersion: TENANCY_VERSION,
  kind: 'OwnerQuota',
  metadata: { name },
  spec,
});
const setQuota = (name: string, spec: OwnerQuotaSpec): Promise<void> =>
  m.change('PATCH', `${QUOTAS}/${name}?fieldManager=test`, quota(name, spec), undefined, APPLY);
const create = (name: string, spec: object = {}, user = 'ann'): Promise<Answer> =>
  m.call('POST', CLUSTERS, manifest(name, spec), user);
const patch = (name: string, spec: object, user = 'ann'): Promise<Answer> =>
  m.call('PATCH', `${CLUSTERS}/${name}`, { spec }, user);
const statuses = async (answers: Promise<Answer>[]): Promise<number[]> =>
  (await Promise.all(answers)).map(({ status }) => status).sort();

function otherIsolate(): (path: string, init?: RequestInit) => Promise<Response> {
  const isolate = new MemoryDeployment(m.deployment.env, m.deployment.storage);
  const headers = { authorization: 'Bearer ann', 'content-type': 'application/json' };
  return (path, init) => isolate.fetch(new Request(`https://test${path}`, { ...init, headers }));
}

test('concurrent creates in several isolates get exactly the quota', async () => {
  await setQuota('default', { clusters: 3 });
  const isolates = [otherIsolate(), otherIsolate(), otherIsolate()];
  const responses = await Promise.all(
    Array.from({ length: 12 }, (_, i) =>
      isolates[i % 3]!(CLUSTERS, { method: 'POST', body: JSON.stringify(manifest(`c${i}`)) }),
    ),
  );
  expect(responses.map(({ status }) => status).sort()).toEqual([...Array(3).fill(201), ...Array(9).fill(403)]);
  expect((await create('other', {}, 'bob')).status).toBe(201);
});

test('twenty concurrent clones in five isolates each commit at their first attempt', async () => {
  await setQuota('default', { clusters: 21 });
  await m.create('a', {}, 'ann');
  const isolates = Array.from({ length: 5 }, otherIsolate);
  for (const isolate of isolates) await (await isolate(CLUSTERS)).text();
  let proposals = 0;
  m.deployment.storage.intercept = (_, method) => method === 'propose' && proposals++;
  const responses = await Promise.all(
    Array.from({ length: 20 }, (_, i) =>
      isolates[i % 5]!(CLUSTERS, { method: 'POST', body: JSON.stringify(manifest(`c${i}`, { from: 'a' })) }),
    ),
  );
  expect(responses.map(({ status }) => status)).toEqual(Array(20).fill(201));
  // A reservation and a commit.
  expect(proposals).toBe(40);
});

test('a failed create leaves no reservation, and a stalled one loses it', async () => {
  await setQuota('default', { clusters: 2 });
  await m.create('a', {}, 'ann');
  const reservations = async (): Promise<string[]> => (await m.inventory()).filter((key) => key.includes('/reserved/'));
  expect((await create('a')).status).toBe(409);
  expect(await reservations()).toEqual([]);
  let overtaking: Answer | undefined;
  m.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose' || (await reservations()).length === 0) return;
    m.deployment.storage.intercept = undefined;
    overtaking = await create('c');
  };
  expect([(await create('b')).status, overtaking?.status]).toEqual([403, 201]);
  expect(await reservations()).toEqual([]);
});

test("a create yields to an earlier release's writes, and gets 429 at the deadline", async () => {
  await m.create('a', {}, 'ann');
  const key = (await m.inventory()).find((each) => each.includes('/growth/'))!;
  const { storage } = m.deployment;
  vi.useFakeTimers({ toFake: ['Date'] });
  storage.intercept = async (_, method) => {
    if (method !== 'propose') return;
    vi.setSystemTime(Date.now() + 2_000);
    const operations = [{ type: 'put' as const, key, value: new Uint8Array(), meta: PLAIN_META }];
    await storage.shards.get('system')!.propose({ conditions: [], operations });
  };
  const { status, headers } = await create('b').finally(vi.useRealTimers);
  expect([status, headers.get('retry-after')]).toEqual([429, '1']);
});

test('creationsPerDay counts deleted clusters and concurrent creates, for 24 hours', async () => {
  await setQuota('default', { creationsPerDay: 3 });
  await m.create('a', {}, 'ann');
  await m.change('DELETE', `${CLUSTERS}/a`, undefined, 'ann');
  expect(await statuses(['a', 'b', 'c'].map((name) => create(name)))).toEqual([201, 201, 403]);
  expect((await create('d')).body.message).toContain('used: creationsPerDay=3, limited: creationsPerDay=3');
  expect((await create('d', {}, 'bob')).status).toBe(201);
  m.elapsedMs += 86_400_001;
  expect((await create('e')).status).toBe(201);
});

test('creations are bounded without any quota, except with escalate', async () => {
  const id = await ownerId('ann');
  const operations = Array.from({ length: 1_999 }, (_, i) => recordCreation(id, String(i), m.deployment.now()));
  await m.deployment.system.keyspace().propose({ conditions: [], operations });
  expect(await statuses([create('a'), create('b')])).toEqual([201, 403]);
  await m.grant('ann', 'escalate');
  expect((await create('c')).status).toBe(201);
});

test('concurrent updates get exactly the quota', async () => {
  await setQuota('default', { replicas: 5 });
  for (const name of ['a', 'b', 'c']) await m.create(name, { replicas: 1 }, 'ann');
  expect(await statuses(['a', 'b', 'c'].map((name) => patch(name, { replicas: 3 })))).toEqual([200, 403, 403]);
});

test('a create that began before the first quota obeys it', async () => {
  m.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose') return;
    m.deployment.storage.intercept = undefined;
    await m.call('POST', QUOTAS, quota('default', { clusters: 0 }));
  };
  expect((await create('a')).status).toBe(403);
});

test('every way to gain a cluster is refused, with the quota, the use and the limit', async () => {
  await setQuota('default', { clusters: 1 });
  await m.create('a', {}, 'ann');
  await m.create('b', {}, 'bob');
  for (const { body } of [
    await create('x'),
    await create('x', { from: 'a' }),
    await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('x'), 'ann'),
    await m.call('PATCH', `${CLUSTERS}/x?fieldManager=test`, manifest('x'), 'ann', APPLY),
    await m.call('PATCH', `${CLUSTERS}/b`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'ann' } } }),
  ])
    expect(body).toMatchObject({
      code: 403,
      message: expect.stringContaining(
        'owner "ann" exceeded quota: default, requested: clusters=1, used: clusters=1, limited: clusters=1',
      ),
    });
  expect((await create('a')).status).toBe(409);
});

test('a cluster counts until its storage is purged', async () => {
  await setQuota('default', { clusters: 1 });
  await m.create('a', {}, 'ann');
  await m.call('DELETE', `${CLUSTERS}/a`, undefined, 'ann');
  expect((await create('b')).status).toBe(403);
  await m.settle();
  expect((await create('b')).status).toBe(201);
});

test('storage counts the limit of each cluster, or its size if that is larger', async () => {
  await setQuota('default', { storage: '1536Mi' });
  await m.create('a', {}, 'ann');
  expect((await create('b')).body.message).toContain('storage=1Gi, used: storage=1Gi, limited: storage=1536Mi');
  await m.change('PATCH', `${CLUSTERS}/a/status`, { status: { sizeBytes: 900 << 20 } });
  await m.update('a', { limits: { storage: '4Mi' } }, 'ann');
  expect((await create('b')).body.message).toContain('used: storage=900Mi');
  expect((await create('b', { limits: { storage: '636Mi' } })).status).toBe(201);
});

test('maxTTL requires a TTL, which cannot be extended beyond it or removed', async () => {
  await setQuota('default', { maxTTL: '2h' });
  expect((await create('a')).body.message).toContain('requested: ttl=none, limited: maxTTL=2h');
  await m.create('a', { ttl: '1h' }, 'ann');
  expect(await statuses([patch('a', { ttl: '121m' }), patch('a', { ttl: null })])).toEqual([403, 403]);
  expect((await patch('a', { ttl: '120m' })).status).toBe(200);
});

test('a lowered quota blocks only growth', async () => {
  await m.create('a', { ttl: '9h', replicas: 5 }, 'ann');
  await setQuota('default', { clusters: 0, replicas: 0, storage: '0', maxTTL: '1s' });
  await m.update('a', { ttl: '8h', replicas: 3, limits: { storage: '8Mi' } }, 'ann');
  expect((await patch('a', { replicas: 5 })).status).toBe(403);
  await m.change('DELETE', `${CLUSTERS}/a`, undefined, 'ann');
  expect((await m.get('a')).code).toBe(404);
});

test("an owner's quotas override the default limit by limit, and the strictest binds", async () => {
  await setQuota('default', { clusters: 0, replicas: 4, maxTTL: '1h' });
  await setQuota('anns', { owner: 'ann', clusters: 9, maxTTL: 'unlimited' });
  await m.create('a', {}, 'ann');
  expect((await create('b')).body.message).toMatch(/quota: default, .* limited: replicas=4$/);
  await setQuota('strict', { owner: 'ann', clusters: 1 });
  expect((await create('b', { replicas: 1 })).body.message).toContain('exceeded quota: strict');
  expect((await create('b', { ttl: '1h' }, 'bob')).status).toBe(403);
  expect((await create('b', {}, m.deployment.operatorToken)).status).toBe(201);
});

test('an owner cannot change quotas, and nobody their definition', async () => {
  await setQuota('default', { clusters: 0 });
  const definition = `/clusters/system${DEFINITIONS}/ownerquotas.tenancy.gunwale.dev`;
  expect(
    await statuses([
      m.call('POST', QUOTAS, quota('mine', { owner: 'ann', clusters: 9 }), 'ann'),
      m.call('PATCH', `${QUOTAS}/default`, { spec: { clusters: 9 } }, 'ann'),
      m.call('DELETE', `${QUOTAS}/default`, undefined, 'ann'),
      m.call('DELETE', definition),
      m.call('PATCH', definition, { metadata: { labels: { a: 'b' } } }),
    ]),
  ).toEqual(Array(5).fill(403));
});

test('an invalid quota is refused with its field', async () => {
  for (const [name, spec, field] of [
    ['default', { owner: 'ann' }, 'owner'],
    ['other', undefined, 'owner'],
    ['default', { clusters: -1 }, 'clusters'],
    ['default', { storage: 'lots' }, 'storage'],
    ['default', { storage: '-1Gi' }, 'storage'],
    ['default', { limits: { watches: 1 } }, 'limits'],
    ['other', { owner: 'ann', limits: { storage: 'lots' } }, 'limits.storage'],
    ['default', { maxTTL: '3d' }, 'maxTTL'],
    ['default', { maxTTL: '0s' }, 'maxTTL'],
  ] as const) {
    const { body } = await m.call('POST', QUOTAS, quota(name, spec));
    expect(body).toMatchObject({ code: 422, details: { causes: [{ field: `spec.${field}` }] } });
  }
});

test("an owner's first request after an upgrade installs the current definitions", async () => {
  const asServer = (method: string, name: string, body?: object): Promise<Response> =>
    m.deployment.system.api(
      new Request(`https://loopback${DEFINITIONS}/${name}.tenancy.gunwale.dev`, {
        method,
        headers: { 'content-type': 'application/json-patch+json' },
        body: JSON.stringify(body),
      }),
    );
  const path = '/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/ttl';
  expect((await asServer('PATCH', 'clusters', [{ op: 'remove', path }])).status).toBe(200);
  await m.deployment.system.keyspace().propose({
    conditions: [],
    operations: [
      { type: 'put', key: '/gunwale/management', value: new TextEncoder().encode('1'), meta: PLAIN_META },
      { type: 'delete', key: '/gunwale/management-digest' },
      {
        type: 'delete',
        key: '/registry/apiextensions.k8s.io/customresourcedefinitions/ownerquotas.tenancy.gunwale.dev',
      },
    ],
  });
  expect((await asServer('GET', 'ownerquotas')).status).toBe(404);
  const response = await otherIsolate()(CLUSTERS, {
    method: 'POST',
    body: JSON.stringify(manifest('a', { ttl: '1h' })),
  });
  expect(await response.json()).toMatchObject({ spec: { ttl: '1h' } });
  expect((await asServer('GET', 'ownerquotas')).status).toBe(200);
});
