/** What the scheduler allocates. The suite `devices` compares the search itself with kube-scheduler's. */
import { expect, test } from 'vitest';
import { readReport } from '../../../../src/management/check/report.ts';
import type { Tree } from '../../../e2e/api.ts';
import { createPod, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  addClaim,
  addSlice,
  addTemplate,
  allDevices,
  CLAIMS,
  CLASSES,
  claimAndSchedule,
  DRIVER,
  deviceCluster,
  devicesOf,
  FROM_TEMPLATE,
  FULL,
  gpus,
  request,
  rest,
  SLICES,
  using,
} from './device-support.ts';
import { cpu, fateOf, HOST } from './scheduler-support.ts';
import { APPS, items, template } from './support.ts';

const limits = (count: number, name = 'c', more: object = {}) => ({
  name,
  image: 'i',
  resources: { limits: { 'example.com/gpu': String(count) } },
  ...more,
});
const nodesOf = async (cluster: Cluster) => (await items(cluster, PODS)).map(({ spec }) => spec.nodeName ?? '').sort();

test('a claim gets a device, a finalizer and a reservation, and gives them back when its pod ends', async () => {
  const cluster = await deviceCluster(['a', 'b']);
  await addSlice(cluster, 'b', gpus(1));
  expect(await claimAndSchedule(cluster, 'first')).toBe('b');
  const { metadata, status } = await cluster.find(`${CLAIMS}/first`);
  expect(metadata.finalizers).toEqual(['resource.kubernetes.io/delete-protection']);
  expect(status).toEqual({
    allocation: {
      devices: { results: [{ request: 'gpu', driver: DRIVER, pool: 'b', device: 'gpu-0' }] },
      nodeSelector: { nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['b'] }] }] },
      allocationTimestamp: '2026-11-29T12:00:00Z',
    },
    reservedFor: [{ resource: 'pods', name: 'first', uid: (await cluster.find(`${PODS}/first`)).metadata.uid }],
  });
  expect(await claimAndSchedule(cluster, 'second')).toBe(
    `0/2 nodes are available: 2 ${FULL}. still not schedulable, preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling.`,
  );
  await cluster.api.mergePatch(`${PODS}/first/status`, { status: { phase: 'Succeeded' } });
  expect(await fateOf(cluster, 'second')).toBe('b');
  expect(await cluster.find(`${CLAIMS}/first`)).toMatchObject({
    metadata: expect.not.objectContaining({ finalizers: expect.anything() }),
  });
  expect(await allDevices(cluster)).toEqual(['b/gpu-0']);
  await rest(cluster);
});

test('a waiting pod is tried again when its claim, its class and a slice arrive or change', async () => {
  const cluster = await deviceCluster();
  await createPod(cluster, 'p', using('c'));
  expect(await fateOf(cluster, 'p')).toBeUndefined();
  expect((await readReport((path) => cluster.find(path))).notReady[0]!.causes).toEqual([
    'the pod waits for a ResourceClaim to exist, or for its devices to be ready: c',
    expect.stringMatching(/^NoResourceSlices: /),
  ]);
  await addClaim(cluster, 'c', [request({ deviceClassName: 'later' })]);
  expect(await fateOf(cluster, 'p')).toContain('request gpu: device class later does not exist');
  await cluster.api.create(CLASSES, {
    metadata: { name: 'later' },
    spec: { selectors: [{ cel: { expression: 'false' } }] },
  });
  await addSlice(
    cluster,
    'a',
    gpus(1, () => ({ taints: [{ key: 'k', effect: 'NoSchedule' }] })),
  );
  expect(await fateOf(cluster, 'p')).toContain(FULL);
  await cluster.api.mergePatch(`${CLASSES}/later`, { spec: { selectors: null } });
  expect(await fateOf(cluster, 'p')).toContain(FULL);
  await cluster.api.mergePatch(`${SLICES}/a`, { spec: { devices: gpus(1) } });
  expect(await fateOf(cluster, 'p')).toBe('a');
});

