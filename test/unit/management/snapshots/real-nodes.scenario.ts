import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { TestCluster } from '../../../support/snapshots.ts';
import { Host, type HostedLoops } from '../../controllers/hosted.ts';
import { NODES, NS, PODS } from '../../controllers/objects.ts';
import {
  CLAIMS,
  CLASSES,
  DRIVER,
  devicesIn,
  gpus,
  request,
  SLICES,
  using,
} from '../../controllers/workloads/device-support.ts';
import { APPS, template } from '../../controllers/workloads/support.ts';

const STORAGE = '/apis/storage.k8s.io/v1';
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const settings = { simulatedNodes: 1, skipSimulatedWebhooks: true };

let host: Host;
const open = async (name: string): Promise<TestCluster> =>
  new TestCluster(host.management.deployment, (await host.management.deployment.find(name))!);
// biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
const items = async (loops: HostedLoops, path: string): Promise<any[]> => (await loops.find(path)).items;

beforeAll(async () => {
  host = await Host.start();
  const source = await host.create('source', { settings: { workloadControllers: true } });
  const create = (path: string, name: string, rest: object, metadata: object = {}) =>
    source.api.create(path, { metadata: { name, ...metadata }, ...rest });
  const status = { allocatable: { pods: '100' }, conditions: [{ type: 'Ready', status: 'True' }] };
  await create(NODES, 'real', { status }, { labels: { disk: 'a' } });
  await create(LEASES, 'real', {});
  await create(`${STORAGE}/csinodes`, 'real', { spec: { drivers: [] } });
  const attachment = { attacher: 'example.com', nodeName: 'real', source: { persistentVolumeName: 'disk' } };
  await create(`${STORAGE}/volumeattachments`, 'disk', { spec: attachment });
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'disk', operator: 'In', values: ['a'] }] }];
  const [accessModes, size] = [['ReadWriteOnce'], { storage: '1Gi' }];
  const csi = { driver: 'example.com', volumeHandle: 'live' };
  const volume = { accessModes, capacity: size, csi, nodeAffinity: { required: { nodeSelectorTerms } } };
  const annotations = { 'pv.kubernetes.io/provisioned-by': 'example.com' };
  await create('/api/v1/persistentvolumes', 'disk', { spec: volume }, { annotations });
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: { accessModes, resources: { requests: size } } }];
  const workload = (app: string) => ({ selector: { matchLabels: { app } }, template: template({ app }) });
  await create(`${APPS}/statefulsets`, 'db', { spec: { ...workload('db'), volumeClaimTemplates } });
  await create(`${APPS}/deployments`, 'web', { spec: workload('web') });
  await create(`${APPS}/daemonsets`, 'agent', { spec: workload('agent') });
  await create(PODS, 'hook', { spec: template().spec }, { labels: { app: 'hook' } });
  await create(`${NS}/services`, 'hook', { spec: { selector: { app: 'hook' }, ports: [{ port: 443 }] } });
  await source.run(2_000);
  for (const [index, { metadata, spec }] of (await items(source, PODS)).entries()) {
    expect(spec.nodeName).toBe('real');
    const running = { phase: 'Running', podIPs: [{ ip: `10.244.0.${index + 2}` }], conditions: status.conditions };
    await source.api.mergePatch(`${PODS}/${metadata.name}/status`, { status: running });
  }
  await source.run(2_000);
  const rules = [{ apiGroups: ['*'], apiVersions: ['*'], resources: ['*'], operations: ['CREATE', 'UPDATE'] }];
  const clientConfig = { service: { namespace: 'default', name: 'hook' } };
  await create('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', 'hook', {
    webhooks: [{ name: 'hook.example.com', clientConfig, rules, sideEffects: 'None', admissionReviewVersions: ['v1'] }],
  });
});
afterAll(() => vi.useRealTimers());

test('a clone with simulated nodes rolls out, although a webhook on a real node matches every write', async () => {
  const clone = await host.create('clone', { from: 'source', settings });
  const patch = { spec: { template: { spec: { containers: [{ name: 'c', image: 'new' }] } } } };
  for (const path of ['statefulsets/db', 'deployments/web', 'daemonsets/agent'])
    await clone.api.mergePatch(`${APPS}/${path}`, patch);
  await clone.run(60_000);
  const pods = (await items(clone, PODS)).map(
    ({ metadata, spec, status }) =>
      `${metadata.labels.app} ${spec.containers[0].image} ${spec.nodeName} ${status.phase}`,
  );
  expect(pods).toEqual(['agent new', 'db new', 'hook i', 'web new'].map((one) => `${one} simulated-0 Running`));
  const counts = [NODES, LEASES, `${STORAGE}/csinodes`, `${STORAGE}/volumeattachments`].map((path) =>
    clone.count(path),
  );
  expect(await Promise.all(counts)).toEqual([1, 0, 0, 0]);
  expect(await items(clone, '/api/v1/persistentvolumes')).toMatchObject([
    { spec: { csi: { driver: 'simulated.gunwale.dev' } }, status: { phase: 'Bound' } },
  ]);
});

