import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CLUSTER_PATH, type ClusterInfo } from '../../src/apiserver/tenants/management.ts';
import { makeAuthority } from '../../src/apiserver/tenants/pki.ts';
import { generateRootKey, operatorToken } from '../../src/apiserver/tenants/root-key.ts';
import { makeAdmin } from '../../src/local/pki/certificates.ts';
import type { Placement } from '../../src/protocol/groups/placement.ts';
import { type Rig, startRig } from './rig/rig.ts';

const placement: Placement = { replicas: 3, locations: ['weur', 'eeur'], jurisdiction: 'eu' };
const MAPS = '/api/v1/namespaces/default/configmaps';
const AUTHENTICATION = '/apis/authentication.k8s.io/v1';

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ regions: ['wnam', 'weur', 'eeur'], isolates: 2, placement, provision: false });
});
afterAll(() => rig?.stop());

async function send(...request: Parameters<Rig['fetch']>) {
  const response = await rig.fetch(...request);
  return { code: response.status, text: await response.text() };
}
const put = (body: object | string, token = rig.operatorToken) =>
  send(CLUSTER_PATH, { method: 'PUT', token, body, isolate: 0 });
const result = (code: number, text = '') => ({ code, text: expect.stringContaining(text) });
const bindings = (more = {}) => ({
  GUNWALE_ROOT_KEY: rig.rootKey,
  GUNWALE_PLACEMENT: JSON.stringify(placement),
  ...more,
});
const admin = (token: string) => `${token},alice,1,system:masters`;

describe('before the operator creates the cluster', () => {
  it('no other request stores anything', async () => {
    for (const token of [null, 'guess', rig.operatorToken])
      for (const path of ['/favicon.ico', '/readyz', MAPS])
        expect(await send(path, { token })).toEqual(result(503, 'gunwale deploy'));
    expect(await put({}, await operatorToken(generateRootKey()))).toEqual(result(401, 'root key'));
    expect(await put({ settings: { eventTTLSeconds: -1 } })).toEqual(result(400, 'eventTTLSeconds'));
    expect(await send(CLUSTER_PATH, { token: rig.operatorToken })).toEqual(result(404));
    expect((await rig.usage()).rowsWritten).toBe(0);
  });

  it('concurrent creations agree on one set of keys', async () => {
    const create = (isolate: number) =>
      rig.json<ClusterInfo>(CLUSTER_PATH, { method: 'PUT', token: rig.operatorToken, body: {}, isolate });
    const created = await Promise.all([create(0), create(1)]);
    await rig.provision();
    expect(created.map(({ adminToken }) => adminToken)).toEqual([rig.adminToken, rig.adminToken]);
  });
});