test('a failing selector is reported for its own pod, and holds up no other', async () => {
  const cluster = await deviceCluster(['a'], { kubernetesVersion: '1.37' });
  await addSlice(cluster, 'a', gpus(1));
  await addTemplate(cluster, [
    request({ selectors: [{ cel: { expression: `device.attributes['${DRIVER}'].model == 'x'` } }] }),
  ]);
  for (const name of ['x', 'y']) await createPod(cluster, name, FROM_TEMPLATE);
  expect(await claimAndSchedule(cluster, 'good', [request({ adminAccess: undefined, count: 2 })])).toContain(FULL);
  for (const name of ['x', 'y'])
    expect((await cluster.find(`${PODS}/${name}`)).status.conditions).toMatchObject([
      {
        reason: 'SchedulerError',
        message: expect.stringMatching(
          `claim default/${name}-gpu-.*: selector #0 on device ${DRIVER}/a/gpu-0: CEL runtime error: no such key: model`,
        ),
      },
    ]);
  await rest(cluster);
});

test.each([1, 2])('a selector also fails for a device that an earlier request shares, with count %i', async (count) => {
  const cluster = await deviceCluster();
  await addSlice(
    cluster,
    'a',
    gpus(1, () => ({ allowMultipleAllocations: true })),
  );
  const selectors = [{ cel: { expression: `device.attributes['${DRIVER}'].fast` } }];
  const requests = [request(), { ...request({ selectors, count }), name: 'second' }];
  expect(await claimAndSchedule(cluster, 'p', requests)).toContain('no such key: fast');
});

test('a claim for more than 32 devices is an error', async () => {
  expect(
    await claimAndSchedule(await deviceCluster(), 'p', [request({ count: 30 }), request({ count: 3 }, 'more')]),
  ).toBe(
    'running "DynamicResources" filter plugin: claim default/p, request more: adding 3 devices exceeds the claim limit of 32, with 30 already accounted for',
  );
});

test('the pods of a shared claim follow it to one node without a conflict, up to 256', async () => {
  const cluster = await deviceCluster([]);
  await addClaim(cluster, 'shared');
  const allocatable = { cpu: '4', memory: '8Gi', pods: '300' };
  for (const name of ['a', 'b']) {
    await cluster.api.create(NODES, {
      metadata: { name },
      status: { allocatable, conditions: [{ type: 'Ready', status: 'True' }] },
    });
    await addSlice(cluster, name, gpus(2));
  }
  await cluster.settle();
  for (let i = 0; i < 257; i++) await createPod(cluster, `p${i}`, using('shared'));
  await rest(cluster);
  expect(await nodesOf(cluster)).toEqual(['', ...Array(256).fill('a')]);
  expect(cluster.calls.filter(({ path }) => path === `${CLAIMS}/shared/status`)).toHaveLength(256);
  const pods = await items(cluster, PODS);
  const waiting = pods.find(({ spec }) => !spec.nodeName).metadata.name;
  expect(await fateOf(cluster, waiting)).toContain('resourceclaim in use');
  await cluster.api.delete(`${PODS}/${pods.find(({ spec }) => spec.nodeName).metadata.name}`, NOW);
  expect(await fateOf(cluster, waiting)).toBe('a');
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
});

test('a node that serves the first entry of a prioritized list wins', async () => {
  const cluster = await deviceCluster(['a', 'b']);
  await addSlice(cluster, 'a', gpus(1));
  await addSlice(cluster, 'b', gpus(2));
  const firstAvailable = [2, 1].map((count) => ({ name: `with-${count}`, deviceClassName: 'gpu', count }));
  expect(await claimAndSchedule(cluster, 'first', [{ name: 'gpu', firstAvailable }])).toBe('b');
  expect(await claimAndSchedule(cluster, 'second', [{ name: 'gpu', firstAvailable }])).toBe('a');
});

test('distinct attributes hold among all devices of one request', async () => {
  const cluster = await deviceCluster();
  await addSlice(
    cluster,
    'a',
    gpus(4, (i) => ({ attributes: { numa: { int: [0, 1, 0, 2][i] } } })),
  );
  await claimAndSchedule(cluster, 'p', [request({ count: 3 })], {
    constraints: [{ distinctAttribute: `${DRIVER}/numa` }],
  });
  expect(await devicesOf(cluster, 'p')).toEqual(['a/gpu-0', 'a/gpu-1', 'a/gpu-3']);
});

