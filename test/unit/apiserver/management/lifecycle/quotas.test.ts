import { beforeEach, expect, test } from 'vitest';
import { OWNER_ANNOTATION, TENANCY_VERSION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { type OwnerQuotaSpec, QUOTAS_PATH } from '../../../../../src/apiserver/tenants/owner-quota.ts';
import { PLAIN_META } from '../../../../../src/protocol/keyspace.ts';
import type { Answer } from '../../../../support/app.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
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
