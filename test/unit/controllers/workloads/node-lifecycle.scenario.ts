import { beforeEach, expect, test } from 'vitest';
import { type Health, planTaints } from '../../../../src/controllers/workloads/nodes/health.ts';
import { parseFlags } from '../../../../src/local/flags/parse.ts';
import { workloadFlags } from '../../../../src/local/flags/workloads.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { kubelets, kubeletTime, UNREACHABLE } from './node-support.ts';
import { items, setReady, workloadCluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});
const { report, join, renew, live, edit, taints, conditions, deleted } = kubelets(() => cluster);

test('taints follow conditions and cordoning, and beta labels the stable ones', async () => {
  await join('a', 'b');
  expect(await taints('a')).toEqual([]);
  await edit('a', { metadata: { labels: { 'kubernetes.io/os': 'linux' } }, spec: { unschedulable: true } });
  await report('a', 'False', { type: 'DiskPressure', status: 'True' });
  expect(await taints('a')).toEqual([
    'disk-pressure:NoSchedule',
    'not-ready:NoExecute',
    'not-ready:NoSchedule',
    'unschedulable:NoSchedule',
  ]);
  await edit('a', { spec: { unschedulable: false } });
  await report('a');
  expect(await taints('a')).toEqual([]);
  expect((await cluster.find(`${NODES}/a`)).metadata.labels['beta.kubernetes.io/os']).toBe('linux');
  await cluster.api.delete(`${NODES}/a`, {});
  await cluster.settle();
  expect((await cluster.events()).filter((event) => event.includes('Node a')).sort()).toEqual([
    'RegisteredNode: Node a event: Registered Node a in Controller',
    'RemovingNode: Node a event: Removing Node a from Controller',
  ]);
});

test('heartbeats make no work', async () => {
  await join('a');
  const before = await cluster.work();
  await renew('a');
  const conditions = [{ type: 'Ready', status: 'True', lastHeartbeatTime: kubeletTime() }];
  await cluster.api.mergePatch(`${NODES}/a/status`, { status: { conditions } });
  expect([before.length, await cluster.work()]).toEqual([1, before]);
});

