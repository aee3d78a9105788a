import { expect, onTestFinished, test, vi } from 'vitest';
import { SLICE_STEPS, Slice, type Sliced, StepMeter } from '../../../src/controllers/runtime/step-meter.ts';
import { planMirroredSlices } from '../../../src/controllers/workloads/network/mirrored-slices.ts';
import { repack } from '../../../src/controllers/workloads/network/subsets.ts';
import { tolerationFinder } from '../../../src/controllers/workloads/placement.ts';
import { plan } from '../../../src/controllers/workloads/scheduler/plan.ts';
import { Snapshot } from '../../../src/controllers/workloads/scheduler/snapshot.ts';
import {
  type PendingPod,
  REQUIRED,
  summarizeNode,
  summarizePending,
  withShape,
} from '../../../src/controllers/workloads/scheduler/summaries.ts';
import type { JsonObject } from '../../../src/machinery/api/object.ts';
import { spend, WorkExceeded } from '../../../src/util/work-meter.ts';
import { finished } from '../../support/sliced.ts';
import { NODES, PODS } from './objects.ts';
import { addNode, fateOf, schedule } from './workloads/scheduler-support.ts';
import { template, workloadCluster } from './workloads/support.ts';

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const newMeter = (slice?: Slice): StepMeter => new StepMeter(() => undefined, slice);

/** Announces half of its work, and spends the other half. */
function* busy(slices: number): Sliced<void> {
  for (let i = 0; i < 100 * slices; i++) {
    yield SLICE_STEPS / 200;
    spend(SLICE_STEPS / 200);
  }
}

test('concurrent runs are charged all their steps, and share each turn of the event loop', async () => {
  const [slice, turns] = [new Slice(), [0]];
  const charge = (steps: number): void => {
    if (turns[0] === 0) setTimeout(() => turns.unshift(0));
    turns[0]! += steps;
  };
  await Promise.all(times(4, () => new StepMeter(charge, slice).run(busy(3))));
  expect(turns.reduce((a, b) => a + b) / SLICE_STEPS).toBeCloseTo(12, 1);
  expect(Math.max(...turns)).toBeLessThan(1.5 * SLICE_STEPS);
});

test('a long computation delays a short run by one slice', async () => {
  const slice = new Slice();
  const [long, short] = [newMeter(slice).run(busy(10)), newMeter(slice)];
  for (let i = 0; i < 100; i++) await short.spend(1_000);
  expect(slice.number).toBe(1);
  await long;
});

const pending = (name: string, spec: JsonObject = {}): PendingPod =>
  withShape(summarizePending({ metadata: { name }, spec }), new Map());
const node = (name: string) => summarizeNode({ metadata: { name }, status: { allocatable: { pods: '1' } } });

test('a pod that exceeds the work limit says so, and the next one is placed', async () => {
  const snapshot = new Snapshot();
  for (const name of times(5_001, String)) snapshot.nodes.set(name, node(name));
  const nodeSelectorTerms = [
    { matchExpressions: [{ key: 'a', operator: 'NotIn', values: times(100_000, () => 'b') }] },
  ];
  const pods = [
    pending('costly', { affinity: { nodeAffinity: { [REQUIRED]: { nodeSelectorTerms } } } }),
    pending('plain'),
  ];
  const meter = newMeter();
  expect(await Array.fromAsync(plan(snapshot, pods, meter))).toMatchObject([
    { type: 'bind', pod: { name: 'plain' } },
    { type: 'wait', message: expect.stringContaining('constraints takes more than 500000000 steps') },
  ]);
  expect(meter.steps).toBeLessThan(520_000_000);
});

test('a pod at the work limit is not evaluated beside every later pod, but is placed once it is cheaper', async () => {
  const { run } = StepMeter.prototype;
  let exceeded = 0;
  const lowered = vi.spyOn(StepMeter.prototype, 'run').mockImplementation(function (this: StepMeter, work, limit) {
    return run.call(this, work, limit && SLICE_STEPS / 2).catch((error) => {
      exceeded++;
      throw error;
    });
  });
  onTestFinished(() => lowered.mockRestore());
  const cluster = await workloadCluster({ nodeMonitorGracePeriodSeconds: 100_000 });
  const nodes = times(100, (i) => `n${i}`);
  for (const name of nodes) await addNode(cluster, name);
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'a', operator: 'NotIn', values: times(50_000, () => 'b') }] }];
  const affinity = { nodeAffinity: { [REQUIRED]: { nodeSelectorTerms } } };
  expect(await schedule(cluster, 'costly', { affinity })).toContain('constraints takes more than');
  for (const name of ['a', 'b']) {
    expect(nodes).toContain(await schedule(cluster, name));
    await cluster.restart();
  }
  expect(exceeded).toBe(1);
  for (const name of nodes.slice(1)) await cluster.api.delete(`${NODES}/${name}`, {});
  await cluster.pass(5 * 60_000 + 1_000);
  expect(await fateOf(cluster, 'costly')).toBe('n0');
});