test('a partition that a constraint rejects keeps none of the counters, and a shared one takes them once', async () => {
  const cluster = await deviceCluster();
  const counters = { cores: { value: '1' } };
  const devices = gpus(3, (i) => ({
    consumesCounters: [{ counterSet: 'chip', counters }],
    ...(i > 0 && {
      attributes: { numa: { int: 0 } },
      allowMultipleAllocations: true,
      capacity: { slots: { value: '2' } },
    }),
  }));
  const pool = { driver: DRIVER, nodeName: 'a', pool: { name: 'a', resourceSliceCount: 2 } };
  await cluster.api.create(SLICES, {
    metadata: { name: 'counters' },
    spec: { ...pool, sharedCounters: [{ name: 'chip', counters }] },
  });
  await cluster.api.create(SLICES, { metadata: { name: 'devices' }, spec: { ...pool, devices } });
  const [slot, constraints] = [
    [request({ capacity: { requests: { slots: '1' } } })],
    [{ matchAttribute: `${DRIVER}/numa` }],
  ];
  await addClaim(cluster, 'whole', [request()], { constraints });
  for (const name of ['first', 'second'])
    expect(await claimAndSchedule(cluster, name, slot, { constraints })).toBe('a');
  expect(await claimAndSchedule(cluster, 'third', slot)).toContain(FULL);
  expect(await allDevices(cluster)).toEqual(['a/gpu-1', 'a/gpu-1']);
  for (const name of ['third', 'first', 'second']) await cluster.api.delete(`${PODS}/${name}`, NOW);
  await createPod(cluster, 'whole', using('whole'));
  expect(await fateOf(cluster, 'whole')).toBe('a');
});

test('a claim that is allocated where its pods cannot run is allocated again', async () => {
  const cluster = await deviceCluster(['a', 'b']);
  for (const node of ['a', 'b']) await addSlice(cluster, node, gpus(1));
  cluster.intercept = ({ path }) => (path.endsWith('/binding') ? 'refused' : undefined);
  await addClaim(cluster, 'shared');
  for (const name of ['x', 'y']) await createPod(cluster, name, using('shared'));
  await cluster.settle();
  expect(await devicesOf(cluster, 'shared')).toEqual(['a/gpu-0']);
  await cluster.api.mergePatch(`${NODES}/a`, { spec: { unschedulable: true } });
  cluster.intercept = undefined;
  await rest(cluster, 60_000);
  expect(await nodesOf(cluster)).toEqual(['b', 'b']);
  expect(await allDevices(cluster)).toEqual(['b/gpu-0']);
});

test('a running pod keeps its claim when another pod cannot follow it', async () => {
  const cluster = await deviceCluster(['a', 'b']);
  for (const node of ['a', 'b']) await addSlice(cluster, node, gpus(1));
  expect(await claimAndSchedule(cluster, 'shared')).toBe('a');
  await createPod(cluster, 'other', { ...using('shared'), nodeSelector: { [HOST]: 'b' } });
  expect(await fateOf(cluster, 'other')).toContain('1 resourceclaim not available on the node');
  await rest(cluster);
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
});

test('a pod preempts for CPU where a device is free, and never for a device', async () => {
  const cluster = await deviceCluster(['a', 'b']);
  for (const node of ['a', 'b']) await addSlice(cluster, node, gpus(1));
  await addTemplate(cluster);
  await createPod(cluster, 'holder', { ...FROM_TEMPLATE, ...cpu('4') });
  expect(await fateOf(cluster, 'holder')).toBe('a');
  await createPod(cluster, 'plain', cpu('4'));
  await cluster.settle();
  await createPod(cluster, 'urgent', { ...FROM_TEMPLATE, ...cpu('1'), priorityClassName: 'system-cluster-critical' });
  await cluster.settle();
  const leaving = (await items(cluster, PODS)).filter(({ metadata }) => metadata.deletionTimestamp);
  expect(leaving.map(({ metadata }) => metadata.name)).toEqual(['plain']);
});

