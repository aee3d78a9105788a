/** The scheduler's metered steps, and the size of its state, as the cluster grows. */
import { expect, test, vi } from 'vitest';
import { observe, release } from '../../../../src/controllers/workloads/scheduler/observe.ts';
import { plan } from '../../../../src/controllers/workloads/scheduler/plan.ts';
import { PREFERRED } from '../../../../src/controllers/workloads/scheduler/summaries.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { finished } from '../../../support/sliced.ts';
import { put, Rig, remove } from './scheduler-rig.ts';
import { container, HOST, ZONE } from './scheduler-support.ts';

const REPLICAS = 5;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

const node = (i: number): KubeObject => ({
  metadata: { name: `n${i}`, labels: { [HOST]: `n${i}`, [ZONE]: `z${i % 3}` } },
  status: { allocatable: { cpu: '64', memory: '64Gi', pods: '110' } },
});

function replica(app: string, i: number, spec: object = {}): KubeObject {
  const name = `${app}-${i}`;
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: app, uid: app, controller: true }];
  const podAffinityTerm = { labelSelector: { matchLabels: { app } }, topologyKey: HOST };
  const affinity = { podAntiAffinity: { [PREFERRED]: [{ weight: 1, podAffinityTerm }] } };
  return {
    metadata: { name, namespace: 'default', uid: name, labels: { app }, ownerReferences },
    spec: { containers: [container({ cpu: '100m' })], affinity, ...spec },
  };
}

async function run(rig: Rig): Promise<{ observing: number; planning: number; types: string[] }> {
  const client = rig.client();
  const { snapshot, pending } = await observe(client, new Map());
  const observing = client.meter.steps;
  const decisions = await Array.fromAsync(plan(snapshot, pending, client.meter));
  await release(client, snapshot);
  return { observing, planning: client.meter.steps - observing, types: decisions.map(({ type }) => type) };
}

/** A cluster on which the scheduler has run once. */
async function clusterOf(nodes: number, pods: number): Promise<Rig> {
  const rig = new Rig();
  const owner = (name: string) =>
    put('replicasets', {
      metadata: { name, namespace: 'default' },
      spec: { selector: { matchLabels: { app: name } } },
    });
  await rig.write([
    ...times(nodes, (i) => put('nodes', node(i))),
    ...times(pods, (i) => put('pods', replica(`app${Math.floor(i / REPLICAS)}`, i, { nodeName: `n${i % nodes}` }))),
    ...['app0', 'app1'].map(owner),
    put('pods', replica('app0', -1)),
  ]);
  await run(rig);
  await rig.write([remove('pods', replica('app0', -1))]);
  return rig;
}

test('a run costs the same among ten times as many pods and owners', async () => {
  const specs = [
    {},
    { containers: [container({}, { ports: [{ hostPort: 80 }] })] },
    { volumes: [{ name: 'v', iscsi: { iqn: 'q' } }] },
    { containers: [container({ cpu: '65' })] },
    { containers: [container({ cpu: '64' })] },
  ];
  const costAmong = async (pods: number) => {
    const rig = await clusterOf(20, pods);
    await rig.write([
      remove('pods', replica('app1', REPLICAS)),
      ...specs.map((spec, i) => put('pods', replica('app1', -1 - i, spec))),
    ]);
    return run(rig);
  };
  const [few, many] = [await costAmong(100), await costAmong(1_000)];
  expect(few.types).toEqual(['bind', 'bind', 'bind', 'wait', 'wait']);
  expect([many.types, many.planning]).toEqual([few.types, few.planning]);
  // Revisions have more digits.
  expect(many.observing - few.observing).toBeLessThan(50);
});

test('a replica in a later run is not decoded again, and adds few steps for each node', async () => {
  const costOn = async (nodes: number) => {
    const rig = await clusterOf(nodes, 10);
    await rig.write([put('pods', replica('app0', -2))]);
    const { snapshot, pending } = await observe(rig.client(), new Map());
    await rig.write([remove('pods', replica('app0', -2)), put('pods', replica('app0', -3))]);
    const next = await observe(rig.client(), new Map());
    expect(next.snapshot).toBe(snapshot);
    expect(next.pending[0]!.shape).toBe(pending[0]!.shape);
    return run(rig);
  };
  const [few, many] = [await costOn(20), await costOn(220)];
  expect(many.observing).toBe(few.observing);
  expect((many.planning - few.planning) / 200).toBeLessThan(100);
});

test('the pods of a large owner are counted by node as they come and go', async () => {
  const rig = await clusterOf(2, 0);
  const large = times(150, (i) => replica('large', i, { nodeName: i < 100 ? 'n0' : 'n1' }));
  const countsAfter = async (operations: Operation[], key: string) => {
    await rig.write(operations);
    const { placed } = (await observe(rig.client(), new Map())).snapshot;
    const counts = finished(placed.count(key, [['app', ['large']]], () => true));
    return Object.fromEntries(Array.from(counts, ([{ name }, count]) => [name, count]));
  };
  const created = [...large, replica('app0', -1)].map((pod) => put('pods', pod));
  expect(await countsAfter(created, 'a')).toEqual({ n0: 100, n1: 50 });
  const removed = large.slice(10).map((pod) => remove('pods', pod));
  expect(await countsAfter(removed, 'b')).toEqual({ n0: 10 });
});

test('the state gives back its bytes as pods and nodes go', async () => {
  const bytesAfter = async (rig: Rig): Promise<number> => {
    using keep = vi.spyOn(rig.views, 'keepState');
    await rig.write([put('nodes', node(99)), put('pods', replica('app0', -1))]);
    await run(rig);
    return keep.mock.lastCall![2].bytes;
  };
  const shrunk = await clusterOf(20, 200);
  const full = await bytesAfter(shrunk);
  await shrunk.write([
    ...times(200, (i) => remove('pods', replica(`app${Math.floor(i / REPLICAS)}`, i))),
    ...times(18, (i) => remove('nodes', node(i + 2))),
  ]);
  const empty = await bytesAfter(await clusterOf(2, 0));
  expect(full).toBeGreaterThan(empty + 200 * 100);
  expect(await bytesAfter(shrunk)).toBe(empty);
});
