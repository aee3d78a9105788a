import { viewOf } from '../../../support/view.ts';
import 'reflect-metadata';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { expect, test } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';
import { makeConfig } from '../authn/support.ts';
import { container } from './enabled.ts';
import { appWith } from './support.ts';

const CORE = '/api/v1/namespaces/default';
const NODE = { 'impersonate-user': 'system:node:a', 'impersonate-group': 'system:nodes' };

async function grant(app: TestApp, user: string, ...rules: object[]): Promise<void> {
  const [rbac, metadata] = ['/apis/rbac.authorization.k8s.io/v1', { name: user }];
  await app.call('POST', `${rbac}/clusterroles`, { metadata, rules });
  const binding = { metadata, roleRef: { kind: 'ClusterRole', name: user }, subjects: [{ kind: 'User', name: user }] };
  await app.call('POST', `${rbac}/clusterrolebindings`, binding);
}

async function createPod(app: TestApp, nodeName?: string): Promise<string> {
  await app.call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const pod = await app.call('POST', `${CORE}/pods`, {
    metadata: { name: 'p' },
    spec: { nodeName, containers: [container] },
  });
  return pod.body.metadata.uid;
}

test.each([true, false])('AuthorizePodWebsocketUpgradeCreatePermission=%s', async (value) => {
  const app = await appWith([`--feature-gates=AuthorizePodWebsocketUpgradeCreatePermission=${value}`]);
  await createPod(app);
  await grant(app, 'ann', { apiGroups: [''], resources: ['pods/exec'], verbs: ['get'] });
  const { status } = await app.call('GET', `${CORE}/pods/p/exec?command=a&stdout=1`, undefined, {
    'impersonate-user': 'ann',
  });
  // The pod has no node, so a permitted request is a bad one.
  expect(status).toBe(value ? 403 : 400);
});

test.each([true, false])('ServiceAccountNodeAudienceRestriction=%s', async (value) => {
  const { serviceAccountKeys } = await makeConfig();
  const app = await testApp(['default'], undefined, {
    serviceAccountKeys,
    featureGates: { ServiceAccountNodeAudienceRestriction: value },
  });
  const spec = {
    audiences: ['other'],
    boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'p', uid: await createPod(app, 'a') },
  };
  const { status } = await app.call('POST', `${CORE}/serviceaccounts/default/token`, { spec }, NODE);
  expect(status).toBe(value ? 403 : 201);
});

test.each([true, false])('AllowInsecureKubeletCertificateSigningRequests=%s', async (value) => {
  const app = await appWith([`--feature-gates=AllowInsecureKubeletCertificateSigningRequests=${value}`]);
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await crypto.subtle.generateKey(signingAlgorithm, false, ['sign', 'verify'])) as CryptoKeyPair;
  const request = await Pkcs10CertificateRequestGenerator.create({ name: 'CN=system:node:b', keys, signingAlgorithm });
  const spec = {
    request: btoa(request.toString('pem')),
    signerName: 'kubernetes.io/kubelet-serving',
    usages: ['server auth'],
  };
  const { status } = await app.call(
    'POST',
    '/apis/certificates.k8s.io/v1/certificatesigningrequests',
    { metadata: { name: 'r' }, spec },
    NODE,
  );
  expect(status).toBe(value ? 201 : 403);
});

test.each([true, false])('ConstrainedImpersonation=%s', async (value) => {
  const admin = await appWith([]);
  const list = { apiGroups: [''], resources: ['pods'] };
  await grant(admin, 'bob', { ...list, verbs: ['list'] });
  await grant(
    admin,
    'ann',
    { ...list, verbs: ['impersonate-on:user-info:list'] },
    { apiGroups: ['authentication.k8s.io'], resources: ['users'], verbs: ['impersonate:user-info'] },
  );
  const app = await appWith([`--feature-gates=ConstrainedImpersonation=${value}`], {
    keyspace: () => viewOf(admin.keyspace),
    loopback: { name: 'ann', groups: [], extra: {} },
  });
  expect((await app.call('GET', `${CORE}/pods`, undefined, { 'impersonate-user': 'bob' })).status).toBe(
    value ? 200 : 403,
  );
});