test('a silent node becomes Unknown after 50 s, and loses its pods 300 s later', async () => {
  await join('dead', 'alive');
  await createPod(cluster, 'web', { nodeName: 'dead' });
  await setReady(cluster, 'web');
  await live(49, 'alive');
  expect(await taints('dead')).toEqual([]);
  await live(1, 'alive');
  expect([await taints('dead'), await taints('alive')]).toEqual([UNREACHABLE, []]);
  expect(await conditions(`${NODES}/dead`)).toMatchObject([
    { type: 'Ready', status: 'Unknown', reason: 'NodeStatusUnknown', message: 'Kubelet stopped posting node status.' },
    ...Array(3).fill({ status: 'Unknown', reason: 'NodeStatusNeverUpdated' }),
  ]);
  await live(299, 'alive');
  expect(await deleted()).toEqual([]);
  await live(1, 'alive');
  expect(await deleted()).toEqual(['web']);
  expect(await conditions(`${PODS}/web`)).toMatchObject([
    { type: 'Ready', status: 'False' },
    { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager' },
  ]);
  expect(await cluster.events()).toEqual(
    expect.arrayContaining([
      'NodeNotReady: Node dead status is now: NodeNotReady',
      'NodeNotReady: Node is not ready',
      'TaintManagerEviction: Marking for deletion Pod default/web',
    ]),
  );
});

test('nothing is evicted while all real nodes are silent, and no alarm is left', async () => {
  cluster = await workloadCluster({ simulatedNodes: 1, nodeMonitorGracePeriodSeconds: 20 });
  await join('a', 'b');
  await createPod(cluster, 'web', { nodeName: 'a' });
  await live(20, 'b');
  expect(await taints('a')).toEqual(UNREACHABLE);
  await cluster.idle(60_000);
  expect([await taints('a'), await deleted()]).toEqual([['unreachable:NoSchedule'], []]);
  expect(await cluster.events()).toContain('TaintManagerEviction: Cancelling deletion of Pod default/web');
  await report('b');
  expect([await taints('a'), await taints('b')]).toEqual([UNREACHABLE, []]);
});

test('after the server was down, nodes get a new grace period', async () => {
  await join('dead', 'alive');
  cluster.alarm = undefined;
  await cluster.pass(3_600_000);
  await cluster.restart();
  await live(49, 'alive');
  expect(await taints('dead')).toEqual([]);
  await live(1, 'alive');
  expect([await taints('dead'), await taints('alive')]).toEqual([UNREACHABLE, []]);
  await cluster.idle(70_000);
});

test.each([
  { down: 2, up: 1, tainted: 1, wait: 10_000 },
  { down: 3, up: 3, tainted: 1, wait: 10_000 },
  { down: 3, up: 2, tainted: 0, wait: Infinity },
  { down: 40, up: 11, tainted: 1, wait: 100_000 },
  { down: 3, up: 0, tainted: 1, wait: 10_000 },
])('in a zone with $down nodes down and $up up, $tainted is tainted at once', ({ down, up, tainted, wait }) => {
  const nodes = (count: number, readiness: string, zone = 'z'): Health[] =>
    Array(count).fill({ name: 'n', zone, simulated: false, counts: true, readiness, taints: [] });
  const now = Date.UTC(2026, 0);
  const { changes, due } = planTaints(
    [...nodes(down, 'Unknown'), ...nodes(up, 'True'), ...nodes(1, 'True', 'y')],
    undefined,
    now,
  );
  expect([changes.length, due - now]).toEqual([tainted, wait]);
});

test('tolerationSeconds count from the taint or the arrival of the pod', async () => {
  await join('a');
  const add = (name: string, toleration?: JsonObject) =>
    createPod(cluster, name, {
      nodeName: 'a',
      tolerations: toleration && [{ key: 'k', operator: 'Exists', ...toleration }],
    });
  await add('never');
  await add('always', {});
  await add('brief', { effect: 'NoExecute', tolerationSeconds: 10 });
  await live(30, 'a');
  await edit('a', { spec: { taints: [{ key: 'k', effect: 'NoExecute' }] } });
  await live(9, 'a');
  expect(await deleted()).toEqual(['never']);
  await add('late', { effect: 'NoExecute', tolerationSeconds: 10 });
  await cluster.settle();
  await live(9, 'a');
  expect(await deleted()).toEqual(['brief', 'never']);
  await add('next');
  await live(1, 'a');
  await cluster.settle();
  expect(await deleted()).toEqual(['brief', 'late', 'never', 'next']);
});

const ranges = async () => (await items(cluster, NODES)).map(({ spec }) => spec.podCIDRs?.join());

test('pod CIDRs follow the families of Services, unless switched off', async () => {
  cluster = await workloadCluster({ serviceClusterIPRange: '10.0.0.0/24,fd00::/112', allocateNodeCIDRs: false });
  await join('a', 'b');
  expect(await ranges()).toEqual([undefined, undefined]);
  await cluster.restart({ allocateNodeCIDRs: true });
  expect(await ranges()).toEqual(['10.244.0.0/24,fd00:10:244::/64', '10.244.1.0/24,fd00:10:244:1::/64']);
});

test('pod CIDRs avoid Services and given ranges, and a freed one goes to a waiting node', async () => {
  cluster = await workloadCluster({ clusterCIDR: '10.0.0.0/22' });
  await cluster.api.create(NODES, { metadata: { name: 'a' }, spec: { podCIDR: '10.0.2.128/25' } });
  await join('b', 'c', 'd');
  expect(await ranges()).toEqual(['10.0.2.128/25', '10.0.1.0/24', '10.0.3.0/24', undefined]);
  expect(await cluster.events()).toContain('CIDRNotAvailable: Node d status is now: CIDRNotAvailable');
  await cluster.api.delete(`${NODES}/b`, {});
  await cluster.idle(120_000);
  expect(await ranges()).toEqual(['10.0.2.128/25', '10.0.3.0/24', '10.0.1.0/24']);
});

test('the flags of pod CIDRs are checked together', () => {
  const settings = (args: string) => {
    const parsed = parseFlags(args.split(' '));
    return Object.assign({}, ...workloadFlags.map((group) => group.settings?.(parsed)));
  };
  expect(settings('--cluster-cidr=fd00::1/100 --node-cidr-mask-size=110')).toMatchObject({
    clusterCIDR: 'fd00::/100',
    nodeCIDRMaskSizeIPv6: 110,
  });
  expect(() => settings('--cluster-cidr=10.1.0.0')).toThrow('is not a valid CIDR');
  expect(() => settings('--cluster-cidr=10.1.0.0/25')).toThrow('mask size 24 must be at least that of 10.1.0.0/25');
  expect(() => settings('--cluster-cidr=10.1.0.0/16,fd00::/56 --node-cidr-mask-size=24')).toThrow('two IP families');
});
