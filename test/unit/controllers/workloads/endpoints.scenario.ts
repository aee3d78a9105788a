import { beforeEach, describe, expect, test } from 'vitest';
import { hintByCapacity } from '../../../../src/controllers/workloads/network/hints.ts';
import type { Member } from '../../../../src/controllers/workloads/network/members.ts';
import { planMirroredSlices } from '../../../../src/controllers/workloads/network/mirrored-slices.ts';
import { planServiceSlices } from '../../../../src/controllers/workloads/network/service-slices.ts';
import { nextEndpoints } from '../../../../src/controllers/workloads/network/subsets.ts';
import { objects } from '../../../../src/machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/machinery/api/object.ts';
import { finished } from '../../../support/sliced.ts';
import { createPod, createService, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, lookAgain, revisionOf, setReady, workloadCluster } from './support.ts';

const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const [SERVICE, ENDPOINTS] = [`${NS}/services/web`, `${NS}/endpoints/web`];
const TRIGGER_TIME = 'endpoints.kubernetes.io/last-change-trigger-time';
const ZONE = 'topology.kubernetes.io/zone';
const selector = { app: 'web' };

let cluster: Cluster;

async function addNode(name: string, zone: string) {
  const status = { allocatable: { cpu: '2' }, conditions: [{ type: 'Ready', status: 'True' }] };
  await cluster.api.create(NODES, {
    kind: 'Node',
    metadata: { name, labels: { [ZONE]: zone } },
    status,
  });
}

async function addPod(name: string, ips: string[], spec: object = {}, ready = true) {
  const pod = await createPod(cluster, name, { nodeName: 'n1', ...spec }, { labels: selector });
  await cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { podIPs: ips.map((ip) => ({ ip })) } });
  await setReady(cluster, name, ready);
  return { kind: 'Pod', namespace: 'default', name, uid: pod.metadata.uid };
}

async function slices() {
  await cluster.settle();
  return items(cluster, `${SLICES}?labelSelector=kubernetes.io/service-name=web`);
}

const listed = async () => (await slices()).flatMap(({ endpoints }) => endpoints ?? []);