test('an extended resource comes from the node if it has some, and else from a claim', async () => {
  const cluster = await deviceCluster(['a', 'plugin']);
  await cluster.api.mergePatch(`${NODES}/plugin/status`, { status: { allocatable: { 'example.com/gpu': '1' } } });
  await addSlice(cluster, 'a', gpus(3));
  await addSlice(cluster, 'plugin', gpus(3));
  await createPod(cluster, 'large', { containers: [limits(1)], initContainers: [limits(3, 'init')] });
  expect(await fateOf(cluster, 'large')).toBe('a');
  await createPod(cluster, 'small', { containers: [limits(1)] });
  expect(await fateOf(cluster, 'small')).toBe('plugin');
  await createPod(cluster, 'waiting', { containers: [limits(1)] });
  expect(await fateOf(cluster, 'waiting')).toContain(`1 Insufficient example.com/gpu, 1 ${FULL}`);
  const [claim, ...others] = await items(cluster, CLAIMS);
  expect(others).toEqual([]);
  expect((await cluster.find(`${PODS}/large`)).status.extendedResourceClaimStatus).toEqual({
    resourceClaimName: claim.metadata.name,
    requestMappings: [
      ['c', 1],
      ['init', 1],
      ['init', 0],
    ].map(([containerName, i]) => ({
      containerName,
      resourceName: 'example.com/gpu',
      requestName: `container-${i}-request-0`,
    })),
  });
  await cluster.api.mergePatch(`${PODS}/large/status`, { status: { phase: 'Succeeded' } });
  expect(await fateOf(cluster, 'waiting')).toBe('a');
  expect(await cluster.names(CLAIMS)).toEqual([expect.stringMatching(/^waiting-extended-resources-/)]);
});

test.each([
  ['the allocation', /resourceclaims\/.*\/status$/],
  ['the status of the pod', /pods\/p\/status$/],
  ['the binding', /binding$/],
])('a pod has one claim for its extended resources after %s was refused', async (_, path) => {
  const cluster = await deviceCluster(['a', 'b']);
  for (const node of ['a', 'b']) await addSlice(cluster, node, gpus(1));
  cluster.intercept = (call) => (path.test(call.path) ? 'refused' : undefined);
  await createPod(cluster, 'p', { containers: [limits(1)] });
  await cluster.settle();
  await cluster.api.mergePatch(`${NODES}/a`, { spec: { unschedulable: true } });
  cluster.intercept = undefined;
  await rest(cluster, 60_000);
  const { spec, status } = await cluster.find(`${PODS}/p`);
  expect(spec.nodeName).toBe('b');
  expect(await cluster.names(CLAIMS)).toEqual([status.extendedResourceClaimStatus.resourceClaimName]);
  expect(await allDevices(cluster)).toEqual(['b/gpu-0']);
});

test('a pod gives up the claim for an extended resource that its class no longer provides', async () => {
  const cluster = await deviceCluster();
  await addSlice(cluster, 'a', gpus(1));
  cluster.intercept = ({ path }) => (path.endsWith('/binding') ? 'refused' : undefined);
  await createPod(cluster, 'p', { containers: [limits(1)] });
  await cluster.settle();
  await cluster.api.delete(`${CLASSES}/gpu`, {});
  cluster.intercept = undefined;
  await rest(cluster, 60_000);
  expect(await cluster.names(CLAIMS)).toEqual([]);
  await cluster.api.mergePatch(`${NODES}/a/status`, { status: { allocatable: { 'example.com/gpu': '1' } } });
  expect(await fateOf(cluster, 'p')).toBe('a');
  expect((await cluster.find(`${PODS}/p`)).status.extendedResourceClaimStatus).toBeUndefined();
});

test('configs are not repeated beyond what an allocation can hold', async () => {
  const cluster = await deviceCluster();
  await addSlice(cluster, 'a', gpus(9));
  const requests = Array.from({ length: 9 }, (_, i) => request({}, `r${i}`));
  const config = requests.map(() => ({
    requests: requests.map(({ name }) => name),
    opaque: { driver: DRIVER, parameters: {} },
  }));
  expect(await claimAndSchedule(cluster, 'p', requests, { config })).toBe('a');
  expect((await cluster.find(`${CLAIMS}/p`)).status.allocation.devices.config).toHaveLength(9);
});

