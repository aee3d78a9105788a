import { expect, test } from 'vitest';
import { resolveService } from '../../../../src/apiserver/outbound/service.ts';
import { limitsOf } from '../../../../src/apiserver/tenants/limits.ts';
import type { Tree } from '../../../e2e/api.ts';
import { createNode, createPod, createService, NODES, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, workloadCluster } from './support.ts';

const LABEL = { 'gunwale.dev/simulated': 'true' };
const SUBNET = 'gunwale.dev/simulated-subnet';

async function addNode(cluster: Cluster, name: string, metadata: Tree = {}, rest: object = {}): Promise<void> {
  await cluster.api.create(NODES, {
    metadata: { name, ...metadata, labels: { ...LABEL, ...metadata.labels } },
    ...rest,
  });
  await cluster.idle(60_000);
}

const reasons = async (cluster: Cluster): Promise<string[]> =>
  (await items(cluster, NODES)).map(
    ({ status }) => status.conditions.find(({ type }: Tree) => type === 'Ready').reason,
  );

test.each([0, 1])("a user's node keeps its shape and runs pods, beside %i generated ones", async (simulatedNodes) => {
  const cluster = await workloadCluster({ simulatedNodes });
  const [taints, gpu] = [[{ key: 'gpu', effect: 'NoSchedule' }], { 'nvidia.com/gpu': '1' }];
  await addNode(
    cluster,
    'gpu',
    { labels: { 'kubernetes.io/arch': 'arm64' } },
    { spec: { taints }, status: { capacity: { cpu: '2', ...gpu } } },
  );
  expect(await cluster.find(`${NODES}/gpu`)).toMatchObject({
    metadata: { labels: { 'kubernetes.io/os': 'linux', 'kubernetes.io/hostname': 'gpu' } },
    spec: { taints },
    status: { allocatable: { cpu: '2', pods: '250', ...gpu }, nodeInfo: { architecture: 'arm64' } },
  });
  const spec = { tolerations: [{ key: 'gpu' }], containers: [{ name: 'c', image: 'i', resources: { limits: gpu } }] };
  for (const name of ['a', 'b']) await createPod(cluster, name, spec);
  await cluster.idle(3_600_000);
  expect(await items(cluster, PODS)).toMatchObject([
    { status: { phase: 'Running', podIP: expect.stringMatching(/^244\./) } },
    { status: { phase: 'Pending' } },
  ]);
  await cluster.api.delete(`${NODES}/gpu`, {});
  await cluster.idle(120_000);
  expect([(await cluster.names(NODES)).length, await cluster.names(PODS)]).toEqual([simulatedNodes, ['b']]);
});

test('the label revives a silent node, and pods on other nodes make no work for the kubelet', async () => {
  const cluster = await workloadCluster();
  await createNode(cluster, 'old');
  await cluster.idle(120_000);
  await createPod(cluster, 'p', { nodeName: 'old' });
  expect((await cluster.work()).join()).not.toContain('simulated');
  await cluster.api.mergePatch(`${NODES}/old`, { metadata: { labels: LABEL } });
  await cluster.idle(600_000);
  expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Running');
});

test('a node beyond the limit says so, whatever its name and annotations, and runs once there is room', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  await cluster.restart({ limits: limitsOf({ limits: { simulatedNodes: 3 } }, true) });
  await addNode(cluster, 'a');
  const { annotations } = (await cluster.find(`${NODES}/a`)).metadata;
  for (const name of ['b', 'simulated-7']) await addNode(cluster, name, { annotations });
  expect((await cluster.find(`${NODES}/b`)).metadata.annotations[SUBNET]).not.toBe(annotations[SUBNET]);
  expect(await reasons(cluster)).toEqual(['KubeletReady', 'KubeletReady', 'KubeletReady', 'SimulatedNodeLimit']);
  expect(await cluster.events()).toEqual([expect.stringContaining('limit of 3 simulated nodes')]);
  await createPod(cluster, 'p', { nodeName: 'simulated-7' });
  await cluster.settle();
  expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Pending');
  await cluster.api.delete(`${NODES}/a`, {});
  await cluster.idle(600_000);
  expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Running');
});

test("a pod that keeps its source's address is never dialled", async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  await createPod(cluster, 'p', { nodeName: 'copied' }, { labels: { app: 'hook' } });
  await cluster.api.mergePatch(`${PODS}/p/status`, { status: { phase: 'Running', podIP: '192.0.2.7' } });
  await createService(cluster, 'hook', { selector: { app: 'hook' } });
  await addNode(cluster, 'copied');
  expect((await cluster.find(`${NS}/endpoints/hook`)).subsets[0].addresses[0].ip).toBe('192.0.2.7');
  await expect(
    resolveService(cluster.keyspace, { namespace: 'default', name: 'hook', port: 80 }, {}, true, 1),
  ).rejects.toThrow('only to simulated pods');
  for (const path of [`${PODS}/p/proxy/`, `${NS}/services/hook/proxy/`])
    await expect(cluster.api.get(path)).rejects.toThrow('no container runs');
});

test("load balancers release their controllers' finalizers, unless a real controller may run", async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  const [services, ingresses] = [`${NS}/services`, '/apis/networking.k8s.io/v1/namespaces/default/ingresses'];
  const finalizers = ['service.kubernetes.io/load-balancer-cleanup', 'example.com/dns'];
  await createNode(cluster, 'real');
  await cluster.api.create(services, {
    metadata: { name: 'web', finalizers },
    spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
  });
  await cluster.api.create(ingresses, {
    metadata: { name: 'web', finalizers: ['ingress.k8s.aws/resources'] },
    spec: { rules: [{ host: 'example.com' }] },
  });
  for (const path of [services, ingresses]) await cluster.api.delete(`${path}/web`, {});
  const left = async () => [
    (await cluster.find(`${services}/web`)).metadata.finalizers,
    await cluster.names(ingresses),
  ];
  await cluster.settle();
  expect(await left()).toEqual([finalizers, ['web']]);
  await cluster.api.delete(`${NODES}/real`, {});
  await cluster.idle(60_000);
  expect(await left()).toEqual([['example.com/dns'], []]);
});

test("a new volume is tied to the zone that its node's driver reports", async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  const [storage, key] = ['/apis/storage.k8s.io/v1', 'topology.kubernetes.io/zone'];
  await cluster.api.create(`${storage}/csinodes`, {
    metadata: { name: 'simulated-0' },
    spec: { drivers: [{ name: 'example.com', nodeID: 'a', topologyKeys: [key] }] },
  });
  await cluster.api.create(`${storage}/storageclasses`, {
    metadata: { name: 'zonal' },
    provisioner: 'example.com',
    volumeBindingMode: 'WaitForFirstConsumer',
  });
  const spec = {
    storageClassName: 'zonal',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  await cluster.api.create(`${NS}/persistentvolumeclaims`, { metadata: { name: 'data' }, spec });
  await createPod(cluster, 'p', { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }] });
  await cluster.idle(60_000);
  const [volume] = await items(cluster, '/api/v1/persistentvolumes');
  expect(volume.spec.nodeAffinity.required.nodeSelectorTerms).toEqual([
    { matchExpressions: [{ key, operator: 'In', values: ['simulated-a'] }] },
  ]);
});