describe('a created cluster', () => {
  it('has its objects at the chosen locations and jurisdiction, not near its first caller', async () => {
    await expect.poll(() => send(`${MAPS}/kube-root-ca.crt`)).toEqual(result(200, 'BEGIN CERTIFICATE'));
    expect(Object.fromEntries(rig.objects().map(({ name, region }) => [name, region]))).toMatchObject({
      default: 'weur',
      'default/main/1': 'weur',
      'default/main/2': 'eeur',
      'default/main/3': 'weur',
    });
    expect(rig.objects().filter(({ jurisdiction }) => jurisdiction !== 'eu')).toEqual([]);
  });

  it('takes settings far above 5 KB and stores them encrypted', async () => {
    const staticTokens = Array.from({ length: 2000 }, (_, i) => admin(`confidential-${i}`)).join('\n');
    expect(await put({ settings: { staticTokens } })).toEqual(result(200));
    expect(await send(MAPS, { token: 'confidential-1999', isolate: 1 })).toEqual(result(200));
    const files = readdirSync(rig.data, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.includes('.sqlite'),
    );
    const disk = Buffer.concat(files.map((name) => readFileSync(join(rig.data, name))));
    expect(disk.includes('/gunwale/settings/')).toBe(true);
    const secrets = ['confidential-', 'PRIVATE KEY', 'privateJwk', rig.adminToken, rig.rootKey];
    expect(secrets.filter((secret) => disk.includes(secret))).toEqual([]);
  });

  it.each([
    ['a list', MAPS, undefined],
    ['a watch', `${MAPS}?watch=1&timeoutSeconds=1`, undefined],
    ['a create', MAPS, { metadata: { name: 'by-removed-token' } }],
    ['discovery', '/apis', undefined],
    ['whoami', `${AUTHENTICATION}/selfsubjectreviews`, {}],
    ['a token review', `${AUTHENTICATION}/tokenreviews`, { spec: { token: 'removed' } }],
    ['a token request', '/api/v1/namespaces/default/serviceaccounts/default/token', { spec: {} }],
    ['the replicas route', '/gunwale/shards/main/replicas', undefined],
  ])('rejects a removed token at once in another isolate: %s', async (_, path, body) => {
    await put({ settings: { staticTokens: admin('removed') } });
    await send(MAPS, { isolate: 1 });
    expect(await send(MAPS, { token: 'removed', isolate: 1 })).toEqual(result(200));
    await put({ settings: { staticTokens: '' } });
    expect(await send(path, { method: body ? 'POST' : 'GET', body, token: 'removed', isolate: 1 })).toEqual(
      result(401),
    );
    expect(await send(`${MAPS}/by-removed-token`)).toEqual(result(404));
  });

  it('admits the next write in another isolate under the new settings', async () => {
    await put({ settings: { admissionPlugins: { enable: ['AlwaysPullImages'] } } });
    const body = { metadata: { name: 'web' }, spec: { containers: [{ name: 'web', image: 'web:1' }] } };
    const created = await send('/api/v1/namespaces/default/pods', { method: 'POST', body, isolate: 1 });
    expect(created).toEqual(result(201, '"imagePullPolicy":"Always"'));
  });

  it('keeps its settings through rejected and empty updates, until they are replaced', async () => {
    await put({ settings: { staticTokens: admin('kept') } });
    expect(await put('{')).toEqual(result(400, 'not JSON'));
    expect(await put({ settings: { tenant: {} } })).toEqual(result(400, 'unknown setting'));
    expect(await put({ settings: { staticTokens: 'a,b' } })).toEqual(result(400, 'at least 3 columns'));
    expect(await put({ settings: { serverCA: 'x'.repeat(1 << 20) } })).toEqual(result(413));
    expect(await put({}, rig.adminToken)).toEqual(result(401));
    expect(await put({})).toEqual(result(200));
    // The other isolate has used up its checks for unknown tokens on the 401s above, and may take 10 s to learn this one.
    expect(await send(MAPS, { token: 'kept', isolate: 0 })).toEqual(result(200));
    await put({ replace: true });
    expect(await send(MAPS, { token: 'kept' })).toEqual(result(401));
  });

  it('rotates the administrator token', async () => {
    const { text } = await put({ rotateAdminToken: true });
    expect(await send(MAPS, { isolate: 1 })).toEqual(result(401));
    rig.adminToken = JSON.parse(text).adminToken;
    expect(await send(MAPS, { isolate: 1 })).toEqual(result(200));
  });
});

describe('request.cf', () => {
  it('proves an identity only where the operator enabled client certificates', async () => {
    const ca = await makeAuthority();
    const der = new X509Certificate((await makeAdmin(ca)).cert).raw.toString('base64');
    const request = { token: null, isolate: 0, cf: { tlsClientAuth: { certRFC9440: `:${der}:` } } };
    await put({ settings: { clientCA: ca.cert } });
    expect(await send(MAPS, request)).toEqual(result(403, 'system:anonymous'));
    await put({ settings: { edgeClientCertificates: true } });
    expect(await send(MAPS, request)).toEqual(result(200));
  });
});

describe('wrong bindings', () => {
  it.each([
    [{}, 'has no root key'],
    [{}, '"reason":"RootKeyMissing"'],
    [{ GUNWALE_ROOT_KEY: 'hunter2' }, 'is not a root key'],
    [{ GUNWALE_ROOT_KEY: generateRootKey() }, 'has no GUNWALE_PLACEMENT'],
    [{ GUNWALE_CONFIG: 'hunter2' }, 'GUNWALE_CONFIG is not a JSON object'],
    [{ GUNWALE_CONFIG: '{"tenant":"hunter2"}' }, 'invalid field'],
  ])('give 503 with the cause and no secret: %#', async (given, cause) => {
    await rig.redeploy({ bindings: given as Record<string, string> });
    const response = await send('/healthz', { token: null });
    expect(response).toEqual(result(503, cause));
    expect(response.text + JSON.stringify(rig.logs)).not.toContain('hunter2');
  });

  it('leave the data intact', async () => {
    const wrong = generateRootKey();
    await rig.redeploy({ bindings: bindings({ GUNWALE_ROOT_KEY: wrong }) });
    expect(await send(MAPS)).toEqual(result(503, 'upload the original'));
    expect(await put({ replace: true }, await operatorToken(wrong))).toEqual(result(503, 'upload the original'));
    await rig.redeploy({
      bindings: bindings({ GUNWALE_PLACEMENT: JSON.stringify({ ...placement, locations: ['eeur'] }) }),
    });
    expect(await put({})).toEqual(result(409, 'cannot be moved'));
    expect(await send('/api/v1/namespaces/default/pods/web')).toEqual(result(200));
  });
});