async function awaitingAttachment(): Promise<{ cluster: Cluster; report(type: string): Promise<void> }> {
  const cluster = await deviceCluster();
  await addSlice(
    cluster,
    'a',
    gpus(1, () => ({ bindingConditions: ['Attached'], bindingFailureConditions: ['Failed'] })),
  );
  await addClaim(cluster, 'p');
  await createPod(cluster, 'p', { ...using('p'), ...cpu('3') });
  await cluster.settle();
  const report = (type: string) => {
    const conditions = [
      { type, status: 'True', reason: 'Test', message: '', lastTransitionTime: '2026-11-29T12:00:00Z' },
    ];
    const devices = [{ driver: DRIVER, pool: 'a', device: 'gpu-0', conditions }];
    return cluster.api.mergePatch(`${CLAIMS}/p/status`, { status: { devices } });
  };
  return { cluster, report };
}

test('a pod holds its device and its room until the binding conditions are met', async () => {
  const { cluster, report } = await awaitingAttachment();
  expect(await cluster.find(`${PODS}/p`)).toMatchObject({ status: { nominatedNodeName: 'a' } });
  cluster.evict();
  await createPod(cluster, 'other', cpu('3'));
  expect(await fateOf(cluster, 'other')).toContain('Insufficient cpu');
  expect(await fateOf(cluster, 'p')).toBeUndefined();
  expect(await cluster.events()).toContain(
    'BindingConditionsPending: waiting for binding conditions for device on node a',
  );
  await report('Attached');
  expect(await fateOf(cluster, 'p')).toBe('a');
  await rest(cluster);
});

test('a failed binding frees the device, and the next attempt waits a second', async () => {
  const { cluster, report } = await awaitingAttachment();
  await report('Failed');
  expect(await fateOf(cluster, 'p')).toContain('deallocation of ResourceClaim completed');
  expect((await cluster.find(`${CLAIMS}/p`)).status).toEqual({});
  expect(await cluster.events()).toContainEqual(expect.stringContaining('device binding failed: claim=p, reason=Test'));
  await cluster.pass(1_000);
  expect(await devicesOf(cluster, 'p')).toEqual(['a/gpu-0']);
});

test('a binding times out after ten minutes, also across hibernation', async () => {
  const { cluster } = await awaitingAttachment();
  const allocatedAt = async () => (await cluster.find(`${CLAIMS}/p`)).status.allocation.allocationTimestamp;
  cluster.evict();
  await cluster.pass(599_000);
  expect(await allocatedAt()).toBe('2026-11-29T12:00:00Z');
  await cluster.pass(5_000);
  expect(await allocatedAt()).toMatch(/^2026-11-29T12:10:0/);
});

test('simulated nodes run a Job whose pods queue for devices, within a quota', async () => {
  const cluster = await deviceCluster([], { simulatedNodes: 2 });
  await cluster.settle();
  for (const node of await cluster.names(NODES)) await addSlice(cluster, node, gpus(2));
  // As after the removal of a device plugin.
  await cluster.api.mergePatch(`${NODES}/simulated-0/status`, { status: { allocatable: { 'example.com/gpu': '0' } } });
  await addTemplate(cluster);
  const spec = { completions: 9, parallelism: 9, template: template({}, { restartPolicy: 'Never', ...FROM_TEMPLATE }) };
  const jobs = '/apis/batch/v1/namespaces/default/jobs';
  await cluster.api.create(jobs, { metadata: { name: 'train' }, spec });
  await rest(cluster, 60_000);
  expect((await cluster.find(`${jobs}/train`)).status.succeeded).toBe(9);
  expect(await cluster.names(CLAIMS)).toEqual([]);

  await cluster.api.create(`${NS}/resourcequotas`, {
    metadata: { name: 'gpus' },
    spec: { hard: { 'requests.example.com/gpu': '3' } },
  });
  await cluster.settle();
  const pods = template({ app: 'web' }, { containers: [limits(1)] });
  await cluster.api.create(`${APPS}/deployments`, {
    metadata: { name: 'web' },
    spec: { replicas: 4, selector: { matchLabels: { app: 'web' } }, template: pods },
  });
  await rest(cluster, 60_000);
  expect((await cluster.find(`${APPS}/deployments/web`)).status.readyReplicas).toBe(3);
  expect((await cluster.find(`${NS}/resourcequotas/gpus`)).status.used).toEqual({ 'requests.example.com/gpu': '3' });
  const running = (await items(cluster, PODS)).filter(({ status }: Tree) => status.phase === 'Running');
  expect(running.map(({ status }) => status.extendedResourceClaimStatus.resourceClaimName).sort()).toEqual(
    await cluster.names(CLAIMS),
  );
});
