import { expect, test } from 'vitest';
import { StepMeter } from '../../../../src/controllers/runtime/step-meter.ts';
import { plan } from '../../../../src/controllers/workloads/scheduler/plan.ts';
import { Snapshot } from '../../../../src/controllers/workloads/scheduler/snapshot.ts';
import {
  PREFERRED,
  REQUIRED,
  summarizeNode,
  summarizePending,
  summarizePod,
  withShape,
} from '../../../../src/controllers/workloads/scheduler/summaries.ts';
import { addVolume } from '../../../../src/controllers/workloads/scheduler/volume-binding.ts';
import type { JsonObject, KubeObject } from '../../../../src/machinery/api/object.ts';
import { container, cpu, HOST, ZONE } from './scheduler-support.ts';

const node = (name: string, zone: string, taints: JsonObject[] = []): KubeObject => ({
  metadata: { name, labels: { [HOST]: name, [ZONE]: zone } },
  spec: { taints },
  status: { allocatable: { cpu: '4', memory: '8Gi', pods: '3' } },
});

const pod = (name: string, spec: object = {}, namespace = 'default'): KubeObject => ({
  metadata: { name, namespace, labels: { app: name.replace(/\d+$/, '') } },
  spec: { containers: [container({})], ...spec },
});

const ONE = [node('a', '1')];
const THREE = [...ONE, node('b', '1'), node('c', '2')];

/** What becomes of each pending pod: its node, `NODE without VICTIMS`, or the reasons. */
async function outcomes(nodes: KubeObject[], ...pods: KubeObject[]): Promise<string[]> {
  const snapshot = new Snapshot();
  const shapes = new Map();
  snapshot.namespaceLabels.set('other', { team: 'x' });
  for (const one of nodes) snapshot.nodes.set(one.metadata.name!, summarizeNode(one));
  const pending = pods.flatMap((one) => {
    const host = snapshot.nodes.get((one.spec as JsonObject).nodeName as string);
    if (host !== undefined) snapshot.add(withShape(summarizePod(one), shapes), host);
    return host ? [] : [withShape(summarizePending(one), shapes)];
  });
  const decisions = await Array.fromAsync(plan(snapshot, pending, new StepMeter(() => undefined)));
  expect(decisions).toHaveLength(pending.length);
  return pending.map(({ name }) => {
    const decision = decisions.find((one) => one.pod.name === name)!;
    if (decision.type === 'preempt') return `${decision.node} without ${decision.victims.map((one) => one.name)}`;
    if (decision.type === 'wait') return decision.message.replace(/^.*?: |\. no new claims.*/g, '');
    return decision.type === 'bind' ? decision.node : decision.type;
  });
}

