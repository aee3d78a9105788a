import { afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { clusterNameOf } from '../../../src/apiserver/tenants/resolve.ts';
import { generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import { decryptSettings, encryptSettings, type StoredSettings } from '../../../src/apiserver/tenants/settings.ts';
import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import { loopConnection } from '../../../src/deployment/objects.ts';
import { PLAIN_META, SETTINGS_KEY, UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment, memoryDeployment } from '../../support/memory-deployment.ts';

const NAMESPACES = '/api/v1/namespaces';
const admin = (token: string) => ({ staticTokens: `${token},admin,,system:masters` });

let manager: MemoryDeployment;
/** Another isolate, which serves the requests. */
let worker: MemoryDeployment;

function send(path: string, token: string, object?: object): Promise<Response> {
  const body = object && JSON.stringify(object);
  const headers = {
    ...(token && { authorization: `Bearer ${token}` }),
    ...(body && { 'content-type': 'application/json', 'content-length': String(body.length) }),
  };
  return worker.fetch(
    new Request(new URL(path, 'https://example.test'), { method: body ? 'POST' : 'GET', headers, body }),
  );
}

const status = async (name: string, token: string, object?: object): Promise<number> =>
  (await send(`/clusters/${name}${NAMESPACES}`, token, object)).status;

/** Bypasses the policy cache, which the isolates of this process share. */
async function setStateElsewhere(tenant: Tenant, state: StoredSettings['state']): Promise<void> {
  const stored = { ...(await tenant.settings())!, state };
  const value = await encryptSettings(stored, manager.environment.rootKey!, tenant.ref.uid);
  const put = { type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META } as const;
  await tenant.keyspace().propose({ conditions: [], operations: [put] });
}

afterEach(() => {
  vi.restoreAllMocks();
  if (worker) worker.storage.intercept = undefined;
});

test.each([
  ['https://example.test/api', undefined],
  ['https://example.test/clusters/a?x=/', 'a'],
  ['https://A.Example.test.:8443/api', 'a'],
  ['https://a.example.test/clusters/b/api', 'a'],
  ['https://a.b.example.test/api', undefined],
  ['https://a.example.test.other/api', undefined],
  ['https://example.test/clusters/a/../b/api', 'a'],
])('%s addresses cluster %s', (url, name) => expect(clusterNameOf(url, 'example.test')).toBe(name));

describe('stored clusters', () => {
  let a: Tenant;
  beforeAll(async () => {
    manager = await memoryDeployment({ GUNWALE_HOST: 'example.test' });
    worker = new MemoryDeployment(manager.env, manager.storage);
    await manager.create('default', { ...admin('default'), serverCA: 'roots', serviceRoutes: { 'a/b': 'c:1' } });
    a = await manager.create('a', admin('a'));
    await manager.create('b', admin('b'));
  });

  test('host and path must name the same cluster', async () => {
    expect((await send('https://a.example.test/api', 'a')).status).toBe(200);
    expect((await send('https://a.example.test/api', 'default')).status).toBe(401);
    expect((await send('https://a.example.test/clusters/b/api', 'b')).status).toBe(404);
  });

  test('a tenant accepts neither the operator token nor an admin token', async () => {
    const names = ['default', 'system', 'a'];
    expect(await Promise.all(names.map((name) => status(name, manager.operatorToken)))).toEqual([200, 200, 401]);
    expect(await status('a', (await a.settings())!.adminToken)).toBe(401);
  });

  test('a tenant inherits the server CA and no routes', async () => {
    const { serverCA, serviceRoutes } = await a.config();
    expect([serverCA, serviceRoutes]).toEqual(['roots', {}]);
  });

  test.each(['tenant', 'egress', 'limits', 'serviceAccountKeys'])('a tenant cannot set %s', async (name) => {
    await expect(a.updateSettings((stored) => ({ ...stored, settings: { [name]: {} } }))).rejects.toThrow(name);
  });

  test("one tenant's settings record does not open as another's", async () => {
    const [record] = (await a.keyspace().get([SETTINGS_KEY], { type: 'linearizable' })).records;
    await expect(decryptSettings(record!.value, manager.environment.rootKey!)).rejects.toMatchObject({
      message: expect.stringContaining('not the root key'),
      status: { details: { causes: [{ reason: 'RootKeyMismatch' }] } },
    });
  });

  test('a continue token works only where it was issued', async () => {
    const names = ['default', 'a', 'b'];
    for (const from of names) {
      const page = await send(`/clusters/${from}${NAMESPACES}?limit=1`, from);
      const token = (await page.json<{ metadata: { continue: string } }>()).metadata.continue;
      expect('cluster' in JSON.parse(Buffer.from(token, 'base64url').toString())).toBe(from !== 'default');
      for (const to of names)
        expect((await send(`/clusters/${to}${NAMESPACES}?continue=${token}`, to)).status).toBe(to === from ? 200 : 400);
    }
  });

  test.each(['https://example.test/clusters/a', 'https://a.example.test'])('links stay below %s', async (base) => {
    expect(await (await send(`${base}/.well-known/openid-configuration`, 'a')).json()).toMatchObject({
      issuer: `https://kubernetes.default.svc/${a.ref.uid}`,
      jwks_uri: `${base}/openid/v1/jwks`,
    });
    const { headers } = await send(`${base}/openapi/v3/api/v1?hash=old`, 'a');
    expect(new URL(headers.get('location')!, base).href).toContain(`${base}/openapi/v3/api/v1?hash=`);
  });

  test('audit events name their cluster, those of refused requests too', async () => {
    const auditPolicy = '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"Metadata"}]}';
    await manager.create('audited', { ...admin('t'), auditPolicy });
    const log = vi.spyOn(console, 'log').mockReturnValue();
    await Promise.all([status('audited', 't'), status('audited', 'wrong')]);
    const events = log.mock.calls.map(([line]) => (typeof line === 'string' ? JSON.parse(line) : line));
    expect(events.map((event) => event.annotations['tenancy.gunwale.dev/cluster'])).toEqual(Array(3).fill('audited'));
  });

  test('changing a default role affects one tenant', async () => {
    const path = '/apis/rbac.authorization.k8s.io/v1/clusterroles/system:public-info-viewer';
    const body = JSON.stringify({ rules: [{ apiGroups: [''], resources: ['namespaces'], verbs: ['list'] }] });
    const headers = { 'content-type': 'application/merge-patch+json' };
    await a.api(new Request(`https://loopback${path}`, { method: 'PATCH', headers, body }));
    expect([await status('a', ''), await status('b', '')]).toEqual([200, 403]);
  });

  test('an unknown name reads only system, and works as soon as it exists', async () => {
    const calls: string[] = [];
    worker.storage.intercept = (uid) => calls.push(uid);
    vi.spyOn(Date, 'now').mockReturnValue(Date.now());
    for (let i = 0; i < 20; i++) expect(await status('late', '')).toBe(404);
    expect(calls).toEqual(['system']);
    await manager.create('late', admin('t'));
    expect(await status('late', 't')).toBe(200);
  });

  test('a known tenant is served while system is down, and an unknown one is not reported as missing', async () => {
    await status('b', 'b');
    worker.storage.intercept = (uid) => uid === 'system' && Promise.reject(new UnavailableError());
    expect([await status('b', 'b'), await status('default', 'default'), await status('c', 'c')]).toEqual([
      200, 200, 500,
    ]);
  });

  test.each([
    ['marked', 'new', 0],
    ['purged', 'new', 0],
    ['purged', 'old', 0],
    ['purged', 'new', 10],
  ])('the successor of a %s cluster takes a write with the %s token after %i bad ones', async (end, token, bad) => {
    const name = `${end}-${token}-${bad}`;
    const old = await manager.create(name, admin('old'));
    expect(await status(name, 'old')).toBe(200);
    await Promise.all(Array.from({ length: bad }, () => status(name, 'bad')));
    if (end === 'marked') await setStateElsewhere(old, 'deleted');
    else worker.storage.purged.add(old.ref.uid);
    const successor = await manager.create(name, admin(token));
    await manager.unpublish(old.ref);
    expect(await status(name, token, { metadata: { name: 'x' } })).toBe(201);
    expect((await successor.api(new Request(`https://loopback${NAMESPACES}/x`))).status).toBe(200);
  });

  test.each([
    ['restoring', 503],
    ['deleted', 404],
  ] as const)('state %s stops the next write of a client and of the control loops', async (state, code) => {
    const object = { metadata: { name: 'x' } };
    const [tenant, looped] = [await manager.create(state, admin('t')), await manager.create(`${state}-loops`)];
    const loops = loopConnection(worker, looped.ref.uid);
    expect(await loops.outbox.work(1)).toHaveLength(1);
    expect(await status(state, 't')).toBe(200);
    for (const each of [tenant, looped]) await setStateElsewhere(each, state);
    expect(await status(state, 't', object)).toBe(code);
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(object) };
    await expect(loops.api(new Request(`https://loopback${NAMESPACES}`, init))).rejects.toMatchObject({
      status: { code },
    });
    expect(await loops.outbox.work(1)).toEqual([]);
    await setStateElsewhere(tenant, undefined);
    expect(await status(state, 't', object)).toBe(state === 'deleted' ? 404 : 201);
  });
});

describe('GUNWALE_CONFIG', () => {
  const GUNWALE_CONFIG = JSON.stringify({ tenant: { uid: 'old', name: 'default', replicas: [1] }, ...admin('t') });
  const withKey = { GUNWALE_CONFIG, GUNWALE_ROOT_KEY: generateRootKey() };

  test('without a root key only default is served, and adding one writes nothing', async () => {
    worker = new MemoryDeployment({ GUNWALE_CONFIG });
    expect([await status('default', 't'), await status('other', 't')]).toEqual([200, 404]);
    expect(await (await send('/clusters/system/api', 't')).text()).toContain('GUNWALE_ROOT_KEY');
    worker = new MemoryDeployment(withKey, worker.storage);
    expect([await status('default', 't'), await status('system', 't')]).toEqual([200, 401]);
    expect(await (await worker.find('default'))!.settings()).toBeUndefined();
    expect([...worker.storage.shards.keys()]).toEqual(['old']);
  });

  test('a new cluster is encrypted, and then needs its root key', async () => {
    worker = new MemoryDeployment(withKey);
    expect(await status('default', 't')).toBe(200);
    expect((await (await worker.find('default'))!.settings())?.encryption?.keys).toHaveLength(1);
    for (const GUNWALE_ROOT_KEY of [undefined, generateRootKey()]) {
      worker = new MemoryDeployment({ GUNWALE_CONFIG, GUNWALE_ROOT_KEY }, worker.storage);
      expect(await status('default', 't')).toBe(503);
    }
  });
});

test.each(['/gunwale/v1/clusters/default', '/gunwale/backup/info'])('%s refuses impersonation', async (path) => {
  const deployment = await memoryDeployment();
  const headers = { authorization: `Bearer ${deployment.operatorToken}`, 'impersonate-user': 'ann' };
  const response = await deployment.fetch(new Request(`https://example.test${path}`, { headers }));
  expect(await response.json()).toMatchObject({ code: 400, message: expect.stringContaining('impersonation') });
});

test("the operator's routes match the method, the whole path and one cluster", async () => {
  const deployment = await memoryDeployment({ GUNWALE_HOST: 'example.test' });
  const headers = { authorization: `Bearer ${deployment.operatorToken}` };
  for (const [method, url, code] of [
    ['GET', 'system.example.test/clusters/system/gunwale/backup/info', 200],
    ['GET', 'system.example.test/clusters/default/gunwale/backup/info', 404],
    ['GET', 'system.example.test/gunwale/backup/info/more', 404],
    ['GET', 'system.example.test/gunwale/v1/code-version', 404],
    ['GET', 'example.test/gunwale/backup/begin', 405],
    ['DELETE', 'example.test/gunwale/shards/main/recovery', 405],
    ['POST', 'example.test/gunwale/replicas/1/snapshot', 405],
    ['DELETE', 'example.test/gunwale/v1/clusters/default', 405],
  ] as const)
    expect((await deployment.fetch(new Request(`https://${url}`, { method, headers }))).status, url).toBe(code);
});
