import { beforeEach, describe, expect, test } from 'vitest';
import { markerOperation } from '../../../src/apiserver/bootstrap/marker.ts';
import { createPod, createService, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

const SYSTEM = '/api/v1/namespaces/kube-system';
const FLOW = '/apis/flowcontrol.apiserver.k8s.io/v1';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const CIDRS = '/apis/networking.k8s.io/v1/servicecidrs';
const ADDRESSES = '/apis/networking.k8s.io/v1/ipaddresses';
const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
const SERVICE = `${NS}/services/kubernetes`;
const ENDPOINTS = `${NS}/endpoints/kubernetes`;
const SLICE = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes';
const AUTHENTICATION = `${SYSTEM}/configmaps/extension-apiserver-authentication`;
const TRACKING = `${SYSTEM}/configmaps/kube-apiserver-legacy-service-account-token-tracking`;
const ROOT_CA = `${NS}/configmaps/kube-root-ca.crt`;
const pem = (body: string) => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make('all', undefined, { clientCA: pem('AAAA'), frontProxyCA: pem('DDDD') });
});

async function content(path: string) {
  const { metadata, ...rest } = await cluster.find(path);
  return JSON.parse(
    JSON.stringify({ labels: metadata.labels, ...rest }, (key, value) =>
      key === 'lastTransitionTime' ? undefined : value,
    ),
  );
}

const revision = async () => (await cluster.keyspace.get([], { type: 'linearizable' })).revision;

test('a restart without changes writes nothing', async () => {
  const before = await revision();
  await cluster.restart();
  await cluster.idle();
  expect(await revision()).toBe(before);
});

describe('while the server runs', () => {
  test.each([
    '/api/v1/namespaces/kube-node-lease',
    SERVICE,
    ENDPOINTS,
    SLICE,
    AUTHENTICATION,
    TRACKING,
    `${ADDRESSES}/10.0.0.1`,
    `${FLOW}/flowschemas/catch-all`,
    `${FLOW}/flowschemas/probes`,
    `${FLOW}/prioritylevelconfigurations/workload-low`,
  ])('%s returns after a deletion', async (path) => {
    const [before, { metadata }] = [await content(path), await cluster.find(path)];
    await cluster.api.delete(path, {});
    await cluster.idle(10_000);
    expect(await content(path)).toEqual(before);
    expect((await cluster.find(path)).metadata.uid).not.toBe(metadata.uid);
  });

  test('the identity lease returns after a deletion', async () => {
    const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
    const names = await cluster.names(leases);
    await cluster.api.delete(`${leases}/${names[0]}`, {});
    await cluster.idle(10_000);
    expect(await cluster.names(leases)).toEqual(names);
  });

  test.each([
    [ENDPOINTS, { subsets: [{ addresses: [{ ip: '192.0.2.9' }], ports: [{ port: 1 }] }] }],
    [SLICE, { endpoints: [{ addresses: ['192.0.2.9'] }] }],
    [AUTHENTICATION, { data: { 'client-ca-file': 'junk', 'requestheader-group-headers': null, other: 'x' } }],
    [TRACKING, { data: { since: 'never' } }],
    [ROOT_CA, { data: { 'ca.crt': 'junk', other: 'x' } }],
    [`${FLOW}/flowschemas/probes`, { spec: { matchingPrecedence: 77 } }],
    [`${FLOW}/prioritylevelconfigurations/workload-low`, { spec: { limited: { nominalConcurrencyShares: 1 } } }],
  ])('an edit of %s is undone', async (path, patch) => {
    const before = await content(path);
    await cluster.api.mergePatch(path, patch);
    await cluster.idle(10_000);
    expect(await content(path)).toEqual(before);
  });

  test('a CA that an administrator adds for aggregated servers stays', async () => {
    await cluster.api.mergePatch(AUTHENTICATION, { data: { 'client-ca-file': pem('BBBB') } });
    await cluster.idle(10_000);
    await cluster.restart();
    expect((await cluster.find(AUTHENTICATION)).data['client-ca-file']).toBe(pem('BBBB') + pem('AAAA'));
  });

  test('without a front proxy, aggregated servers are told to trust none', async () => {
    await cluster.restart({ clientCA: pem('AAAA'), frontProxyCA: '' });
    expect((await cluster.find(AUTHENTICATION)).data).toEqual({ 'client-ca-file': pem('AAAA') });
  });

  test('a suggested FlowSchema that opts out keeps its edit, and a mandatory one cannot opt out', async () => {
    const metadata = { annotations: { 'apf.kubernetes.io/autoupdate-spec': 'false' } };
    await cluster.api.mergePatch(`${FLOW}/flowschemas/probes`, { metadata, spec: { matchingPrecedence: 77 } });
    await cluster.api.mergePatch(`${FLOW}/prioritylevelconfigurations/exempt`, {
      metadata,
      spec: { exempt: { nominalConcurrencyShares: 7 } },
    });
    await cluster.idle(10_000);
    expect((await cluster.find(`${FLOW}/flowschemas/probes`)).spec.matchingPrecedence).toBe(77);
    expect(await cluster.find(`${FLOW}/prioritylevelconfigurations/exempt`)).toMatchObject({
      metadata: { annotations: { 'apf.kubernetes.io/autoupdate-spec': 'true' } },
      spec: { exempt: { nominalConcurrencyShares: 7 } },
    });
  });

  test('endpoints are left to the administrator without a reconciler', async () => {
    await cluster.restart({ endpointReconcilerType: 'none' });
    await cluster.api.delete(ENDPOINTS, {});
    await cluster.idle(10_000);
    expect(await cluster.find(ENDPOINTS)).toBeUndefined();
  });
});