const on = (nodeName: string, name: string, spec: object = {}) => pod(name, { nodeName, ...spec });
const term = (app: string, topologyKey = HOST, more = {}) => ({
  labelSelector: { matchLabels: { app } },
  topologyKey,
  ...more,
});
const near = (...terms: object[]) => ({ affinity: { podAffinity: { [REQUIRED]: terms } } });
const apart = (...terms: object[]) => ({ affinity: { podAntiAffinity: { [REQUIRED]: terms } } });
const spread = (more: object = {}, key = ZONE) => ({
  topologySpreadConstraints: [{ ...term('web', key), maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule', ...more }],
});
const port = (more: object = {}) => ({ containers: [container({}, { ports: [{ hostPort: 80, ...more }] })] });
const sidecar = container({ cpu: '2' }, { restartPolicy: 'Always' });
const SHORT = '1 Insufficient cpu';

test.each<[string, object, string]>([
  ['all of the CPU', cpu('4'), 'a'],
  ['a millicore more', cpu('4001m'), SHORT],
  ['an init container, which runs alone', { ...cpu('3'), initContainers: [container({ cpu: '4' })] }, 'a'],
  ['a sidecar, which does not', { ...cpu('3'), initContainers: [sidecar] }, SHORT],
  ['overhead', { ...cpu('4'), overhead: { cpu: '1' } }, SHORT],
  ['pod-level requests', { resources: { requests: { cpu: '5' } } }, SHORT],
  ['an extended resource', { containers: [container({ 'x.io/gpu': '1' })] }, '1 Insufficient x.io/gpu'],
  ['a selector', { nodeSelector: { disk: 'ssd' } }, "1 node(s) didn't match Pod's node affinity/selector"],
  ['a node feature', { hostNetwork: true, hostUsers: false }, "1 node(s) didn't match Pod's required features"],
  [
    'a missing topology',
    spread({}, 'rack'),
    "1 node(s) didn't match pod topology spread constraints (missing required label)",
  ],
  ['affinity to nobody', near(term('db')), "1 node(s) didn't match pod affinity rules"],
  ['affinity to itself', near(term('web')), 'a'],
])('a pod with %s', async (_, spec, expected) => {
  expect(await outcomes(ONE, pod('web', spec))).toEqual([expected]);
});

test('a batch counts its own placements, in the order of priority', async () => {
  const pods = [pod('p1'), pod('p2'), pod('p3'), pod('p4', { priority: 1 })];
  expect(await outcomes(ONE, ...pods)).toEqual(['a', 'a', '1 Too many pods', 'a']);
});

test('host ports collide by address and protocol', async () => {
  const pods = [{ hostIP: '10.0.0.1' }, { hostIP: '10.0.0.2' }, {}, { protocol: 'UDP' }];
  expect(await outcomes(ONE, ...pods.map((one, i) => pod(`p${i}`, port(one))))).toEqual([
    'a',
    'a',
    "1 node(s) didn't have free ports for the requested pod ports",
    'a',
  ]);
});

test('a disk is shared only by readers', async () => {
  const disk = (readOnly: boolean) => ({ volumes: [{ iscsi: { iqn: 'q', readOnly } }] });
  expect(await outcomes(ONE, on('a', 'old', disk(true)), pod('r', disk(true)), pod('w', disk(false)))).toEqual([
    'a',
    '1 node(s) had no available disk',
  ]);
});

test("a daemon pod's other nodes are left out by name", async () => {
  const matchFields = [{ key: 'metadata.name', operator: 'In', values: ['c'] }];
  const affinity = { nodeAffinity: { [REQUIRED]: { nodeSelectorTerms: [{ matchFields }] } } };
  expect(await outcomes(THREE, pod('p', { affinity, ...cpu('5') }))).toEqual([
    "1 Insufficient cpu, 2 node(s) didn't satisfy plugin(s) [NodeAffinity]",
  ]);
});

test('a pod follows one that comes later in the same batch', async () => {
  const db = pod('db', { nodeSelector: { [HOST]: 'c' } });
  expect(await outcomes(THREE, pod('web', near(term('db'))), db)).toEqual(['c', 'c']);
});

test('anti-affinity holds in both directions, within the selected namespaces', async () => {
  const webs = [1, 2, 3].map((i) => pod(`web${i}`, apart(term('web', ZONE))));
  expect(await outcomes(THREE, ...webs)).toEqual(['a', 'c', "3 node(s) didn't match pod anti-affinity rules"]);
  const guard = (more = {}) => on('a', 'guard', apart(term('web', HOST, more)));
  const refused = ["1 node(s) didn't satisfy existing pods anti-affinity rules"];
  const foreign = pod('web', {}, 'other');
  expect(await outcomes(ONE, guard(), pod('web'))).toEqual(refused);
  expect(await outcomes(ONE, guard(), foreign)).toEqual(['a']);
  expect(await outcomes(ONE, guard({ namespaceSelector: { matchLabels: { team: 'x' } } }), foreign)).toEqual(refused);
  expect(await outcomes(ONE, guard({ namespaceSelector: { matchLabels: { team: 'y' } } }), foreign)).toEqual(['a']);
});

test('spreading honors the skew, minDomains and the inclusion policies', async () => {
  expect((await outcomes(THREE, ...[1, 2, 3, 4].map((i) => pod(`web${i}`, spread())))).sort()).toEqual([
    'a',
    'b',
    'c',
    'c',
  ]);
  const skewed = [expect.stringContaining("1 node(s) didn't match pod topology spread constraints")];
  const second = (nodes: KubeObject[], spec: object) => outcomes(nodes, on('a', 'web1'), pod('web2', spec));
  const pinned = { nodeSelector: { [HOST]: 'a' } };
  expect(await second(ONE, spread({ minDomains: 2 }))).toEqual(skewed);
  expect(await second(THREE, { ...pinned, ...spread() })).toEqual(['a']);
  expect(await second(THREE, { ...pinned, ...spread({ nodeAffinityPolicy: 'Ignore' }) })).toEqual(skewed);
  const tainted = [...ONE, node('c', '2', [{ key: 'k', effect: 'NoSchedule' }])];
  expect(await second(tainted, spread())).toEqual(skewed);
  expect(await second(tainted, spread({ nodeTaintsPolicy: 'Honor' }))).toEqual(['a']);
});

test('scores prefer free, wanted and untainted nodes', async () => {
  const preference = { matchExpressions: [{ key: ZONE, operator: 'In', values: ['2'] }] };
  const prefers = (kind: string, what: object) => ({ affinity: { [kind]: { [PREFERRED]: [{ weight: 1, ...what }] } } });
  const db = { podAffinityTerm: term('db', ZONE) };
  expect(
    await outcomes(THREE, on('a', 'x', cpu('2')), on('b', 'x', cpu('1')), on('c', 'x', cpu('3')), pod('p')),
  ).toEqual(['b']);
  expect(await outcomes(THREE, on('c', 'x'), pod('p', prefers('nodeAffinity', { preference })))).toEqual(['c']);
  expect(await outcomes(THREE, on('c', 'db'), pod('p', prefers('podAffinity', db)))).toEqual(['c']);
  expect(await outcomes(THREE, on('a', 'db'), pod('p', prefers('podAntiAffinity', db)))).toEqual(['c']);
  expect(await outcomes(THREE, on('a', 'web1'), pod('web2', spread({ whenUnsatisfiable: 'ScheduleAnyway' })))).toEqual([
    'c',
  ]);
  expect(
    await outcomes([node('t', '1', [{ key: 'k', effect: 'PreferNoSchedule' }]), ...ONE], on('a', 'x'), pod('p')),
  ).toEqual(['a']);
});

test('preemption takes the fewest and least important victims', async () => {
  const using = (amount: string, priority: number) => ({ ...cpu(amount), priority });
  const full = [
    on('a', 'mid', using('4', 5)),
    on('b', 'low1', using('2', 1)),
    on('b', 'low2', using('2', 2)),
    on('c', 'top', using('4', 9)),
  ];
  expect(await outcomes(THREE, ...full, pod('p', using('2', 9)))).toEqual(['b without low1']);
  expect(await outcomes(THREE, ...full, pod('p', using('4', 9)), pod('q', using('4', 9)))).toEqual([
    'b without low2,low1',
    'a without mid',
  ]);
  expect(await outcomes(THREE, ...full, pod('p', { ...using('2', 9), preemptionPolicy: 'Never' }))).toEqual([
    '3 Insufficient cpu',
  ]);
  expect(await outcomes(ONE, on('a', 'db'), pod('p', { priority: 1, ...apart(term('db')) }))).toEqual(['a without db']);
});

test('planning pods again that have reserved their volumes takes steps in proportion to their number', async () => {
  const stepsFor = async (count: number): Promise<number> => {
    const snapshot = new Snapshot();
    const { storage } = snapshot;
    snapshot.nodes.set('a', summarizeNode({ ...node('a', '1'), status: { allocatable: { pods: '1000' } } }));
    storage.classes.set('local', { metadata: { name: 'local' }, volumeBindingMode: 'WaitForFirstConsumer' });
    const pods = Array.from({ length: count }, (_, index) => {
      const [name, spec] = [`p${index}`, { storageClassName: 'local' }];
      storage.claims.set(`default/${name}`, { metadata: { name, namespace: 'default', uid: name }, spec });
      addVolume(storage, { metadata: { name }, spec, status: { phase: 'Available' } });
      return summarizePending(pod(name, { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: name } }] }));
    });
    const run = async (meter: StepMeter) => {
      const pending = pods.map((one) => withShape(one, new Map()));
      return await Array.fromAsync(plan(snapshot, pending, meter));
    };
    await run(new StepMeter(() => undefined));
    const meter = new StepMeter(() => undefined);
    expect(await run(meter)).toMatchObject(pods.map(() => ({ type: 'prepare', reservations: [] })));
    return meter.steps;
  };
  expect((await stepsFor(100)) / (await stepsFor(10))).toBeLessThan(11);
});
