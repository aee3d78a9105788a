import { beforeEach, expect, test } from 'vitest';
import type { JsonObject, KubeObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { addNode, container, cpu, fateOf, HOST, schedule, ZONE } from './scheduler-support.ts';
import { APPS, items, revisionOf, setReady, template, workloadCluster } from './support.ts';

const STORAGE = '/apis/storage.k8s.io/v1';
const VOLUMES = '/api/v1/persistentvolumes';
const CLAIMS = `${NS}/persistentvolumeclaims`;
const SELECTED = 'volume.kubernetes.io/selected-node';
const HIGH = { priorityClassName: 'system-cluster-critical' };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

const pod = (name: string) => cluster.find(`${PODS}/${name}`);
const schedulerWork = async () => (await cluster.work()).filter((item) => item.includes(' scheduler@'));
const onNode = (name: string) => ({ nodeSelector: { [HOST]: name } });
const mounting = (claimName: string) => ({ volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] });
const SIZE = { storage: '1Gi' };

const createClaim = (name: string, spec: JsonObject): Promise<KubeObject> =>
  cluster.api.create(CLAIMS, {
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: SIZE }, ...spec },
  });

const createVolume = (name: string, spec: JsonObject = {}, labels = {}) =>
  cluster.api.create(VOLUMES, {
    kind: 'PersistentVolume',
    metadata: { name, labels },
    spec: { accessModes: ['ReadWriteOnce'], capacity: SIZE, csi: { driver: 'd.io', volumeHandle: name }, ...spec },
  });

async function createBoundClaim(name: string, spec: JsonObject = {}, labels = {}) {
  const { accessModes = ['ReadWriteOnce'] } = spec;
  await createVolume(name, spec, labels);
  await createClaim(name, { volumeName: name, accessModes });
  await cluster.settle();
}

const createClass = (name: string, provisioner: string) =>
  cluster.api.create(`${STORAGE}/storageclasses`, {
    kind: 'StorageClass',
    metadata: { name },
    provisioner,
    volumeBindingMode: 'WaitForFirstConsumer',
  });

const localTo = (node: string) => ({
  nodeAffinity: {
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: HOST, operator: 'In', values: [node] }] }] },
  },
});

