import { X509Certificate } from 'node:crypto';
import { decodeProtectedHeader } from 'jose';
import { beforeEach, expect, test } from 'vitest';
import { kubeletIdentityOf } from '../../../src/apiserver/tenants/kubelet-identity.ts';
import { makeLeaf, makeServiceAccountKey } from '../../../src/apiserver/tenants/pki.ts';
import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import { cfBlob } from '../../../src/local/tls-proxy/request-head.ts';
import { RESTORE_KEY } from '../../../src/management/operation-state.ts';
import { putJson } from '../../../src/protocol/storage/json-record.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { Caller } from './credential-support.ts';

const ACCOUNTS = '/api/v1/namespaces/default/serviceaccounts';
const PUBLISHED = '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication';

let api: Caller;
let tenant: Tenant;

beforeEach(async () => {
  api = new Caller(await memoryDeployment());
  tenant = await api.deployment.create('default', { edgeClientCertificates: true });
});

const admin = async (path: string, body?: object) => (await api.send(api.deployment.operatorToken, path, body)).body;
const rotate = async (phase: string, keys?: string[]) => (await api.operate('rotate', { phase, keys })).body;

async function published(field: string): Promise<X509Certificate[]> {
  const bundle: string = (await admin(PUBLISHED)).data[field];
  return bundle.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem));
}

/** Signs a client certificate with the CA for signing requests. The result sends a request with it. */
async function certifiedClient(): Promise<() => Promise<number>> {
  const { certificate, key } = (await tenant.config()).clusterSigning!;
  const { cert } = await makeLeaf({ cert: certificate, key }, [{ CN: ['ann'] }], 'clientAuth', []);
  const cf = JSON.parse(cfBlob([new X509Certificate(cert).raw]));
  return async () => (await api.deployment.fetch(Object.assign(new Request('https://test/api'), { cf }))).status;
}

test('service account tokens of the old key work until the rotation finishes', async () => {
  await admin(ACCOUNTS, { metadata: { name: 'app' } });
  const token = async (): Promise<string> => (await admin(`${ACCOUNTS}/app/token`, { spec: {} })).status.token;
  const old = await token();
  expect((await rotate('begin', ['service-account'])).rotating).toEqual(['service-account']);
  const tokens = [await token(), old];
  const keys = tokens.map((jwt) => ({ kid: decodeProtectedHeader(jwt).kid, alg: decodeProtectedHeader(old).alg }));
  expect((await admin('/openid/v1/jwks')).keys).toMatchObject(keys);
  expect(await Promise.all(tokens.map((jwt) => api.status(jwt)))).toEqual([200, 200]);
  expect(await rotate('finish')).toEqual({ changed: ['service-account'], rotating: [] });
  expect((await admin('/openid/v1/jwks')).keys).toMatchObject([keys[0]]);
  expect(await Promise.all(tokens.map((jwt) => api.status(jwt)))).toEqual([200, 401]);
});

test('certificates of the old CA work until the rotation finishes, and issued tokens throughout', async () => {
  const [old, { token }] = [await certifiedClient(), await api.issue()];
  await rotate('begin');
  const renewed = await certifiedClient();
  expect([await old(), await renewed(), await api.status(token)]).toEqual([200, 200, 200]);
  expect(await published('client-ca-file')).toHaveLength(2);
  await rotate('finish');
  expect([await old(), await renewed(), await api.status(token)]).toEqual([401, 200, 200]);
  expect(await published('client-ca-file')).toHaveLength(1);
});

test('an aggregated API server that is one phase behind trusts the proxy certificate', async () => {
  const bundles = [await published('requestheader-client-ca-file')];
  const trustAfter = async (phase: string): Promise<boolean[]> => {
    await rotate(phase);
    bundles.push(await published('requestheader-client-ca-file'));
    const client = new X509Certificate((await tenant.config()).proxyClient!.certificate);
    return bundles.map((bundle) => bundle.some(({ publicKey }) => client.verify(publicKey)));
  };
  expect(await trustAfter('begin')).toEqual([true, true]);
  expect(await trustAfter('finish')).toEqual([false, true, true]);
});

test('a kubelet that is one phase behind trusts the client certificate', async () => {
  const bundles = [await published('client-ca-file')];
  const trustAfter = async (phase: string): Promise<boolean[]> => {
    await rotate(phase);
    bundles.push(await published('client-ca-file'));
    const client = new X509Certificate((await kubeletIdentityOf(await tenant.config()))!.certificate);
    return bundles.map((bundle) => bundle.some(({ publicKey }) => client.verify(publicKey)));
  };
  expect(await trustAfter('begin')).toEqual([true, true]);
  expect(await trustAfter('finish')).toEqual([false, true, true]);
});

test('repeating an interrupted phase completes it without another key', async () => {
  let proposals = 0;
  api.deployment.storage.intercept = (_, method) => {
    if (method === 'propose' && ++proposals === 2) throw new Error('interrupted');
  };
  expect((await rotate('begin')).message).toContain('repeat this step');
  const { keys } = (await tenant.settings())!;
  expect(await rotate('begin')).toEqual({ changed: [], rotating: ['ca', 'service-account'] });
  expect((await tenant.settings())!.keys).toEqual(keys);
  expect(await published('client-ca-file')).toHaveLength(2);
});

test('concurrent requests begin one rotation', async () => {
  const results = await Promise.all([rotate('begin'), rotate('begin')]);
  expect(results.flatMap(({ changed }) => changed)).toEqual(['ca', 'service-account']);
});

test('keys that the operator supplies are not rotated, and the error says how', async () => {
  const settings = { serviceAccountKeys: [await makeServiceAccountKey('ES256')] };
  await tenant.updateSettings((stored) => ({ ...stored, settings }));
  expect((await rotate('begin')).message).toContain('put a new key first in serviceAccountKeys');
  expect((await api.operate('rotate')).body).toEqual({ rotating: [] });
  const GUNWALE_CONFIG = JSON.stringify({ tenant: { uid: 'local', name: 'default', replicas: [1] } });
  api = new Caller(await memoryDeployment({ GUNWALE_CONFIG }));
  expect(await rotate('begin')).toMatchObject({ code: 409, message: expect.stringContaining('GUNWALE_CONFIG') });
});

test('a rotation is refused during a restore, also if that begins at the last moment', async () => {
  const restore = () =>
    tenant.keyspace().propose({ conditions: [], operations: [putJson(RESTORE_KEY, { phase: 'Writing' })] });
  const { keys } = (await tenant.settings())!;
  let reads = 0;
  api.deployment.storage.intercept = async (_, method, [asked]) => {
    if (method === 'get' && (asked as string[]).includes(RESTORE_KEY) && ++reads === 2) await restore();
  };
  expect(await rotate('begin')).toMatchObject({
    code: 409,
    message: expect.stringContaining('restore is in progress'),
  });
  expect((await tenant.settings())!.keys).toEqual(keys);
});

test('finishing a rotation replaces the keys of the front proxy', async () => {
  const before = (await tenant.settings())!.keys;
  for (const phase of ['begin', 'finish']) await rotate(phase, ['ca']);
  const { frontProxyCA, frontProxy } = (await tenant.settings())!.keys;
  expect([frontProxyCA.cert === before.frontProxyCA.cert, frontProxy.cert === before.frontProxy.cert]).toEqual([
    false,
    false,
  ]);
});
