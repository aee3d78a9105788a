/** No device is allocated twice when writes are slow, lost or overtaken, and no search runs without a bound. */
import { beforeEach, expect, test, vi } from 'vitest';
import { StepMeter } from '../../../../src/controllers/runtime/step-meter.ts';
import { ALLOCATION_FENCE_KEY } from '../../../../src/protocol/storage/allocation-fence.ts';
import { DRA } from '../../../upstream/devices/site.ts';
import { createPod, NOW, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  addClaim,
  addSlice,
  addTemplate,
  allDevices,
  CLAIMS,
  claimAndSchedule,
  DRIVER,
  deviceCluster,
  devicesOf,
  FROM_TEMPLATE,
  FULL,
  gpus,
  PAIRS,
  request,
  rest,
  SLICES,
  triples,
  using,
} from './device-support.ts';
import { addNode, cpu, fateOf, schedule } from './scheduler-support.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
const WAIT = { timeout: 30_000 };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await deviceCluster();
});

/** Creates the pod `slow`, whose allocation waits in admission until the returned function is called. */
async function stalledAllocation(): Promise<() => Promise<void>> {
  await addSlice(cluster, 'a', gpus(1));
  const { promise, resolve } = Promise.withResolvers<void>();
  const path = `${CLAIMS}/slow/status`;
  cluster.intercept = (call) => (call.path === path ? promise : undefined);
  await addClaim(cluster, 'slow');
  await createPod(cluster, 'slow', using('slow'));
  await expect
    .poll(() => cluster.settle().then(() => cluster.calls.some((call) => call.path === path)), WAIT)
    .toBe(true);
  const { api } = cluster.connection;
  return async () => {
    using served = vi.spyOn(cluster.connection, 'api').mockImplementation(api);
    cluster.intercept = undefined;
    resolve();
    const isDone = () =>
      served.mock.calls.some(
        ([{ url }], i) => url.endsWith(path) && served.mock.settledResults[i]?.type === 'fulfilled',
      );
    await expect.poll(isDone, WAIT).toBe(true);
  };
}

const eventualFate = (name: string) => expect.poll(() => fateOf(cluster, name), WAIT);

async function allocateAsAnotherScheduler(name: string): Promise<void> {
  await addClaim(cluster, name);
  const results = [{ request: 'gpu', driver: DRIVER, pool: 'a', device: 'gpu-0' }];
  await cluster.api.mergePatch(`${CLAIMS}/${name}/status`, { status: { allocation: { devices: { results } } } });
}

test('a device stays taken while its allocation is being written', async () => {
  const resume = await stalledAllocation();
  await claimAndSchedule(cluster, 'next');
  await eventualFate('next').toContain(FULL);
  await resume();
  await eventualFate('slow').toBe('a');
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
});

test('an allocation in progress fails once another scheduler has allocated', async () => {
  const resume = await stalledAllocation();
  await allocateAsAnotherScheduler('theirs');
  await resume();
  expect(await devicesOf(cluster, 'slow')).toEqual([]);
  await eventualFate('slow').toContain(FULL);
});

test('an allocation in progress fails once kube-scheduler has taken the lease, and is made after it has left', async () => {
  const resume = await stalledAllocation();
  await cluster.api.create(LEASES, {
    metadata: { name: 'kube-scheduler' },
    spec: { holderIdentity: 'real', leaseDurationSeconds: 60 },
  });
  await resume();
  await cluster.settle();
  await cluster.pass(20_000);
  expect(await allDevices(cluster)).toEqual([]);
  await cluster.api.delete(`${LEASES}/kube-scheduler`, {});
  await cluster.pass(20_000);
  await eventualFate('slow').toBe('a');
});

test('an allocation from before a restart cannot commit once the successor has planned', async () => {
  const resume = await stalledAllocation();
  cluster.evict();
  await addClaim(cluster, 'urgent');
  await createPod(cluster, 'urgent', { ...using('urgent'), priorityClassName: 'system-cluster-critical' });
  await eventualFate('urgent').toBe('a');
  await resume();
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
  expect(await devicesOf(cluster, 'slow')).toEqual([]);
});

test('an allocation whose outcome is unknown cannot commit after its device has gone to another pod', async () => {
  await addSlice(cluster, 'a', gpus(1));
  const { api } = cluster.connection;
  const late: (() => Promise<Response>)[] = [];
  using _ = vi.spyOn(cluster.connection, 'api').mockImplementation(async (call) => {
    if (!call.url.endsWith('/lost/status') || !call.url.includes('resourceclaims')) return api(call);
    late.push(() => api(call));
    return Response.json({ reason: 'Timeout', message: 'timeout' }, { status: 504 });
  });
  expect(await claimAndSchedule(cluster, 'lost')).toBe('running PreBind plugin "DynamicResources": timeout');
  expect(await claimAndSchedule(cluster, 'next')).toBe('a');
  expect((await late[0]!()).status).toBe(409);
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
});

test('the device of a pod that is deleted during its allocation is freed', async () => {
  const resume = await stalledAllocation();
  await cluster.api.delete(`${PODS}/slow`, NOW);
  await resume();
  await claimAndSchedule(cluster, 'next');
  await eventualFate('next').toBe('a');
  expect(await allDevices(cluster)).toEqual(['a/gpu-0']);
});

async function stepsOf(work: () => Promise<unknown>): Promise<number> {
  let steps = 0;
  const { count } = StepMeter.prototype;
  StepMeter.prototype.count = function (more) {
    steps += more;
    count.call(this, more);
  };
  await work().finally(() => Object.assign(StepMeter.prototype, { count }));
  return steps;
}

