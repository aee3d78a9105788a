/** Clusters that share an isolate get nothing of each other through its caches. */
import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Config } from '../../../../src/apiserver/config/index.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { kubeletIdentityOf } from '../../../../src/apiserver/tenants/kubelet-identity.ts';
import { EgressAgents } from '../../../../src/egress/agents.ts';
import { telemetryClient } from '../../../../src/protocol/services/telemetry.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { foreignAuthority } from '../../../support/pki.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

async function annMayList({ call }: TestApp, resource: string): Promise<boolean> {
  const spec = { user: 'ann', resourceAttributes: { verb: 'list', resource } };
  return (await call('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })).body.status.allowed;
}

it('a role grants what it says in its own cluster, even if it is labelled as a default', async () => {
  const granting = async (resource: string): Promise<TestApp> => {
    const app = await testApp([]);
    const metadata = { name: 'reader', labels: { 'kubernetes.io/bootstrapping': 'rbac-defaults' } };
    const rules = [{ verbs: ['list'], apiGroups: [''], resources: [resource] }];
    await app.call('POST', `${RBAC}/clusterroles`, { metadata, rules });
    await app.call('POST', `${RBAC}/clusterrolebindings`, {
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'reader' },
      subjects: [{ kind: 'User', name: 'ann' }],
    });
    return app;
  };
  const [a, b] = [await granting('secrets'), await granting('pods')];
  expect([await annMayList(a, 'secrets'), await annMayList(a, 'pods')]).toEqual([true, false]);
  expect([await annMayList(b, 'secrets'), await annMayList(b, 'pods')]).toEqual([false, true]);
});

it("an authorization webhook's decision holds only in its cluster", async () => {
  const outbound: Outbound = async ({ url, body }) =>
    Response.json({ ...JSON.parse(body as string), status: { allowed: url.includes('lenient') } });
  const withWebhook = (host: string): Promise<TestApp> => {
    const connection = { server: `https://${host}.test/` };
    const webhook = { timeout: '3s', subjectAccessReviewVersion: 'v1', failurePolicy: 'Deny', connection };
    return testApp([], outbound, { authorization: { authorizers: [{ type: 'Webhook', name: 'own', webhook }] } });
  };
  const [lenient, strict] = [await withWebhook('lenient'), await withWebhook('strict')];
  expect([await annMayList(lenient, 'pods'), await annMayList(strict, 'pods')]).toEqual([true, false]);
});

async function define({ call }: TestApp, plural: string, description = ''): Promise<void> {
  const schema = { openAPIV3Schema: { type: 'object', description } };
  const names = { plural, kind: plural.toUpperCase(), singular: `one-of-${plural}` };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  const spec = { group: 'acme.io', scope: 'Cluster', names, versions };
  expect((await call('POST', DEFINITIONS, { metadata: { name: `${plural}.acme.io` }, spec })).status).toBe(201);
}

it("OpenAPI shows a cluster's own schema of a definition that two clusters have", async () => {
  for (const description of ['first', 'second']) {
    const app = await testApp([]);
    await define(app, 'widgets', description);
    const { body } = await app.call('GET', '/openapi/v3/apis/acme.io/v1');
    expect(body.components.schemas['io.acme.v1.WIDGETS'].description).toBe(description);
  }
});

it("discovery lists a cluster's own definitions, as they are now", async () => {
  const [a, b] = [await testApp([]), await testApp([])];
  const listed = async ({ call }: TestApp): Promise<string[]> =>
    (await call('GET', '/apis/acme.io/v1')).body.resources.map(({ name }: { name: string }) => name);
  await define(a, 'gadgets');
  await define(b, 'gizmos');
  expect([await listed(a), await listed(b)]).toEqual([['gadgets'], ['gizmos']]);
  await define(a, 'widgets');
  expect(await listed(a)).toEqual(['gadgets', 'widgets']);
});

it('a cluster serves only the built-in APIs that its own settings enable', async () => {
  const [all, fewer] = [await testApp([]), await testApp([], undefined, { runtimeConfig: { 'batch/v1': false } })];
  const statuses = async (path: string): Promise<number[]> => [
    (await all.call('GET', path)).status,
    (await fewer.call('GET', path)).status,
  ];
  expect(await statuses('/apis/batch/v1')).toEqual([200, 404]);
  expect(await statuses('/apis/batch/v1/jobs')).toEqual([200, 404]);
});

it("a cluster shows its kubelets a certificate of its own CA, not another cluster's", async () => {
  for (const { cert, key } of [await foreignAuthority('P-256'), await foreignAuthority('P-256')]) {
    const identity = await kubeletIdentityOf({ kubelet: {}, clusterSigning: { certificate: cert, key } } as Config);
    expect(new X509Certificate(identity!.certificate).verify(new X509Certificate(cert).publicKey)).toBe(true);
  }
});

it('outbound connections are pooled by cluster, egress policy and TLS settings', () => {
  const agents = new EgressAgents();
  const usual = { url: 'https://peer.test/', policy: { tenant: 'a', allow: [] } };
  const policies = [{}, { policy: { tenant: 'b', allow: [] } }, { policy: { tenant: 'a', allow: ['peer.test'] } }];
  const tls = [{ authority: 'CA' }, { insecure: true }, { identity: { certificate: 'C', key: 'K' } }];
  const pools = (): object[] => [
    ...policies.map((change) => agents.plain({ ...usual, ...change })),
    ...[...policies, ...tls].map((change) => agents.secure({ ...usual, ...change }, 'peer.test')),
    agents.secure(usual, 'other.test'),
  ];
  expect(new Set([...pools(), ...pools()]).size).toBe(pools().length);
  agents.close();
});

it('each cluster has its own Telemetry object', async () => {
  const names: string[] = [];
  const getByName = (name: string): object => {
    names.push(name);
    return { fetch: async () => Response.json({}) };
  };
  const env = { TELEMETRY: { getByName } as DurableObjectNamespace };
  for (const tenant of ['a', 'b']) await telemetryClient(env, tenant)!.purge();
  expect(names).toEqual(['a/telemetry', 'b/telemetry']);
});