describe('a restart', () => {
  test.each([`${RBAC}/clusterroles/view`, `${RBAC}/clusterrolebindings/system:basic-user`, `${API_SERVICES}/v1.apps`])(
    'brings back %s',
    async (path) => {
      const before = await content(path);
      await cluster.api.delete(path, {});
      await cluster.idle(10_000);
      expect(await cluster.find(path)).toBeUndefined();
      await cluster.restart();
      expect(await content(path)).toEqual(before);
    },
  );

  test('adds missing rules and subjects and keeps added ones, unless the object opts out', async () => {
    const rules = [{ verbs: ['get'], nonResourceURLs: ['/mine', '/healthz', '/livez', '/readyz', '/version'] }];
    const bob = { kind: 'User', apiGroup: 'rbac.authorization.k8s.io', name: 'bob' };
    const metadata = { annotations: { 'rbac.authorization.kubernetes.io/autoupdate': 'false' } };
    await cluster.api.mergePatch(`${RBAC}/clusterroles/system:public-info-viewer`, { rules });
    await cluster.api.mergePatch(`${RBAC}/clusterrolebindings/system:discovery`, { subjects: [bob] });
    await cluster.api.mergePatch(`${RBAC}/clusterrolebindings/system:basic-user`, { metadata, subjects: [bob] });
    await cluster.restart();
    expect((await cluster.find(`${RBAC}/clusterroles/system:public-info-viewer`)).rules).toEqual([
      ...rules,
      { verbs: ['get'], nonResourceURLs: ['/version/'] },
    ]);
    expect((await cluster.find(`${RBAC}/clusterrolebindings/system:discovery`)).subjects).toMatchObject([
      bob,
      { name: 'system:authenticated' },
    ]);
    expect((await cluster.find(`${RBAC}/clusterrolebindings/system:basic-user`)).subjects).toEqual([bob]);
  });

  test('replaces a binding that refers to another role', async () => {
    const path = `${RBAC}/clusterrolebindings/system:basic-user`;
    const before = await content(path);
    await cluster.api.delete(path, {});
    const other = { ...before, metadata: { name: 'system:basic-user' }, roleRef: { ...before.roleRef, name: 'view' } };
    await cluster.api.create(`${RBAC}/clusterrolebindings`, other);
    await cluster.restart();
    expect(await content(path)).toEqual(before);
  });

  test('publishes a new address, port and CAs', async () => {
    await cluster.restart({
      advertiseAddress: '192.0.2.7',
      securePort: 7443,
      serverCA: 'NEW',
      clientCA: pem('CCCC'),
      kubernetesServiceNodePort: 30443,
    });
    await cluster.idle(10_000);
    expect((await cluster.find(ENDPOINTS)).subsets).toMatchObject([
      { addresses: [{ ip: '192.0.2.7' }], ports: [{ port: 7443 }] },
    ]);
    expect(await cluster.find(SLICE)).toMatchObject({
      metadata: { generation: 2 },
      endpoints: [{ addresses: ['192.0.2.7'] }],
      ports: [{ port: 7443 }],
    });
    expect((await cluster.find(SERVICE)).spec).toMatchObject({
      type: 'NodePort',
      ports: [{ targetPort: 7443, nodePort: 30443 }],
    });
    expect((await cluster.find(AUTHENTICATION)).data['client-ca-file']).toBe(pem('CCCC'));
    for (const path of [ROOT_CA, `${SYSTEM}/configmaps/kube-root-ca.crt`])
      expect((await cluster.find(path)).data).toEqual({ 'ca.crt': 'NEW' });
    await cluster.restart({ kubernetesServiceNodePort: 0 });
    expect((await cluster.find(SERVICE)).spec.type).toBe('ClusterIP');
  });

  test('with another range keeps the stored one, and says so', async () => {
    await cluster.restart({ serviceClusterIPRange: '10.52.0.0/16' });
    await cluster.api.delete(SERVICE, {});
    await cluster.idle(10_000);
    expect((await cluster.find(SERVICE)).spec.clusterIP).toBe('10.0.0.1');
    expect((await createService(cluster, 's')).spec).toMatchObject({ clusterIP: expect.stringMatching(/^10\.0\.0\./) });
    expect(await cluster.events()).toEqual([
      'KubernetesDefaultServiceCIDRInconsistent: The default ServiceCIDR [10.0.0.0/24] does not match the controller flag configurations [10.52.0.0/16]',
    ]);
  });

  test('with a second family upgrades the default range', async () => {
    await cluster.restart({ serviceClusterIPRange: '10.0.0.0/24,fd00:10::/112' });
    await cluster.idle(10_000);
    expect((await createService(cluster, 's', { ipFamilyPolicy: 'RequireDualStack' })).spec).toMatchObject({
      ipFamilies: ['IPv4', 'IPv6'],
    });
    expect(await cluster.events()).toEqual([]);
  });

  test('registers exactly the served API versions', async () => {
    await cluster.restart({ runtimeConfig: { 'autoscaling/v1': false } });
    expect(await cluster.find(`${API_SERVICES}/v1.autoscaling`)).toBeUndefined();
    await cluster.restart({ runtimeConfig: {} });
    expect(await cluster.names(API_SERVICES)).toContain('v1.autoscaling');
    await cluster.idle();
  });

  test('that disables APIs leaves no loop retrying', async () => {
    const groups = ['flowcontrol.apiserver', 'storage', 'resource', 'certificates', 'coordination'];
    await cluster.api.delete(`${FLOW}/prioritylevelconfigurations/workload-low`, {});
    await cluster.restart({ runtimeConfig: Object.fromEntries(groups.map((group) => [`${group}.k8s.io/v1`, false])) });
    await cluster.api.delete('/api/v1/namespaces/kube-node-lease', {});
    await cluster.idle(10_000);
    expect((await cluster.find('/api/v1/namespaces/kube-node-lease')).status.phase).toBe('Active');
  });

  test('on data of the first release deletes no pod that names a missing node', async () => {
    await createPod(cluster, 'p', { nodeName: 'n' });
    await cluster.keyspace.propose({ conditions: [], operations: [markerOperation(undefined)] });
    await cluster.restart();
    await cluster.idle(60_000);
    expect(await cluster.names(PODS)).toEqual(['p']);
  });
});

