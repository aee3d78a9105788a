import { expect, test } from 'vitest';
import { bootstrapTable } from '../../../../src/apiserver/config/bootstrap-table.ts';
import { decodeProtobuf, encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import type { TestApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';
import { CA, container, workload } from './enabled.ts';
import { AGGREGATED } from './steps.ts';
import { appWith } from './support.ts';

const TRUST = ['--runtime-config=certificates.k8s.io/v1beta1', '--feature-gates=ClusterTrustBundle=true'];
const BUNDLES = '/apis/certificates.k8s.io/v1beta1/clustertrustbundles';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const NODE = { 'impersonate-user': 'system:node:a', 'impersonate-group': 'system:nodes' };

/** The same stored objects under other flags. */
const restarted = (app: TestApp, flags: string[]): Promise<TestApp> =>
  appWith(flags, { keyspace: () => viewOf(app.keyspace) });

test("one cluster's APIs do not show in another's cached documents", async () => {
  const apps = [await appWith([]), await appWith(['--runtime-config=batch/v1/cronjobs=false']), await appWith([])];
  for (const [path, headers] of [
    ['/apis', AGGREGATED],
    ['/apis/batch/v1'],
    ['/openapi/v2'],
    ['/openapi/v3/apis/batch/v1'],
  ] as const) {
    const responses = [];
    for (const app of apps) responses.push(await app.call('GET', path, undefined, headers));
    expect(
      responses.map(({ body }) => JSON.stringify(body).includes('cronjobs')),
      path,
    ).toEqual([true, false, true]);
    const [first, other, same] = responses.map((response) => response.headers.get('etag'));
    expect([first === same, first === other]).toEqual([true, path === '/apis/batch/v1']);
  }
});

test('objects of a disabled resource return when it is enabled', async () => {
  const path = '/apis/apps/v1/namespaces/default/deployments';
  const app = await appWith([]);
  const created = await app.call('POST', path, { metadata: { name: 'd' }, spec: workload });
  const without = await restarted(app, ['--runtime-config=apps/v1=false']);
  expect((await without.call('DELETE', `${path}/d`)).status).toBe(404);
  expect((await (await restarted(app, [])).call('GET', `${path}/d`)).body).toEqual(created.body);
});

test('an object keeps the features that it uses when their gates are turned off', async () => {
  const path = '/api/v1/namespaces/default/podtemplates';
  const gates =
    'ContainerStopSignals=true,TaintTolerationComparisonOperators=true,UserNamespacesHostNetworkSupport=true';
  const app = await appWith([`--feature-gates=${gates}`]);
  const signalled = { os: { name: 'linux' }, containers: [{ ...container, lifecycle: { stopSignal: 'SIGHUP' } }] };
  const spec = {
    ...signalled,
    tolerations: [{ key: 'k', operator: 'Gt', value: '1' }],
    hostUsers: false,
    hostNetwork: true,
  };
  await app.call('POST', path, { metadata: { name: 'old' }, template: { spec } });
  const later = await restarted(app, []);
  const patched = await later.call('PATCH', `${path}/old`, { metadata: { labels: { a: 'b' } } }, MERGE);
  expect(patched.body).toMatchObject({ template: { spec } });
  const created = await later.call('POST', path, { metadata: { name: 'new' }, template: { spec: signalled } });
  expect(created.body.template.spec.containers[0]).not.toHaveProperty('lifecycle');
});

test("a signer's trust bundle needs the permission to attest, except for garbage collection", async () => {
  const app = await appWith(TRUST);
  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  const apiGroups = ['certificates.k8s.io'];
  const rules = [
    { apiGroups, resources: ['clustertrustbundles'], verbs: ['*'] },
    { apiGroups, resources: ['signers'], verbs: ['attest'], resourceNames: ['a.io/*'] },
  ];
  await app.call('POST', `${rbac}/clusterroles`, { metadata: { name: 'r' }, rules });
  await app.call('POST', `${rbac}/clusterrolebindings`, {
    metadata: { name: 'r' },
    roleRef: { kind: 'ClusterRole', name: 'r' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  const ann = { 'impersonate-user': 'ann' };
  const bundle = (domain: string): object => ({
    metadata: { name: `${domain}:s:x` },
    spec: { signerName: `${domain}/s`, trustBundle: CA },
  });
  expect((await app.call('POST', BUNDLES, bundle('a.io'), ann)).status).toBe(201);
  expect((await app.call('POST', BUNDLES, bundle('b.io'), ann)).body.message).toContain(
    'not permitted to attest for signerName "b.io/s"',
  );
  await app.call('POST', BUNDLES, bundle('b.io'));
  const change = async (metadata: object): Promise<number> =>
    (await app.call('PATCH', `${BUNDLES}/b.io:s:x`, { metadata }, { ...ann, ...MERGE })).status;
  expect([await change({ labels: { a: 'b' } }), await change({ finalizers: ['a.io/f'] })]).toEqual([403, 200]);
});

test('nodes may read trust bundles only with the gate', async () => {
  const statuses = [];
  for (const flags of [TRUST, []])
    statuses.push((await (await appWith(flags)).call('GET', BUNDLES, undefined, NODE)).status);
  expect(statuses).toEqual([200, 403]);
});

test.each([
  ['certificates.k8s.io/v1beta1', 'ClusterTrustBundle', 'clustertrustbundles', { trustBundle: CA }],
  [
    'resource.k8s.io/v1beta1',
    'ResourceSlice',
    'resourceslices',
    {
      driver: 'a.io',
      allNodes: true,
      pool: { name: 'p', resourceSliceCount: 1 },
      devices: [{ name: 'd', basic: { attributes: { a: { int: 1 } } } }],
    },
  ],
])('%s %s is written and listed as protobuf', async (groupVersion, kind, resource, spec) => {
  const app = await appWith([...TRUST, '--runtime-config=api/beta=true']);
  const url = `https://test/apis/${groupVersion}/${resource}`;
  const headers = { accept: PROTOBUF, 'content-type': PROTOBUF };
  await app.fetch(
    new Request(url, {
      method: 'POST',
      headers,
      body: encodeProtobuf({ metadata: { name: 'a' }, spec }, groupVersion, kind),
    }),
  );
  const list = await app.fetch(new Request(url, { headers }));
  expect(decodeProtobuf(new Uint8Array(await list.arrayBuffer()))).toMatchObject({
    object: { apiVersion: groupVersion, items: [{ spec }] },
  });
});

test('a quota counts the devices of a v1beta1 claim', async () => {
  const app = await appWith(['--runtime-config=resource.k8s.io/v1beta1']);
  const quotas = '/api/v1/namespaces/default/resourcequotas';
  const name = 'gpu.deviceclass.resource.k8s.io/devices';
  await app.call('POST', quotas, { metadata: { name: 'q' }, spec: { hard: { [name]: '1' } } });
  await app.call('PATCH', `${quotas}/q/status`, { status: { hard: { [name]: '1' }, used: { [name]: '0' } } }, MERGE);
  const { body } = await app.call('POST', '/apis/resource.k8s.io/v1beta1/namespaces/default/resourceclaims', {
    metadata: { name: 'c' },
    spec: { devices: { requests: [{ name: 'a', deviceClassName: 'gpu', count: 2 }] } },
  });
  expect(body.message).toContain(`exceeded quota: q, requested: ${name}=2`);
});

test.each([true, false])('MutatingAdmissionPolicy=%s', async (enabled) => {
  const app = await appWith([`--feature-gates=MutatingAdmissionPolicy=${enabled}`]);
  const root = '/apis/admissionregistration.k8s.io/v1';
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }];
  const mutations = [
    { patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{data: {"a": "b"}}' } },
  ];
  const metadata = { name: 'p' };
  await app.call('POST', `${root}/mutatingadmissionpolicies`, {
    metadata,
    spec: { matchConstraints: { resourceRules }, reinvocationPolicy: 'Never', mutations },
  });
  await app.call('POST', `${root}/mutatingadmissionpolicybindings`, { metadata, spec: { policyName: 'p' } });
  const { status, body } = await app.call('POST', '/api/v1/namespaces/default/configmaps', { metadata });
  expect([status, body.data]).toEqual([201, enabled ? { a: 'b' } : undefined]);
});

test.each([true, false])('APIResponseCompression=%s', async (enabled) => {
  const app = await appWith([`--feature-gates=APIResponseCompression=${enabled}`]);
  const path = '/api/v1/namespaces/default/configmaps';
  await app.call('POST', path, { metadata: { name: 'a' }, data: { a: 'x'.repeat(200_000) } });
  const response = await app.fetch(new Request(`https://test${path}/a`, { headers: { 'accept-encoding': 'gzip' } }));
  expect([response.status, response.headers.get('content-encoding')]).toEqual([200, enabled ? 'gzip' : null]);
});

test('the default objects follow the APIs and gates', () => {
  const names = (objects: { metadata: { name: string } }[]): string[] => objects.map(({ metadata }) => metadata.name);
  const usual = bootstrapTable({ kubernetesVersion: '1.36', runtimeConfig: {}, featureGates: {} });
  const changed = bootstrapTable({
    kubernetesVersion: '1.36',
    runtimeConfig: { 'certificates.k8s.io/v1beta1': true, 'autoscaling/v1': false },
    featureGates: { ClusterTrustBundle: true, DRADeviceTaints: false, ComponentFlagz: false },
  });
  const difference = (key: 'apiservices' | 'clusterroles' | 'clusterrolebindings'): string[][] => {
    const [before, after] = [names(usual[key]), names(changed[key])];
    return [after.filter((name) => !before.includes(name)), before.filter((name) => !after.includes(name))];
  };
  const roles = [
    ['system:cluster-trust-bundle-discovery', 'system:controller:kube-apiserver-serving-clustertrustbundle-publisher'],
    ['system:controller:device-taint-eviction-controller'],
  ];
  expect(difference('apiservices')).toEqual([['v1beta1.certificates.k8s.io'], ['v1.autoscaling']]);
  expect([difference('clusterroles'), difference('clusterrolebindings')]).toEqual([roles, roles]);
  expect([usual, changed].map((table) => JSON.stringify(table.clusterroles).includes('/flagz'))).toEqual([true, false]);
});
