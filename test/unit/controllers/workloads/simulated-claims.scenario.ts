import { describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { workloadCluster } from './support.ts';

const [CLAIMS, VOLUMES] = [`${NS}/persistentvolumeclaims`, '/api/v1/persistentvolumes'];
const CLASSES = '/apis/storage.k8s.io/v1/volumeattributesclasses';
const [accessModes, size] = [['ReadWriteOnce'], { storage: '1Gi' }];

const mounting = (claimName: string, rest: JsonObject = {}) => ({
  containers: [{ name: 'c', image: 'i', volumeMounts: [{ name: 'v', mountPath: '/v' }] }],
  volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }],
  ...rest,
});

async function useClaim(cluster: Cluster, name: string, spec: JsonObject = {}): Promise<void> {
  await cluster.api.create(CLAIMS, {
    metadata: { name },
    spec: { accessModes, resources: { requests: size }, ...spec },
  });
  await createPod(cluster, name, mounting(name));
}

const addClass = (cluster: Cluster, name: string) =>
  cluster.api.create(CLASSES, { metadata: { name }, driverName: 'example.com', parameters: { iops: '1' } });

const addVolume = (cluster: Cluster, labels: JsonObject, spec: JsonObject = {}) =>
  cluster.api.create(VOLUMES, {
    metadata: { name: 'own', labels },
    spec: { accessModes, capacity: size, storageClassName: 'standard', hostPath: { path: '/data' }, ...spec },
  });

/** The phases of a claim and its pod, and its warning. */
async function stateOf(cluster: Cluster, name = 'data'): Promise<string[]> {
  await cluster.idle(700_000);
  const [claim, pod] = [await cluster.find(`${CLAIMS}/${name}`), await cluster.find(`${PODS}/${name}`)];
  const warning = claim.status.conditions?.find(({ type }: JsonObject) => type === 'gunwale.dev/Warnings');
  return [claim.status.phase, pod.status.phase, warning?.message ?? ''];
}

describe.each<[string, JsonObject, string, (cluster: Cluster) => Promise<unknown>, boolean]>([
  [
    'a selector',
    { selector: { matchLabels: { restored: 'yes' } } },
    'Selector is not supported',
    (cluster) => addVolume(cluster, { restored: 'yes' }),
    false,
  ],
  ['an empty selector', { selector: {} }, 'Selector is not supported', (cluster) => addVolume(cluster, {}), false],
  [
    'a populator',
    { dataSourceRef: { apiGroup: 'example.com', kind: 'Backup', name: 'b' } },
    'external populator',
    (cluster) => addVolume(cluster, {}, { claimRef: { namespace: 'default', name: 'data' } }),
    false,
  ],
  [
    'a missing attributes class',
    { volumeAttributesClassName: 'fast' },
    '"fast" not found',
    (cluster) => addClass(cluster, 'fast'),
    true,
  ],
  [
    'a missing source',
    { dataSource: { kind: 'PersistentVolumeClaim', name: 'source' } },
    '"source" not found',
    (cluster) => useClaim(cluster, 'source'),
    true,
  ],
])('a claim with %s', (_, spec, cause, remedy, isWithdrawn) => {
  test('waits in a strict simulation, until what it asks for is there', async () => {
    const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation: true });
    await useClaim(cluster, 'data', spec);
    expect(await stateOf(cluster)).toEqual(['Pending', 'Pending', expect.stringContaining(cause)]);
    await remedy(cluster);
    expect(await stateOf(cluster)).toEqual(['Bound', 'Running', '']);
    expect((await cluster.find(`${CLAIMS}/data`)).spec.volumeName === 'own').toBe(!isWithdrawn);
  });

  test('otherwise gets a volume and a warning', async () => {
    const cluster = await workloadCluster({ simulatedNodes: 1 });
    await useClaim(cluster, 'data', spec);
    expect(await stateOf(cluster)).toEqual(['Bound', 'Running', expect.stringContaining(cause)]);
    await remedy(cluster);
    expect((await stateOf(cluster))[2] === '').toBe(isWithdrawn);
  });
});

test.each([
  [{ apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 's' }, {}, '"s" not found'],
  [
    { kind: 'PersistentVolumeClaim', name: 'source' },
    { resources: { requests: { storage: '1Mi' } } },
    'less than the 1Gi',
  ],
])('a claim is not made from %j with %j', async (dataSource, rest, cause) => {
  const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation: true });
  await useClaim(cluster, 'source');
  await useClaim(cluster, 'data', { dataSource, ...rest });
  expect(await stateOf(cluster)).toEqual(['Pending', 'Pending', expect.stringContaining(cause)]);
});

test('a bound claim moves to another attributes class once that exists, and the old one can go', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  const statusOf = async () => cluster.idle(60_000).then(async () => (await cluster.find(`${CLAIMS}/data`)).status);
  await addClass(cluster, 'slow');
  await useClaim(cluster, 'data', { volumeAttributesClassName: 'slow' });
  await cluster.idle(60_000);
  await cluster.api.mergePatch(`${CLAIMS}/data`, { spec: { volumeAttributesClassName: 'fast' } });
  await cluster.api.delete(`${CLASSES}/slow`, {});
  expect(await statusOf()).toMatchObject({
    currentVolumeAttributesClassName: 'slow',
    modifyVolumeStatus: { status: 'Pending' },
  });
  await addClass(cluster, 'fast');
  const { currentVolumeAttributesClassName, modifyVolumeStatus } = await statusOf();
  expect([currentVolumeAttributesClassName, modifyVolumeStatus, await cluster.names(CLASSES)]).toEqual([
    'fast',
    undefined,
    ['fast'],
  ]);
});

test('a ReadWriteOnce volume serves one node at a time', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 2, strictSimulation: true });
  const phases = async (...names: string[]) => {
    await cluster.idle(60_000);
    return Promise.all(names.map(async (name) => (await cluster.find(`${PODS}/${name}`)).status.phase));
  };
  await useClaim(cluster, 'data');
  await cluster.idle(60_000);
  const { nodeName } = (await cluster.find(`${PODS}/data`)).spec;
  await createPod(cluster, 'beside', mounting('data', { nodeName }));
  await createPod(
    cluster,
    'away',
    mounting('data', { nodeName: nodeName === 'simulated-0' ? 'simulated-1' : 'simulated-0' }),
  );
  expect(await phases('beside', 'away')).toEqual(['Running', 'Pending']);
  expect((await cluster.events()).join()).toContain('Multi-Attach error');
  for (const name of ['data', 'beside']) await cluster.api.delete(`${PODS}/${name}`, {});
  expect(await phases('away')).toEqual(['Running']);
});

test('a pod with a node waits until its ResourceClaim is reserved for it', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation: true });
  const claims = '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims';
  await cluster.api.create(claims, { metadata: { name: 'gpu' }, spec: { devices: {} } });
  await createPod(cluster, 'p', {
    nodeName: 'simulated-0',
    resourceClaims: [{ name: 'gpu', resourceClaimName: 'gpu' }],
  });
  await cluster.idle(60_000);
  expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Pending');
  await cluster.api.mergePatch(`${claims}/gpu/status`, { status: { allocation: { devices: {} } } });
  await cluster.idle(60_000);
  expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Running');
});