describe('a ServiceCIDR', () => {
  const createCidr = (name: string, cidr: string) =>
    cluster.api.create(CIDRS, {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'ServiceCIDR',
      metadata: { name },
      spec: { cidrs: [cidr] },
    });
  const ready = async (name: string) => (await cluster.find(`${CIDRS}/${name}`))?.status.conditions[0];

  async function deleteInUse() {
    await createCidr('more', '10.9.0.0/24');
    await cluster.idle();
    expect(await ready('more')).toMatchObject({ status: 'True', message: 'Kubernetes Service CIDR is ready' });
    await createService(cluster, 's', { clusterIP: '10.9.0.5' });
    await cluster.api.delete(`${CIDRS}/more`, {});
    await cluster.idle(20_000);
    expect(await ready('more')).toMatchObject({ status: 'False', reason: 'Terminating' });
  }

  test.each([
    ['its Service is deleted', () => cluster.api.delete(`${NS}/services/s`, {})],
    ['another range covers it', () => createCidr('wider', '10.9.0.0/16')],
  ])('that is in use stays until %s', async (_, release) => {
    await deleteInUse();
    await release();
    await cluster.idle();
    expect(await ready('more')).toBeUndefined();
  });

  test('that is written in a beta version gets its finalizer', async () => {
    await cluster.restart({ runtimeConfig: { 'networking.k8s.io/v1beta1': true } });
    const spec = { cidrs: ['10.9.0.0/24'] };
    await cluster.api.create(CIDRS.replace('v1', 'v1beta1'), { kind: 'ServiceCIDR', metadata: { name: 'more' }, spec });
    await cluster.idle();
    expect((await cluster.find(`${CIDRS}/more`)).metadata.finalizers).toEqual([
      'networking.k8s.io/service-cidr-finalizer',
    ]);
  });

  test('that is the default is replaced by the configured range once it is free', async () => {
    await cluster.restart({ serviceClusterIPRange: '10.0.0.0/16' });
    await createCidr('bridge', '10.0.0.0/20');
    await cluster.api.delete(`${CIDRS}/kubernetes`, {});
    await cluster.idle(20_000);
    expect((await cluster.find(`${CIDRS}/kubernetes`)).spec.cidrs).toEqual(['10.0.0.0/16']);
  });
});

test('an IPAddress of the allocator without a Service is removed after a minute', async () => {
  await cluster.api.create(ADDRESSES, {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'IPAddress',
    metadata: { name: '10.0.0.9', labels: { 'ipaddress.kubernetes.io/managed-by': 'ipallocator.k8s.io' } },
    spec: { parentRef: { resource: 'services', namespace: 'default', name: 'gone' } },
  });
  await cluster.settle();
  await cluster.pass(59_000);
  expect(await cluster.names(ADDRESSES)).toContain('10.0.0.9');
  await cluster.idle(10_000);
  expect(await cluster.names(ADDRESSES)).toEqual(['10.0.0.1']);
  expect(await cluster.events()).toEqual([
    'IPAddressNotAllocated: IPAddress: 10.0.0.9 for Service default/gone appears to have leaked: cleaning up',
  ]);
});
