import { beforeEach, expect, test } from 'vitest';
import { isRelated } from '../../../../src/apiserver/authz/node-relations.ts';
import { resolveService } from '../../../../src/apiserver/outbound/service.ts';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';
import { type ReadLog, useTinyPages } from '../../../support/tiny-pages.ts';
import { viewOf } from '../../../support/view.ts';

const CORE = '/api/v1/namespaces/default';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const containers = [{ name: 'c', image: 'i' }];
const SERVICE = { spec: { ports: [{ port: 80 }] } };

let app: TestApp;
let reads: ReadLog;

async function create(path: string, name: string, rest: JsonObject = {}, labels = {}): Promise<Answer['body']> {
  const { status, body } = await app.call('POST', path, { metadata: { name, labels }, ...rest });
  expect(status, body.message).toBe(201);
  return body;
}

beforeEach(async () => {
  app = await testApp(['default'], undefined, { serviceClusterIPRange: '10.0.0.0/26' });
  reads = useTinyPages(app.keyspace);
  await create(`${CORE}/serviceaccounts`, 'default');
});

test('the default priority class', async () => {
  const classes = '/apis/scheduling.k8s.io/v1/priorityclasses';
  await create(classes, 'a', { value: 1 });
  await create(classes, 'b', { value: 2, globalDefault: true });
  expect((await create(`${CORE}/pods`, 'pod', { spec: { containers } })).spec.priority).toBe(2);
});

test('the pods that violate a new security level', async () => {
  for (const name of 'abc') await create(`${CORE}/pods`, name, { spec: { containers, hostPID: name !== 'a' } });
  const labels = { 'pod-security.kubernetes.io/enforce': 'baseline' };
  const { headers } = await app.call('PATCH', CORE, { metadata: { labels } }, MERGE);
  expect(headers.get('warning')).toContain('b (and 1 other pod): host namespaces');
});

test('the parameters of a policy, without the objects that it does not select', async () => {
  for (const name of 'abc') await create(`${CORE}/configmaps`, name, {}, { param: `${name !== 'a'}` });
  const root = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }];
  const validations = [{ expression: 'params.metadata.name != "c"' }];
  const paramKind = { apiVersion: 'v1', kind: 'ConfigMap' };
  const paramRef = { selector: { matchLabels: { param: 'true' } }, parameterNotFoundAction: 'Allow' };
  await create(`${root}ies`, 'p', { spec: { paramKind, matchConstraints: { resourceRules }, validations } });
  await create(`${root}ybindings`, 'p', { spec: { policyName: 'p', paramRef, validationActions: ['Deny'] } });
  const { body } = await app.call('POST', `${CORE}/secrets`, { metadata: { name: 's' } });
  expect(body.message).toContain('failed expression');
  expect(reads.count('/registry/configmaps/default/a')).toBe(0);
});

test('the disruption budget of an evicted pod', async () => {
  await create(`${CORE}/pods`, 'pod', { spec: { containers } }, { app: 'b' });
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  await app.call('PATCH', `${CORE}/pods/pod/status`, { status }, MERGE);
  for (const name of 'ab') {
    const spec = { minAvailable: 1, selector: { matchLabels: { app: name } } };
    await create('/apis/policy/v1/namespaces/default/poddisruptionbudgets', name, { spec });
  }
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'pod' } };
  expect((await app.call('POST', `${CORE}/pods/pod/eviction`, eviction)).status).toBe(429);
});

test('the secrets of a node', async () => {
  for (const name of 'ab')
    await create(`${CORE}/pods`, name, { spec: { containers, nodeName: 'n', imagePullSecrets: [{ name }] } });
  expect(await isRelated(app.keyspace, 'n', 'secrets', 'default', 'b')).toBe(true);
  expect(await isRelated(app.keyspace, 'n', 'secrets', 'default', 'c')).toBe(false);
});

test('the ready endpoint of a Service, without the slices of others', async () => {
  await create(`${CORE}/services`, 'web', SERVICE);
  for (const [i, service] of ['other', 'web', 'web'].entries()) {
    const endpoints = [{ addresses: [`10.1.0.${i}`], conditions: { ready: i !== 1 } }];
    const slice = { addressType: 'IPv4', ports: [{ port: 8080 }], endpoints };
    const labels = { 'kubernetes.io/service-name': service };
    await create('/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', `s${i}`, slice, labels);
  }
  const address = await resolveService(app.keyspace, { namespace: 'default', name: 'web', port: 80 });
  expect(address).toEqual({ host: '10.1.0.2', port: 8080 });
  expect(reads.count('/registry/endpointslices/')).toBe(2);
});

test('the last free address of a range', async () => {
  const addresses = new Set<string>();
  for (let i = 0; i < 62; i++) addresses.add((await create(`${CORE}/services`, `s${i}`, SERVICE)).spec.clusterIP);
  expect(addresses.size).toBe(62);
  const { body } = await app.call('POST', `${CORE}/services`, { metadata: { name: 'more' }, ...SERVICE });
  expect(body.message).toContain('range is full');
}, 60_000);

test('the node ports that are taken', async () => {
  const ports = Array.from({ length: 200 }, (_, i) => ({ name: `p${i}`, port: i + 1 }));
  const taken = new Set<number>();
  for (const name of 'ab') {
    const { spec } = await create(`${CORE}/services`, name, { spec: { type: 'NodePort', ports } });
    for (const { nodePort } of spec.ports) taken.add(nodePort);
  }
  expect(taken.size).toBe(400);
}, 60_000);

test('the policy of a new isolate', async () => {
  for (const name of 'abc') await create('/apis/rbac.authorization.k8s.io/v1/clusterroles', name);
  const { compiled } = await currentPolicy('not-cached' as TenantUid, viewOf(app.keyspace));
  expect([...compiled.keys()]).toEqual([...'abc'].map((name) => `/registry/clusterroles/${name}`));
});