test('the work limit leaves the pods of a node as they were', async () => {
  const [snapshot, host, pod] = [new Snapshot(), node('a'), pending('old')];
  snapshot.add(pod, host);
  function* replace(): Sliced<void> {
    snapshot.remove(pod, host);
    snapshot.add(pending('new'), host);
    yield* busy(3);
  }
  await expect(newMeter().run(snapshot.trial(host, replace()), SLICE_STEPS)).rejects.toThrow(WorkExceeded);
  expect([...host.pods]).toEqual([pod]);
});

test('each taint finds its first toleration without a pass over all', () => {
  let reads = 0;
  const keyed = (i: number): JsonObject => ({
    operator: 'Exists',
    get key() {
      reads++;
      return `k${i}`;
    },
  });
  const tolerations = times(300, keyed).with(200, { operator: 'Exists' });
  const find = tolerationFinder(tolerations, undefined);
  const found = times(300, (i) => tolerations.indexOf(find({ key: `k${i}`, effect: 'NoExecute' })!));
  expect(found).toEqual(times(300, (i) => Math.min(i, 200)));
  expect(reads).toBeLessThanOrEqual(3 * 300);
});

const ports = times(500, (i) => ({ name: `p${i}`, port: i + 1, protocol: 'TCP' }));
const addresses = times(500, (i) => ({ ip: `10.0.${i >> 8}.${i & 255}` }));

test('the addresses of a subset are packed once for all its ports', async () => {
  const meter = newMeter();
  const [subset] = (await meter.run(repack([{ ports, addresses }], Infinity)))!;
  expect([subset!.ports.length, subset!.addresses.length]).toEqual([500, 500]);
  expect(meter.steps).toBeLessThan(200 * (500 + 500));
});

test('Endpoints whose ports multiply their addresses get a warning in place of slices', () => {
  const subsets = [
    { ports, addresses },
    ...ports.map((port, i) => ({ ports: [port], addresses: [{ ip: `fd00::${i}` }] })),
  ];
  expect(finished(planMirroredSlices({ metadata: { name: 'a' }, subsets }, []))).toMatchObject({
    put: [],
    notices: [{ type: 'Warning', message: expect.stringContaining('more than 8 MiB') }],
  });
});

const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';

test('roles that aggregate each other come to rest', async () => {
  const cluster = await workloadCluster();
  const labels = Object.fromEntries(
    ['admin', 'edit', 'view'].map((role) => [`rbac.authorization.k8s.io/aggregate-to-${role}`, 'true']),
  );
  await cluster.api.create(ROLES, {
    metadata: { name: 'grown', labels },
    rules: [{ nonResourceURLs: ['/a'], verbs: ['get'] }],
    aggregationRule: { clusterRoleSelectors: [{}] },
  });
  let writes = 0;
  cluster.intercept = () => (++writes > 20 ? 'too many writes' : undefined);
  await cluster.idle();
  const [all, view] = await Promise.all(['grown', 'view'].map((name) => cluster.find(`${ROLES}/${name}`)));
  expect(view.rules).toHaveLength(all.rules.length);
});

test('an aggregated role has each rule once, in the order of its selectors', async () => {
  const cluster = await workloadCluster();
  const [x, y, z] = times(3, (i) => ({ verbs: ['get'], apiGroups: [''], resources: [`r${i}`] }));
  const reordered = Object.fromEntries(Object.entries(y!).reverse());
  await cluster.api.create(ROLES, { metadata: { name: 'a', labels: { part: 'a' } }, rules: [x!, reordered] });
  await cluster.api.create(ROLES, { metadata: { name: 'b', labels: { part: 'b' } }, rules: [y!, z!, z!] });
  const clusterRoleSelectors = ['b', 'a', 'b'].map((part) => ({ matchLabels: { part } }));
  await cluster.api.create(ROLES, { metadata: { name: 'whole' }, aggregationRule: { clusterRoleSelectors } });
  await cluster.idle();
  expect((await cluster.find(`${ROLES}/whole`)).rules).toEqual([y, z, x]);
});

test('a selector that is too large for a replica selects the same pods', async () => {
  const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
  const cluster = await workloadCluster();
  for (const app of ['a1', 'a199', 'other'])
    await cluster.api.create(PODS, { ...template(), metadata: { name: app, labels: { app } } });
  const matchExpressions = [{ key: 'app', operator: 'In', values: times(200, (i) => `a${i}`) }];
  await cluster.api.create(BUDGETS, {
    metadata: { name: 'a' },
    spec: { minAvailable: 1, selector: { matchExpressions } },
  });
  await cluster.settle();
  expect((await cluster.find(`${BUDGETS}/a`)).status.expectedPods).toBe(2);
});