describe('a Service', () => {
  beforeEach(async () => {
    cluster = await workloadCluster({ serviceClusterIPRange: '10.0.0.0/24,fd00::/112' });
    await addNode('n1', 'a');
  });

  test('has a placeholder, then its pods, and nothing after its deletion', async () => {
    const { metadata } = await createService(cluster, 'web', { selector });
    const [placeholder] = await slices();
    expect(placeholder).toMatchObject({ addressType: 'IPv4', endpoints: null, ports: null });
    expect(placeholder.metadata).toMatchObject({
      generateName: 'web-',
      annotations: { [TRIGGER_TIME]: metadata.creationTimestamp },
      labels: { 'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io' },
      ownerReferences: [{ kind: 'Service', uid: metadata.uid, controller: true, blockOwnerDeletion: true }],
    });
    await cluster.pass(5_000);
    const targetRef = await addPod('p', ['10.1.0.1'], { hostname: 'h', subdomain: 'web' });
    const [slice, ...others] = await slices();
    expect([slice.metadata.name, others]).toEqual([placeholder.metadata.name, []]);
    expect(slice.metadata.annotations).toEqual({ [TRIGGER_TIME]: '2026-11-29T12:00:05Z' });
    expect(slice.ports).toEqual([{ name: '', port: 80, protocol: 'TCP' }]);
    const shared = { hostname: 'h', nodeName: 'n1', targetRef };
    const conditions = { ready: true, serving: true, terminating: false };
    expect(slice.endpoints).toEqual([{ addresses: ['10.1.0.1'], conditions, zone: 'a', ...shared }]);
    const endpoints = await cluster.find(ENDPOINTS);
    expect(endpoints.metadata.labels).toEqual({ 'endpoints.kubernetes.io/managed-by': 'endpoint-controller' });
    expect(endpoints.subsets).toEqual([
      { addresses: [{ ip: '10.1.0.1', ...shared }], ports: [{ port: 80, protocol: 'TCP' }] },
    ]);
    const settled = await revisionOf(cluster);
    await lookAgain(cluster);
    // The two writes of the bootstrap marker.
    expect(await revisionOf(cluster)).toBe(settled + 2);
    await cluster.api.delete(SERVICE, {});
    expect([await slices(), await cluster.find(ENDPOINTS)]).toEqual([[], undefined]);
  });

  test('shows unready and terminating pods, also with publishNotReadyAddresses', async () => {
    await createService(cluster, 'web', { selector });
    await addPod('leaving', ['10.1.0.1']);
    await addPod('starting', ['10.1.0.2'], {}, false);
    await addPod('done', ['10.1.0.3']);
    await cluster.api.mergePatch(`${PODS}/done/status`, { status: { phase: 'Succeeded' } });
    await cluster.api.delete(`${PODS}/leaving`, {});
    expect((await listed()).map(({ conditions }) => conditions)).toEqual([
      { ready: false, serving: true, terminating: true },
      { ready: false, serving: false, terminating: false },
    ]);
    const [subset] = (await cluster.find(ENDPOINTS)).subsets;
    expect([subset.addresses, subset.notReadyAddresses]).toMatchObject([undefined, [{ ip: '10.1.0.2' }]]);
    await cluster.api.mergePatch(SERVICE, { spec: { publishNotReadyAddresses: true } });
    expect((await listed()).map(({ conditions }) => conditions.ready)).toEqual([true, true]);
    expect((await cluster.find(ENDPOINTS)).subsets[0].addresses).toHaveLength(2);
    await cluster.api.delete(`${PODS}/leaving`, NOW);
    expect(await listed()).toHaveLength(1);
  });

  test('resolves named ports for each pod, in sidecars too', async () => {
    await createService(cluster, 'web', { selector, ports: [{ port: 80, targetPort: 'http', appProtocol: 'h2' }] });
    const container = (containerPort: number) => ({ name: 's', image: 'i', ports: [{ name: 'http', containerPort }] });
    await addPod('a', ['10.1.0.1'], { containers: [container(81)] });
    await addPod('b', ['10.1.0.2'], { initContainers: [{ ...container(82), restartPolicy: 'Always' }] });
    await addPod('c', ['10.1.0.3'], { initContainers: [container(83)] });
    const found = (await slices()).map(({ ports, endpoints }) => `${endpoints[0].targetRef.name} ${ports?.[0].port}`);
    expect(found.sort()).toEqual(['a 81', 'b 82', 'c undefined']);
    expect((await cluster.find(ENDPOINTS)).subsets).toMatchObject([
      { addresses: [{ ip: '10.1.0.1' }], ports: [{ port: 81, appProtocol: 'h2' }] },
      { addresses: [{ ip: '10.1.0.2' }], ports: [{ port: 82 }] },
    ]);
  });

  test('that is headless and dual-stack has a slice for each family', async () => {
    const spec = { selector, clusterIP: 'None', ports: [], ipFamilyPolicy: 'RequireDualStack' };
    await createService(cluster, 'web', { ...spec, ipFamilies: ['IPv6', 'IPv4'] });
    await addPod('p', ['10.1.0.1', 'fd01::1']);
    await cluster.api.mergePatch(SERVICE, { metadata: { labels: { team: 'x' } } });
    expect((await listed()).flatMap(({ addresses }) => addresses).sort()).toEqual(['10.1.0.1', 'fd01::1']);
    const endpoints = await cluster.find(ENDPOINTS);
    expect(endpoints.subsets).toEqual([{ addresses: [expect.objectContaining({ ip: 'fd01::1' })] }]);
    for (const { metadata } of [endpoints, ...(await slices())])
      expect(metadata.labels).toMatchObject({ team: 'x', 'service.kubernetes.io/headless': '' });
    await cluster.api.mergePatch(SERVICE, { spec: { ipFamilyPolicy: 'SingleStack', ipFamilies: ['IPv6'] } });
    expect(await slices()).toMatchObject([{ addressType: 'IPv6' }]);
  });

  test('follows nodes and gives hints', async () => {
    await createService(cluster, 'web', { selector, trafficDistribution: 'PreferSameNode' });
    await addPod('p', ['10.1.0.1']);
    await addPod('q', ['10.1.0.2'], { nodeName: 'n2' });
    const hints = async () => (await listed()).map((endpoint) => endpoint.hints);
    expect(await hints()).toEqual([{ forZones: [{ name: 'a' }], forNodes: [{ name: 'n1' }] }]);
    expect((await cluster.events()).join()).toContain('skipping Pod q for Service default/web: Node n2 Not Found');
    await addNode('n2', 'a');
    expect(await hints()).toHaveLength(2);
    await cluster.api.mergePatch(SERVICE, {
      metadata: { annotations: { 'service.kubernetes.io/topology-mode': 'Auto' } },
    });
    expect(await hints()).toEqual([undefined, undefined]);
    await addNode('n3', 'b');
    await cluster.api.mergePatch(`${NODES}/n2`, {
      metadata: { labels: { 'node-role.kubernetes.io/control-plane': '' } },
    });
    expect(await hints()).toEqual([{ forZones: [{ name: 'a' }] }, { forZones: [{ name: 'b' }] }]);
    expect(await cluster.events()).toContain(
      'TopologyAwareHintsEnabled: Topology Aware Hints has been enabled, addressType: IPv4',
    );
  });

  test('gets edited and deleted objects back', async () => {
    await createService(cluster, 'web', { selector });
    await addPod('p', ['10.1.0.1']);
    const edit = (path: string) => cluster.api.mergePatch(path, { endpoints: null, subsets: null });
    for (const damage of [edit, (path: string) => cluster.api.delete(path, {})]) {
      await damage(`${SLICES}/${(await slices())[0].metadata.name}`);
      await damage(ENDPOINTS);
      expect(await listed()).toHaveLength(1);
      expect((await cluster.find(ENDPOINTS)).subsets).toHaveLength(1);
    }
  });

  test('costs one item for a pod write that endpoints show, and none for another', async () => {
    await createService(cluster, 'web', { selector });
    await addPod('p', ['10.1.0.1']);
    await cluster.settle();
    const own = async () => (await cluster.work()).filter((item) => item.includes(' endpoint'));
    await cluster.api.mergePatch(`${PODS}/p`, { metadata: { annotations: { a: 'b' } } });
    await cluster.api.mergePatch(`${PODS}/p/status`, { status: { message: 'm' } });
    await createPod(cluster, 'pending', {}, { labels: selector });
    expect(await own()).toEqual([]);
    await cluster.api.mergePatch(`${PODS}/p`, { metadata: { labels: { app: 'other' } } });
    expect(await own()).toHaveLength(1);
    expect(await slices()).toMatchObject([{ endpoints: null, ports: null }]);
  });

  test('without a selector has its Endpoints mirrored', async () => {
    const subsets = [
      { addresses: [{ ip: '10.2.0.1' }], notReadyAddresses: [{ ip: 'fd02::1' }], ports: [{ port: 80 }] },
    ];
    const metadata = { name: 'web', labels: { a: 'b' }, annotations: { c: 'd' } };
    await cluster.api.create(`${NS}/endpoints`, { kind: 'Endpoints', metadata, subsets });
    expect(await slices()).toEqual([]);
    await createService(cluster, 'web');
    const mirrored = (await slices()).sort((a, b) => a.addressType.localeCompare(b.addressType));
    expect(mirrored.map(({ endpoints }) => endpoints)).toEqual([
      [{ addresses: ['10.2.0.1'], conditions: { ready: true } }],
      [{ addresses: ['fd02::1'], conditions: { ready: false } }],
    ]);
    expect(mirrored[0].metadata).toMatchObject({
      labels: { a: 'b', 'endpointslice.kubernetes.io/managed-by': 'endpointslicemirroring-controller.k8s.io' },
      annotations: { c: 'd' },
      ownerReferences: [{ kind: 'Endpoints', name: 'web' }],
    });
    const settled = await revisionOf(cluster);
    await lookAgain(cluster);
    expect(await revisionOf(cluster)).toBe(settled + 2);
    await cluster.api.mergePatch(ENDPOINTS, { subsets: [{ addresses: [{ ip: '10.2.0.2' }], ports: [{ port: 81 }] }] });
    expect(await slices()).toMatchObject([{ metadata: { name: mirrored[0].metadata.name }, ports: [{ port: 81 }] }]);
    const skip = (value: string | null) =>
      cluster.api.mergePatch(ENDPOINTS, { metadata: { labels: { 'endpointslice.kubernetes.io/skip-mirror': value } } });
    await skip('true');
    expect(await slices()).toEqual([]);
    await skip(null);
    expect(await slices()).toHaveLength(1);
    await cluster.api.delete(SERVICE, {});
    expect([await slices(), await cluster.find(ENDPOINTS)]).toEqual([[], undefined]);
  });

  test('keeps one slice up to date while the other is rejected', async () => {
    await addPod('p', ['10.1.0.1', 'fd01::1']);
    await createService(cluster, 'web', { selector, ipFamilyPolicy: 'RequireDualStack' });
    await cluster.settle();
    cluster.intercept = ({ path, body }) => (path.startsWith(SLICES) && body.includes('IPv4') ? 'no' : undefined);
    await setReady(cluster, 'p', false);
    const readiness = async () =>
      Object.fromEntries((await slices()).map((slice) => [slice.addressType, slice.endpoints[0].conditions.ready]));
    expect(await readiness()).toEqual({ IPv4: true, IPv6: false });
    cluster.intercept = undefined;
    await cluster.idle(60_000);
    expect(await readiness()).toEqual({ IPv4: false, IPv6: false });
  });

  test('backs off while a quota rejects its slices', async () => {
    const spec = { hard: { 'count/endpointslices.discovery.k8s.io': '0' } };
    await cluster.api.create(`${NS}/resourcequotas`, { kind: 'ResourceQuota', metadata: { name: 'q' }, spec });
    await cluster.settle();
    await createService(cluster, 'web', { selector });
    await cluster.settle();
    await cluster.pass(60_000);
    const events = await items(cluster, `${NS}/events?fieldSelector=reason=FailedToUpdateEndpointSlices`);
    expect(events).toMatchObject([{ count: 8 }]);
    await cluster.api.delete(`${NS}/resourcequotas/q`, {});
    await cluster.pass(10_000);
    expect(await slices()).toHaveLength(1);
  });
});