test('a search that explodes is stopped, says so, is not repeated for other pods, and resumes after a change', async () => {
  await addSlice(cluster, 'a', triples(15));
  const steps = await stepsOf(() => claimAndSchedule(cluster, 'hard', PAIRS.requests, PAIRS));
  expect(await fateOf(cluster, 'hard')).toContain(
    '1 timed out trying to allocate devices (the search reached its limit of steps)',
  );
  expect(steps).toBeLessThan(100_000_000);
  expect(await stepsOf(() => schedule(cluster, 'plain'))).toBeLessThan(steps / 20);
  await cluster.api.mergePatch(`${SLICES}/a`, { spec: { devices: triples(16) } });
  await rest(cluster, 10_000);
  expect(await fateOf(cluster, 'hard')).toBe('a');
  await schedule(cluster, 'last');
  expect(cluster.notes).not.toContain('scheduler/searches');
});

test('a node on which the search explodes does not rule out one where it is easy', async () => {
  await addNode(cluster, 'b');
  await addSlice(cluster, 'a', triples(15));
  await addSlice(cluster, 'b', triples(16));
  expect(await claimAndSchedule(cluster, 'p', PAIRS.requests, PAIRS)).toBe('b');
});

test('a pod whose search explodes on one node keeps its nomination on another', async () => {
  await addNode(cluster, 'b');
  await addSlice(cluster, 'a', triples(15));
  await addSlice(cluster, 'b', triples(16));
  await createPod(cluster, 'victim', { ...cpu('4'), nodeName: 'b' });
  await addClaim(cluster, 'urgent', PAIRS.requests, PAIRS);
  await createPod(cluster, 'urgent', { ...using('urgent'), ...cpu('1'), priorityClassName: 'system-cluster-critical' });
  await cluster.settle();
  await schedule(cluster, 'unrelated');
  expect((await cluster.find(`${PODS}/urgent`)).status.nominatedNodeName).toBe('b');
  await cluster.api.delete(`${PODS}/victim`, NOW);
  expect(await fateOf(cluster, 'urgent')).toBe('b');
});

test('a hard pod does not hold up a replica whose claim is easy', async () => {
  await addSlice(cluster, 'a', triples(15));
  await addTemplate(cluster, PAIRS.requests, PAIRS);
  expect(await schedule(cluster, 'hard', FROM_TEMPLATE)).toContain('timed out');
  await cluster.api.delete(`${DRA}/namespaces/default/resourceclaimtemplates/gpu`, {});
  await addTemplate(cluster);
  expect(await schedule(cluster, 'easy', FROM_TEMPLATE)).toBe('a');
});

test('the error of a selector is cut short', async () => {
  await addSlice(cluster, 'a', gpus(8));
  const expression = `cel.bind(s, '${'x'.repeat(8_000)}', device.attributes['d'][s + s + s + s] == 1)`;
  const message = await claimAndSchedule(cluster, 'p', [
    request({ allocationMode: 'All', selectors: [{ cel: { expression } }] }),
  ]);
  expect(message).toMatch(/CEL runtime error: no such key: x{400,512}$/);
});

test('a search stops before its candidates fill the memory', async () => {
  for (let i = 0; i < 4; i++) {
    const spec = { driver: DRIVER, allNodes: true, pool: { name: `p${i}`, resourceSliceCount: 1 }, devices: gpus(128) };
    await cluster.api.create(SLICES, { metadata: { name: `p${i}` }, spec });
  }
  const firstAvailable = Array.from({ length: 8 }, (_, i) => ({
    name: `s${i}`,
    deviceClassName: 'gpu',
    ...(i < 7 && { allocationMode: 'All' }),
  }));
  const requests = Array.from({ length: 32 }, (_, i) => ({ name: `r${i}`, firstAvailable }));
  expect(await claimAndSchedule(cluster, 'p', requests)).toContain('timed out');
});

test.each([
  ['more devices than there are', [request({ count: 31 })]],
  [
    'a device that no choice provides',
    [request({ count: 15 }), request({ selectors: [{ cel: { expression: 'false' } }] }, 'none')],
  ],
])('a request for %s fails at once', async (_, requests) => {
  await addSlice(cluster, 'a', gpus(30));
  expect(await stepsOf(() => claimAndSchedule(cluster, 'p', requests))).toBeLessThan(3_000_000);
  expect(await fateOf(cluster, 'p')).toContain(FULL);
});

test('a pod without devices reads no claim, slice, class or fence', async () => {
  await addSlice(cluster, 'a', gpus(1));
  await claimAndSchedule(cluster, 'holder');
  cluster.evict();
  using lists = vi.spyOn(cluster.keyspace, 'list');
  using gets = vi.spyOn(cluster.keyspace, 'get');
  expect(await schedule(cluster, 'plain')).toBe('a');
  const read = [...lists.mock.calls.map(([{ prefix }]) => prefix), ...gets.mock.calls.flatMap(([keys]) => keys)];
  expect(read).toContain('/registry/pods/');
  expect(
    read.filter((key) => /resourceclaims|resourceslices|device/.test(key) || key === ALLOCATION_FENCE_KEY),
  ).toEqual([]);
});

test('a queue of waiting pods costs a run little more than their number', async () => {
  for (let i = 0; i < 40; i++) await addNode(cluster, `n${i}`);
  await addTemplate(cluster);
  const runWith = async (from: number, to: number) => {
    for (let i = from; i < to; i++) await createPod(cluster, `p${i}`, FROM_TEMPLATE);
    await rest(cluster);
    await schedule(cluster, `warm${to}`);
    return stepsOf(() => schedule(cluster, `plain${to}`));
  };
  const [few, many] = [await runWith(0, 10), await runWith(10, 110)];
  expect((many - few) / 100).toBeLessThan(4_000);
});