test('a pod waits for a node, and then for room, without polling or rewriting', async () => {
  expect(await schedule(cluster, 'first', cpu('3'))).toBe('no nodes available to schedule pods');
  await addNode(cluster, 'a');
  expect(await fateOf(cluster, 'first')).toBe('a');
  await schedule(cluster, 'second', cpu('3'));
  const message =
    '0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.';
  expect((await pod('second')).status.conditions).toMatchObject([
    { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', observedGeneration: 1, message },
  ]);
  await cluster.api.mergePatch(`${NODES}/a`, { metadata: { labels: { unrelated: 'x' } } });
  const revision = await revisionOf(cluster);
  await cluster.settle();
  expect(await revisionOf(cluster)).toBe(revision);

  await setReady(cluster, 'first');
  await cluster.api.mergePatch(`${NODES}/a/status`, {
    status: { conditions: [{ type: 'Ready', status: 'True', reason: 'Beat' }] },
  });
  expect(await schedulerWork()).toEqual([]);
  await cluster.api.mergePatch(`${PODS}/first/status`, { status: { phase: 'Succeeded' } });
  expect(await schedulerWork()).toHaveLength(1);
  expect(await fateOf(cluster, 'second')).toBe('a');
  const events = (await items(cluster, `${NS}/events`)).filter((one) => one.involvedObject.name === 'second');
  expect(events.sort((a, b) => a.reason.localeCompare(b.reason))).toMatchObject([
    { type: 'Warning', reason: 'FailedScheduling', action: 'Scheduling', message, count: 1 },
    { type: 'Normal', reason: 'Scheduled', action: 'Binding', message: 'Successfully assigned default/second to a' },
  ]);
});

test('gated pods and those of other schedulers stay pending', async () => {
  await addNode(cluster, 'a');
  expect(await schedule(cluster, 'other', { schedulerName: 'other' })).toBeUndefined();
  expect(await schedule(cluster, 'gated', { schedulingGates: [{ name: 'g' }] })).toMatch(/scheduling gates/);
  await cluster.api.mergePatch(`${PODS}/gated`, { spec: { schedulingGates: null } });
  expect(await fateOf(cluster, 'gated')).toBe('a');
});

test('a toleration, an uncordoned node and a finished resize each wake a pod', async () => {
  await addNode(cluster, 'a', { taints: [{ key: 'k', effect: 'NoSchedule' }], unschedulable: true });
  const running = (amount: string) => ({ status: { containerStatuses: [container({ cpu: amount })] } });
  await createPod(cluster, 'big', { nodeName: 'a', ...cpu('1') });
  await cluster.api.mergePatch(`${PODS}/big/status`, running('4'));
  expect(await schedule(cluster, 'p', cpu('1'))).toBe('1 node(s) were unschedulable');
  await cluster.api.mergePatch(`${NODES}/a`, { spec: { unschedulable: false } });
  expect(await fateOf(cluster, 'p')).toContain('1 node(s) had untolerated taint(s)');
  const tolerations = [...(await pod('p')).spec.tolerations, { key: 'k', operator: 'Exists' }];
  await cluster.api.mergePatch(`${PODS}/p`, { spec: { tolerations } });
  expect(await fateOf(cluster, 'p')).toContain('1 Insufficient cpu');
  await cluster.api.mergePatch(`${PODS}/big/status`, running('1'));
  expect(await fateOf(cluster, 'p')).toBe('a');
});

test('replicas spread over zones by default, in more than one batch', async () => {
  for (const name of ['a', 'b', 'c']) await addNode(cluster, name, { labels: { [ZONE]: name === 'a' ? '1' : '2' } });
  const spec = { replicas: 70, selector: { matchLabels: { app: 'web' } }, template: template() };
  await cluster.api.create(`${APPS}/replicasets`, { kind: 'ReplicaSet', metadata: { name: 'web' }, spec });
  await cluster.settle();
  const { a = [], b = [], c = [] } = Object.groupBy(await items(cluster, PODS), (one) => one.spec.nodeName as string);
  expect(a.length + b.length + c.length).toBe(70);
  expect(a.length).toBeGreaterThan(b.length + 2);
});

test('a preemptor keeps its nomination across hibernation, and takes one victim', async () => {
  await addNode(cluster, 'a');
  await addNode(cluster, 'b');
  await createPod(cluster, 'guarded', { nodeName: 'a', ...cpu('3') }, { labels: { app: 'db' } });
  await createPod(cluster, 'victim', { nodeName: 'b', ...cpu('3') });
  await cluster.api.create('/apis/policy/v1/namespaces/default/poddisruptionbudgets', {
    kind: 'PodDisruptionBudget',
    metadata: { name: 'db' },
    spec: { minAvailable: 1, selector: { matchLabels: { app: 'db' } } },
  });
  await schedule(cluster, 'high', { ...HIGH, ...cpu('3') });
  const { metadata, status } = await pod('high');
  expect(status.nominatedNodeName).toBe('b');
  expect((await pod('victim')).status.conditions).toMatchObject([
    {
      type: 'DisruptionTarget',
      status: 'True',
      reason: 'PreemptionByScheduler',
      message: 'default-scheduler: preempting to accommodate a higher priority pod',
    },
  ]);
  expect(await cluster.events()).toContain(`Preempted: Preempted by pod ${metadata.uid} on node b`);
  cluster.evict();
  expect(await schedule(cluster, 'small', { ...onNode('b'), ...cpu('1') })).toContain('1 Insufficient cpu');
  expect(await fateOf(cluster, 'high')).toContain('not eligible due to a terminating pod on the nominated node.');
  await cluster.api.delete(`${PODS}/victim`, NOW);
  expect([await fateOf(cluster, 'high'), await fateOf(cluster, 'small')]).toEqual(['b', 'b']);
  expect((await pod('guarded')).metadata.deletionTimestamp).toBeUndefined();
});

test('a rejected binding is reported and retried with backoff, and holds up no other pod', async () => {
  await addNode(cluster, 'a');
  const admission = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods/binding'] }];
  await cluster.api.create(`${admission}ies`, {
    kind: 'ValidatingAdmissionPolicy',
    metadata: { name: 'deny' },
    spec: { matchConstraints: { resourceRules }, validations: [{ expression: "request.name != 'denied'" }] },
  });
  await cluster.api.create(`${admission}ybindings`, {
    kind: 'ValidatingAdmissionPolicyBinding',
    metadata: { name: 'deny' },
    spec: { policyName: 'deny', validationActions: ['Deny'] },
  });
  expect(await schedule(cluster, 'denied')).toMatch(/^running Bind plugin "DefaultBinder": .*denied request/);
  expect(await schedule(cluster, 'other')).toBe('a');
  await cluster.pass(30_000);
  const [failure] = (await items(cluster, `${NS}/events`)).filter(({ reason }) => reason === 'FailedScheduling');
  expect(failure.count).toBeLessThan(10);
  await cluster.api.delete(`${admission}ybindings/deny`, {});
  await cluster.pass(120_000);
  expect(await fateOf(cluster, 'denied')).toBe('a');
});

test('claims that are missing, unbound, elsewhere, in use or too many keep a pod pending', async () => {
  await addNode(cluster, 'a', { labels: { [ZONE]: '1' } });
  const reason = (claim: string, name = claim) => schedule(cluster, name, mounting(claim));
  expect(await reason('late')).toBe('persistentvolumeclaim "late" not found. not found');
  await createClaim('late', { storageClassName: 'none' });
  expect(await fateOf(cluster, 'late')).toContain('pod has unbound immediate PersistentVolumeClaims');
  await createBoundClaim('far', localTo('b'));
  expect(await reason('far')).toBe("1 node(s) didn't match PersistentVolume's node affinity");
  await createBoundClaim('zonal', {}, { [ZONE]: '2__3' });
  expect(await reason('zonal')).toBe('1 node(s) had no available volume zone');
  await createBoundClaim('single', { accessModes: ['ReadWriteOncePod'] });
  expect(await reason('single')).toBe('a');
  expect(await reason('single', 'rival')).toContain('ReadWriteOncePod access mode already in-use');
  const drivers = [{ name: 'd.io', nodeID: 'a', allocatable: { count: 1 } }];
  await cluster.api.create(`${STORAGE}/csinodes`, { kind: 'CSINode', metadata: { name: 'a' }, spec: { drivers } });
  await createBoundClaim('extra');
  expect(await reason('extra')).toBe('1 node(s) exceed max volume count');
  await cluster.api.delete(`${CLAIMS}/single`, {});
  expect(await fateOf(cluster, 'rival')).toContain('persistentvolumeclaim "single" is being deleted');
});

test('the first consumer reserves the smallest volume that its node reaches', async () => {
  await addNode(cluster, 'a');
  await addNode(cluster, 'b');
  await createClass('local', 'kubernetes.io/no-provisioner');
  const { metadata } = await createClaim('data', { storageClassName: 'local' });
  await createVolume('elsewhere', { storageClassName: 'local', ...localTo('a') });
  expect(await schedule(cluster, 'p', { ...mounting('data'), ...onNode('b') })).toContain(
    "1 node(s) didn't find available persistent volumes to bind",
  );
  await createVolume('large', { storageClassName: 'local', capacity: { storage: '9Gi' }, ...localTo('b') });
  await createVolume('small', { storageClassName: 'local', ...localTo('b') });
  expect(await fateOf(cluster, 'p')).toBe('b');
  const reserved = (await items(cluster, VOLUMES)).filter(({ spec }) => spec.claimRef);
  expect(reserved).toMatchObject([{ metadata: { name: 'small' }, spec: { claimRef: { uid: metadata.uid } } }]);
});

test.each([
  [`${CLAIMS}/data`, 'Bound', 'Pending', 0],
  [`${CLAIMS}/data`, 'Bound', 'Lost', 1],
  [`${VOLUMES}/data`, 'Bound', 'Available', 0],
  [`${VOLUMES}/free`, 'Available', 'Failed', 1],
])('%s wakes the scheduler between %s and %s: %i', async (path, from, to, wakes) => {
  await createBoundClaim('data');
  await createVolume('free');
  await cluster.settle();
  expect((await cluster.find(path)).status.phase).toBe(from);
  await cluster.api.mergePatch(`${path}/status`, { status: { phase: to } });
  expect(await schedulerWork()).toHaveLength(wakes);
});

test('a pod keeps its room while a volume is provisioned, and a refusal is retried later', async () => {
  await addNode(cluster, 'a');
  await createClass('dynamic', 'd.io');
  await createClaim('data', { storageClassName: 'dynamic' });
  const selected = async () => (await cluster.find(`${CLAIMS}/data`)).metadata.annotations?.[SELECTED];
  expect(await schedule(cluster, 'p', { ...mounting('data'), ...cpu('3') })).toBeUndefined();
  expect([await selected(), (await pod('p')).status.nominatedNodeName]).toEqual(['a', 'a']);
  cluster.evict();
  expect(await schedule(cluster, 'another', cpu('3'))).toBe('1 Insufficient cpu');
  await cluster.api.mergePatch(`${CLAIMS}/data`, { metadata: { annotations: { [SELECTED]: null } } });
  await cluster.settle();
  expect(await selected()).toBeUndefined();
  await cluster.pass(11_000);
  expect(await selected()).toBe('a');
  // A pod of higher priority takes the room without deleting the one that waits.
  expect(await schedule(cluster, 'high', { ...HIGH, ...cpu('3') })).toBe('a');
  expect(await fateOf(cluster, 'p')).toContain('1 Insufficient cpu');
  await createVolume('made', { storageClassName: 'dynamic', claimRef: { namespace: 'default', name: 'data' } });
  await cluster.api.delete(`${PODS}/another`, NOW);
  await cluster.api.delete(`${PODS}/high`, NOW);
  expect(await fateOf(cluster, 'p')).toBe('a');
});