test('LoadBalancers get distinct addresses only with simulated nodes', async () => {
  cluster = await workloadCluster();
  for (const name of ['a', 'b']) await createService(cluster, name, { type: 'LoadBalancer' });
  await createService(cluster, 'c', { type: 'LoadBalancer', loadBalancerClass: 'example.com/own' });
  const addresses = async () =>
    (await items(cluster, `${NS}/services`)).flatMap(({ status }) => status.loadBalancer.ingress?.[0].ip ?? []);
  await cluster.idle();
  expect(await addresses()).toEqual([]);
  await cluster.restart({ simulatedNodes: 1 });
  expect(await addresses()).toEqual(['198.18.0.1', '198.18.0.2']);
  await cluster.api.delete(`${NS}/services/a`, {});
  for (const name of ['d', 'e']) await createService(cluster, name, { type: 'LoadBalancer' });
  await cluster.idle();
  expect(await addresses()).toEqual(['198.18.0.2', '198.18.0.1', '198.18.0.3']);
});

describe('limits', () => {
  const metadata = { namespace: 'default', name: 'web', uid: 'u' };
  const service: KubeObject = { metadata, spec: { selector, ipFamilies: ['IPv4'], ports: [{ port: 80 }] } };
  const range = (from: number, to: number, serving = true): Member[] =>
    Array.from({ length: to - from }, (_, index) => index + from).map((i) => ({
      targetRef: { kind: 'Pod', namespace: 'default', name: `p${i}`, uid: `${i}` },
      addresses: [`10.1.${i >> 8}.${i & 255}`],
      ports: [{ name: '', port: 80, protocol: 'TCP' }],
      nodeName: 'n',
      hostname: undefined,
      serving,
      terminating: false,
      changedAt: '',
    }));
  const plan = (members: Member[], slices: KubeObject[]) =>
    finished(planServiceSlices({ service, members, slices, zones: new Map([['n', '']]), capacity: new Map() }));
  const full = plan(range(0, 250), []).put.map((slice, i) => ({
    ...slice,
    metadata: { ...slice.metadata, name: `s${i}` },
  }));

  test.each([
    ['nothing', range(0, 250), []],
    ['one more pod', range(0, 251), ['s2 51']],
    ['a replaced pod', range(1, 251), ['s0 100']],
    ['more pods than fit', range(0, 310), ['new 60']],
    ['fewer pods', range(0, 150), ['s1 50', 's2 removed']],
    ['no pods', [], ['s0 0', 's1 removed', 's2 removed']],
  ])('slices that are written for %s', (_, members, writes) => {
    const { put, remove } = plan(members, full);
    expect([
      ...put.map((slice) => `${slice.metadata.name ?? 'new'} ${objects(slice.endpoints).length}`),
      ...remove.map((slice) => `${slice.metadata.name} removed`),
    ]).toEqual(writes);
  });

  test.each([
    [900, 100, [900, 100], undefined],
    [900, 200, [900, 100], 'truncated'],
    [1100, 50, [1000, 0], 'truncated'],
  ])('Endpoints of %i ready and %i unready pods', (ready, unready, kept, mark) => {
    const members = [...range(0, ready), ...range(ready, ready + unready, false)];
    const next = finished(nextEndpoints(service, members, undefined))!;
    const [{ addresses, notReadyAddresses }] = next.subsets as [JsonObject];
    expect([objects(addresses).length, objects(notReadyAddresses).length]).toEqual(kept);
    expect(next.metadata.annotations?.['endpoints.kubernetes.io/over-capacity']).toBe(mark);
    expect(finished(nextEndpoints(service, members, next))).toBeUndefined();
  });

  test('truncated Endpoints keep their addresses when pods are added, and replace one that goes', () => {
    const current = finished(nextEndpoints(service, range(100, 1_101), undefined))!;
    expect(finished(nextEndpoints(service, range(0, 1_101), current))).toBeUndefined();
    const ips = ({ subsets }: KubeObject) => new Set(objects(objects(subsets)[0]!.addresses).map(({ ip }) => ip));
    const [gone] = ips(current);
    const rest = range(0, 1_101).filter(({ addresses }) => addresses[0] !== gone);
    const next = ips(finished(nextEndpoints(service, rest, current))!);
    expect([next.size, [...ips(current)].filter((ip) => !next.has(ip))]).toEqual([1_000, [gone]]);
  });

  test('1,000 addresses of a subset are mirrored', () => {
    const addresses = range(0, 1005).map((member) => ({ ip: member.addresses[0] }));
    const { put, notices } = finished(planMirroredSlices({ metadata, subsets: [{ addresses }] }, []));
    expect(put.map((slice) => objects(slice.endpoints).length)).toEqual([1000]);
    expect(notices[0]?.message).toContain('5 addresses were skipped');
  });

  test('automatic hints need enough endpoints for each zone', () => {
    const capacity = new Map(['a', 'b', 'c'].map((zone) => [zone, 1000]));
    const ready = (count: number) => Array.from({ length: count }, () => ({ zone: 'a', nodeName: 'n' }));
    expect(finished(hintByCapacity(ready(2), capacity))).toBe(
      'Insufficient number of endpoints (2 endpoints, 3 zones)',
    );
    expect(finished(hintByCapacity(ready(4), capacity))).toContain('overload threshold (4 endpoints, 3 zones)');
    expect(finished(hintByCapacity(ready(6), capacity))).toBeUndefined();
  });
});