test('a restore leaves real nodes out only for a clone that has simulated ones', async () => {
  const file = await (await open('source')).save();
  const nodesAfter = async (target: TestCluster, query: string): Promise<string[]> => {
    const { id } = await target.call('POST', query);
    await target.call('PUT', `id=${id}&part=0`, file);
    await target.reconcile();
    return Object.keys(await target.records('/registry/minions/'));
  };
  const [simulating, plain] = [settings, {}].map((one) => TestCluster.create(host.management.deployment, one));
  expect(await nodesAfter(await simulating!, 'clone=true')).toEqual([]);
  expect(await nodesAfter(await simulating!, '')).toEqual(['/registry/minions/real']);
  expect(await nodesAfter(await plain!, 'clone=true')).toEqual(['/registry/minions/real']);
});

test('a clone with fewer simulated nodes keeps the bare pods of the others', async () => {
  const large = await host.create('large', { settings: { simulatedNodes: 2 } });
  await large.api.create(PODS, { metadata: { name: 'bare' }, spec: template({}, { nodeName: 'simulated-1' }).spec });
  const small = await host.create('small', { from: 'large', settings });
  expect(await items(small, PODS)).toMatchObject([{ spec: { nodeName: 'simulated-0' }, status: { phase: 'Running' } }]);
});

test('a clone and a restored one keep labelled nodes with their pods, and local volumes stay valid', async () => {
  const mixed = await host.create('mixed', { settings });
  await mixed.api.create(NODES, { metadata: { name: 'gpu', labels: { 'gunwale.dev/simulated': 'true' } } });
  await mixed.api.create(NODES, { metadata: { name: 'real' } });
  await mixed.api.create(PODS, { metadata: { name: 'bare' }, spec: template({}, { nodeName: 'gpu' }).spec });
  const nodeAffinity = {
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'disk', operator: 'Exists' }] }] },
  };
  const spec = { accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, local: { path: '/a' }, nodeAffinity };
  await mixed.api.create('/api/v1/persistentvolumes', { metadata: { name: 'local' }, spec });
  await mixed.run(2_000);
  const clone = await host.create('of-mixed', { from: 'mixed' });
  expect((await items(clone, NODES)).map(({ metadata }) => metadata.name)).toEqual(['gpu', 'simulated-0']);
  expect((await items(clone, PODS))[0].status).toEqual((await items(mixed, PODS))[0].status);
  await clone.api.mergePatch('/api/v1/persistentvolumes/local', { metadata: { labels: { a: 'b' } } });

  const target = await TestCluster.create(host.management.deployment, settings);
  const { id } = await target.call('POST', 'clone=true');
  await target.call('PUT', `id=${id}&part=0`, await (await open('mixed')).save());
  await target.reconcile();
  expect(Object.keys(await target.records('/registry/minions/'))).toEqual([
    '/registry/minions/gpu',
    '/registry/minions/simulated-0',
  ]);
});

test('a clone keeps the allocations on simulated nodes, and frees those on real ones', async () => {
  const source = await host.create('with-devices', { settings });
  const create = (path: string, name: string, rest: object) => source.api.create(path, { metadata: { name }, ...rest });
  await create(NODES, 'real', {
    status: { allocatable: { pods: '9' }, conditions: [{ type: 'Ready', status: 'True' }] },
  });
  await create(CLASSES, 'gpu', { spec: {} });
  for (const nodeName of ['real', 'simulated-0']) {
    const pool = { name: nodeName, resourceSliceCount: 1 };
    await create(SLICES, nodeName, { spec: { driver: DRIVER, nodeName, pool, devices: gpus(1) } });
    await create(CLAIMS, nodeName, { spec: { devices: { requests: [request()] } } });
    await create(PODS, nodeName, { spec: template({}, using(nodeName)).spec });
    await source.run(2_000);
  }
  const devices = async (loops: HostedLoops) => (await items(loops, CLAIMS)).flatMap(devicesIn).sort();
  expect(await devices(source)).toEqual(['real/gpu-0', 'simulated-0/gpu-0']);
  const clone = await host.create('devices-clone', { from: 'with-devices', settings });
  await clone.run(20_000);
  expect(await devices(clone)).toEqual(['simulated-0/gpu-0']);
  expect((await items(clone, PODS)).map(({ status }) => status.phase).sort()).toEqual(['Pending', 'Running']);
});
