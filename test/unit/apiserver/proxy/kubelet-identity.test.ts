import { X509Certificate } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { kubeletIdentityOf } from '../../../../src/apiserver/tenants/kubelet-identity.ts';
import { DAY_MS, type KeyPair, makeAuthority } from '../../../../src/apiserver/tenants/pki.ts';
import { KUBELET_CLIENT } from '../../../../src/machinery/certificates/kubelet-client.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const ca = await makeAuthority();
const signedBy = ({ cert, key }: KeyPair): object => ({ clusterSigning: { certificate: cert, key } });
const configWith = (settings: object): Config =>
  parseConfig(JSON.stringify({ tenant: { uid: 'u', name: 'default', replicas: [1] }, ...settings }));
const certificateOf = async (config: Config): Promise<X509Certificate> =>
  new X509Certificate((await kubeletIdentityOf(config))!.certificate);

afterEach(() => void vi.useRealTimers());

test('a kubelet is shown a certificate of the signing CA', async () => {
  const sent: OutboundRequest[] = [];
  const app = await testApp([], async (request) => new Response(String(sent.push(request))), signedBy(ca));
  const status = { addresses: [{ type: 'InternalIP', address: '10.1.0.1' }] };
  await app.call('POST', '/api/v1/nodes', { apiVersion: 'v1', kind: 'Node', metadata: { name: 'n' }, status });
  for (const node of ['n', 'n', 'https:n:30443']) await app.call('GET', `/api/v1/nodes/${node}/proxy/pods`);
  const certificate = new X509Certificate(sent[0]!.identity!.certificate);
  expect(certificate.subject).toBe('O=system:kubelet-api-clients\nCN=kube-apiserver-kubelet-client');
  expect(certificate.verify(new X509Certificate(ca.cert).publicKey)).toBe(true);
  expect(sent.map(({ identity }) => identity)).toEqual([sent[0]!.identity, sent[0]!.identity, undefined]);
});

test('it is renewed before it expires, and follows the CA', async () => {
  const config = configWith(signedBy(ca));
  const first = await certificateOf(config);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse(first.validTo) - DAY_MS / 4 });
  expect(Date.parse((await certificateOf(config)).validTo)).toBeGreaterThan(Date.parse(first.validTo));
  expect((await certificateOf(configWith(signedBy(await makeAuthority('next'))))).issuer).toBe('CN=next');
});

test('a configured certificate wins', async () => {
  const identity = { certificate: ca.cert, key: ca.key };
  expect(await kubeletIdentityOf(configWith({ ...signedBy(ca), kubelet: { identity } }))).toEqual(identity);
});

async function isAllowed(app: TestApp, user: string, groups: string[], resourceAttributes: object): Promise<boolean> {
  const spec = { user, groups, resourceAttributes: { verb: 'create', ...resourceAttributes } };
  const review = { apiVersion: 'authorization.k8s.io/v1', kind: 'SubjectAccessReview', spec };
  return (await app.call('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', review)).body.status.allowed;
}

test("a kubelet's review allows that user the kubelet API, and the API server allows it nothing", async () => {
  const app = await testApp();
  const { user, group } = KUBELET_CLIENT;
  const proxy = { resource: 'nodes', subresource: 'proxy', name: 'n' };
  expect([
    await isAllowed(app, user, [group], proxy),
    await isAllowed(app, user, [], proxy),
    await isAllowed(app, 'other', [group], proxy),
    await isAllowed(app, user, [group], { ...proxy, subresource: 'status' }),
    await isAllowed(app, user, [group], { ...proxy, resource: 'pods' }),
  ]).toEqual([true, false, false, false, false]);
  const headers = { 'impersonate-user': user, 'impersonate-group': group };
  expect((await app.call('GET', '/api/v1/nodes/n/proxy/pods', undefined, headers)).status).toBe(403);
});
