import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { beforeWriteOf } from '../../../support/tiny-pages.ts';
import { createNode, createPod, NODES, NS } from '../objects.ts';
import { Cluster } from '../support.ts';
import { items, lookAgain, revisionOf, workloadCluster } from './support.ts';

const [CLAIMS, VOLUMES] = [`${NS}/persistentvolumeclaims`, '/api/v1/persistentvolumes'];
const CLASSES = '/apis/storage.k8s.io/v1/storageclasses';
const DEFAULT = { 'storageclass.kubernetes.io/is-default-class': 'true' };
const BY_CONTROLLER = { 'pv.kubernetes.io/bound-by-controller': 'yes' };
const SELECTED = { metadata: { annotations: { 'volume.kubernetes.io/selected-node': 'n' } } };
const accessModes = ['ReadWriteOnce'];

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

const addVolume = (name: string, storage = '1Gi', spec: JsonObject = {}, metadata: JsonObject = {}) =>
  cluster.api.create(VOLUMES, {
    kind: 'PersistentVolume',
    metadata: { name, ...metadata },
    spec: { accessModes, capacity: { storage }, hostPath: { path: '/data' }, ...spec },
  });

const addClaim = (name: string, spec: JsonObject = {}) =>
  cluster.api.create(CLAIMS, {
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: { accessModes, resources: { requests: { storage: '1Gi' } }, ...spec },
  });

const addClass = (name: string, fields: JsonObject = {}, annotations = {}) =>
  cluster.api.create(CLASSES, {
    kind: 'StorageClass',
    metadata: { name, annotations },
    provisioner: 'example.com/disk',
    ...fields,
  });

/** `NAME PHASE [VOLUME]` of each object, once nothing is left to do. */
async function states(path: string): Promise<string[]> {
  await cluster.idle();
  return (await items(cluster, path)).map(({ metadata, spec, status }) =>
    `${metadata.name} ${status.phase} ${spec.volumeName ?? ''}`.trim(),
  );
}

test('a claim gets the best volume, and then nothing is written', async () => {
  await addVolume('big', '5Gi');
  await addVolume('best', '2Gi');
  await addVolume('small', '500Mi');
  await addVolume('shared', '1Gi', { accessModes: [...accessModes, 'ReadWriteMany'] });
  await addVolume('readonly', '1Gi', { accessModes: ['ReadOnlyMany'] });
  await addVolume('block', '1Gi', { volumeMode: 'Block' });
  await addVolume('classed', '1Gi', { storageClassName: 'fast' });
  await addVolume('reserved', '1Gi', { claimRef: { namespace: 'default', name: 'other' } });
  const { metadata } = await addClaim('c');
  expect(await states(CLAIMS)).toEqual(['c Bound best']);
  const [claim, volume] = [await cluster.find(`${CLAIMS}/c`), await cluster.find(`${VOLUMES}/best`)];
  expect(claim.metadata.annotations).toEqual({ ...BY_CONTROLLER, 'pv.kubernetes.io/bind-completed': 'yes' });
  expect(claim.status).toEqual({ phase: 'Bound', accessModes, capacity: { storage: '2Gi' } });
  expect(volume).toMatchObject({
    metadata: { annotations: BY_CONTROLLER },
    spec: { claimRef: { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'c', uid: metadata.uid } },
    status: { phase: 'Bound' },
  });
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
});

test('a claim waits without an alarm until a volume matches its selector', async () => {
  await addVolume('v');
  await addClaim('c', { selector: { matchLabels: { disk: 'ssd' } } });
  expect(await states(CLAIMS)).toEqual(['c Pending']);
  expect(await cluster.events()).toEqual([
    'FailedBinding: no persistent volumes available for this claim and no storage class is set',
  ]);
  await lookAgain(cluster);
  expect(await items(cluster, `${NS}/events`)).toMatchObject([{ count: 1 }]);
  await cluster.api.mergePatch(`${VOLUMES}/v`, { metadata: { labels: { disk: 'ssd' } } });
  expect(await states(CLAIMS)).toEqual(['c Bound v']);
});

test('competing claims never share a volume, also without the default loops', async () => {
  cluster = await Cluster.make('none', undefined, { workloadControllers: true });
  for (let i = 0; i < 10; i++) await addClaim(`c${i}`);
  for (let i = 0; i < 7; i++) await addVolume(`v${i}`);
  await cluster.idle();
  const bound = (await items(cluster, CLAIMS)).filter(({ status }) => status.phase === 'Bound');
  const pairs = (await items(cluster, VOLUMES)).map(({ metadata, spec }) => `${spec.claimRef.name} ${metadata.name}`);
  expect(bound.map(({ metadata, spec }) => `${metadata.name} ${spec.volumeName}`)).toEqual(pairs.sort());
  expect(pairs).toHaveLength(7);
});

test('a binding that was interrupted ends with the reserved volume', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => {});
  await addVolume('first', '2Gi');
  await addClaim('c');
  beforeWriteOf(cluster.keyspace, 'persistentvolumeclaims/default/c', async () => {
    await addVolume('better');
    throw new Error('interrupted');
  });
  await cluster.settle();
  expect(logged).toHaveBeenCalledOnce();
  logged.mockRestore();
  cluster.evict();
  await cluster.idle(5_000);
  expect(await states(VOLUMES)).toEqual(['better Available', 'first Bound']);
});

test('pre-bound claims and volumes', async () => {
  await addVolume('free');
  await addVolume('mine', '9Gi', { storageClassName: 'other', claimRef: { namespace: 'default', name: 'owner' } });
  await addVolume('tiny', '1Mi');
  await addClaim('owner');
  await addClaim('taken', { volumeName: 'mine' });
  await addClaim('large', { volumeName: 'tiny' });
  await addClaim('early', { volumeName: 'late' });
  await cluster.settle();
  await addVolume('late');
  expect(await states(CLAIMS)).toEqual([
    'early Bound late',
    'large Pending tiny',
    'owner Bound mine',
    'taken Pending mine',
  ]);
  expect((await cluster.events()).sort()).toEqual([
    'FailedBinding: volume "mine" already bound to a different claim.',
    'VolumeMismatch: Cannot bind to requested volume "tiny": requested PV is too small',
  ]);
  expect((await cluster.find(`${VOLUMES}/mine`)).metadata.annotations).toBeUndefined();
  expect((await cluster.find(`${CLAIMS}/early`)).metadata.annotations).not.toMatchObject(BY_CONTROLLER);
});

test('delayed binding waits for the scheduler', async () => {
  await addClass('late', { volumeBindingMode: 'WaitForFirstConsumer' });
  await addVolume('v', '1Gi', { storageClassName: 'late' });
  await createPod(cluster, 'p', { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'b' } }] });
  const { metadata } = await addClaim('a', { storageClassName: 'late' });
  await addClaim('b', { storageClassName: 'late' });
  expect(await states(CLAIMS)).toEqual(['a Pending', 'b Pending']);
  expect(await cluster.events()).toEqual(
    expect.arrayContaining([
      'WaitForFirstConsumer: waiting for first consumer to be created before binding',
      'WaitForPodScheduled: waiting for pod p to be scheduled',
    ]),
  );
  const claimRef = { namespace: 'default', name: 'a', uid: metadata.uid };
  await cluster.api.mergePatch(`${VOLUMES}/v`, { spec: { claimRef } });
  await cluster.api.mergePatch(`${CLAIMS}/b`, SELECTED);
  expect(await states(CLAIMS)).toEqual(['a Bound v', 'b Pending']);
  expect((await cluster.find(`${CLAIMS}/b`)).metadata.annotations).toMatchObject({
    'volume.kubernetes.io/storage-provisioner': 'example.com/disk',
    'volume.beta.kubernetes.io/storage-provisioner': 'example.com/disk',
  });
});

test('classes that come later reach their claims', async () => {
  await addClaim('classless');
  await addClaim('empty', { storageClassName: '' });
  await addClaim('local', { storageClassName: 'local' });
  await cluster.idle();
  await addClass('ebs', { provisioner: 'kubernetes.io/aws-ebs' }, DEFAULT);
  await addClass('local', { provisioner: 'kubernetes.io/no-provisioner' });
  await cluster.idle();
  expect((await items(cluster, CLAIMS)).map(({ spec }) => spec.storageClassName)).toEqual(['ebs', '', 'local']);
  expect(await cluster.events()).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^ExternalProvisioning: .* provisioner 'ebs.csi.aws.com'/),
      'ProvisioningFailed: storageclass.storage.k8s.io "local" not found',
      'ProvisioningFailed: no volume plugin matched name: kubernetes.io/no-provisioner',
    ]),
  );
});

test('a claim is Lost without its volume, and Bound when that returns', async () => {
  await addVolume('v');
  await addClaim('c');
  await cluster.settle();
  await cluster.api.delete(`${VOLUMES}/v`, {});
  await cluster.api.mergePatch(`${VOLUMES}/v`, { metadata: { finalizers: null } });
  await cluster.idle();
  expect((await cluster.find(`${CLAIMS}/c`)).status).toEqual({ phase: 'Lost' });
  expect(await cluster.events()).toEqual([
    'ClaimLost: Bound claim has lost its PersistentVolume. Data on the volume is lost!',
  ]);
  await addVolume('v');
  expect(await states(CLAIMS)).toEqual(['c Bound v']);
});

test('a volume that was reserved for a claim which got another is free again', async () => {
  const { metadata } = await addClaim('c');
  const claimRef = { namespace: 'default', name: 'c', uid: metadata.uid };
  await addVolume('a', '1Gi', { claimRef });
  await addVolume('b', '2Gi', { claimRef }, { annotations: BY_CONTROLLER });
  expect(await states(VOLUMES)).toEqual(['a Bound', 'b Available']);
  expect((await cluster.find(`${VOLUMES}/b`)).spec.claimRef).toBeUndefined();
});

test('reclaim policies', async () => {
  const csi = { hostPath: undefined, csi: { driver: 'example.com', volumeHandle: 'h' } };
  const rows: [string, string, JsonObject][] = [
    ['csi', 'Delete', csi],
    ['host', 'Delete', {}],
    ['recycled', 'Recycle', {}],
    ['retained', 'Retain', {}],
    ['temporary', 'Delete', { hostPath: { path: '/tmp/v' } }],
  ];
  for (const [name, persistentVolumeReclaimPolicy, spec] of rows) {
    await addVolume(name, '1Gi', { persistentVolumeReclaimPolicy, ...spec });
    await addClaim(name, { volumeName: name });
  }
  await cluster.settle();
  await cluster.api.delete(CLAIMS, {});
  await cluster.settle();
  await addClaim('next');
  expect(await states(VOLUMES)).toEqual(['csi Released', 'host Failed', 'recycled Failed', 'retained Released']);
  expect(await cluster.events()).toContain(
    'VolumeFailedDelete: host_path deleter only supports /tmp/.+ but received provided /data',
  );
  await cluster.api.mergePatch(`${VOLUMES}/retained`, { spec: { claimRef: null } });
  expect(await states(CLAIMS)).toEqual(['next Bound retained']);
});

describe('with simulated nodes', () => {
  const simulate = (simulatedNodes: number) => cluster.restart({ simulatedNodes });

  test('the default class provisions for a scheduled claim, and deletes with it', async () => {
    await simulate(1);
    const { metadata } = await addClaim('c');
    expect(await states(CLAIMS)).toEqual(['c Pending']);
    await cluster.api.mergePatch(`${CLAIMS}/c`, SELECTED);
    expect(await states(CLAIMS)).toEqual([`c Bound pvc-${metadata.uid}`]);
    expect(await items(cluster, VOLUMES)).toMatchObject([
      { metadata: { labels: { 'gunwale.dev/simulated': 'true' } }, spec: { storageClassName: 'standard' } },
    ]);
    await cluster.api.delete(`${CLAIMS}/c`, {});
    expect(await states(VOLUMES)).toEqual([]);
    await simulate(0);
    expect(await cluster.names(CLASSES)).toEqual([]);
  });

  test("a cluster's own default class stays, with its reclaim policy", async () => {
    await addClass('own', { reclaimPolicy: 'Retain' }, DEFAULT);
    const { metadata } = await addClaim('c');
    await addClaim('unknown', { storageClassName: 'unknown' });
    expect(await states(VOLUMES)).toEqual([]);
    await simulate(1);
    expect(await cluster.names(CLASSES)).toEqual(['own']);
    expect(await states(CLAIMS)).toEqual([`c Bound pvc-${metadata.uid}`, 'unknown Pending']);
    await cluster.api.delete(`${CLAIMS}/c`, {});
    expect(await states(VOLUMES)).toEqual([`pvc-${metadata.uid} Released`]);
  });
});

describe('beside real storage', () => {
  const DRIVERS = '/apis/storage.k8s.io/v1/csidrivers';
  const LABELLED = { metadata: { labels: { 'gunwale.dev/simulated': 'true' } } };
  const addDriver = () => cluster.api.create(DRIVERS, { metadata: { name: 'disk.example.com' }, spec: {} });

  test.each([
    ['a driver, until it goes', addDriver, () => cluster.api.delete(`${DRIVERS}/disk.example.com`, {})],
    ['a driver, until the class is labelled', addDriver, () => cluster.api.mergePatch(`${CLASSES}/real`, LABELLED)],
    ['a real node, until it goes', () => createNode(cluster, 'n'), () => cluster.api.delete(`${NODES}/n`, {})],
  ])('no volume is simulated with %s', async (_, add, allow) => {
    await cluster.restart({ simulatedNodes: 1 });
    await add();
    await addClass('real', { provisioner: 'disk.example.com' });
    await addClaim('c', { storageClassName: 'real' });
    await cluster.settle();
    expect(await cluster.names(VOLUMES)).toEqual([]);
    expect((await cluster.events()).join()).toContain('NotSimulated: No volume is simulated, because');
    await allow();
    await cluster.settle();
    expect((await cluster.find(`${CLAIMS}/c`)).status.phase).toBe('Bound');
  });
});

describe('expansion', () => {
  const grow = async () => {
    await cluster.idle();
    await cluster.api.mergePatch(`${CLAIMS}/c`, { spec: { resources: { requests: { storage: '2Gi' } } } });
    await cluster.idle();
    const [volume] = await items(cluster, VOLUMES);
    return [volume.spec.capacity.storage, (await cluster.find(`${CLAIMS}/c`)).status.capacity.storage];
  };

  test('of a CSI volume is left to its resizer', async () => {
    await addClass('real', { allowVolumeExpansion: true });
    const csi = { driver: 'disk.example.com', volumeHandle: 'h' };
    await addVolume('v', '1Gi', { storageClassName: 'real', hostPath: undefined, csi });
    await addClaim('c', { storageClassName: 'real' });
    expect(await grow()).toEqual(['1Gi', '1Gi']);
    expect(await cluster.events()).toContain(
      'ExternalExpanding: waiting for an external controller to expand this PVC',
    );
  });

  test('of a simulated volume takes effect', async () => {
    await cluster.restart({ simulatedNodes: 1 });
    await addClaim('c');
    await cluster.api.mergePatch(`${CLAIMS}/c`, SELECTED);
    expect(await grow()).toEqual(['2Gi', '2Gi']);
  });
});

test('a released volume that is retained at the last moment stays', async () => {
  await addVolume('v', '1Gi', { hostPath: { path: '/tmp/v' }, persistentVolumeReclaimPolicy: 'Delete' });
  await addClaim('c');
  await cluster.idle();
  const retain = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
  cluster.intercept = ({ method, path }) =>
    method === 'DELETE' && path === `${VOLUMES}/v` ? cluster.api.mergePatch(path, retain) : undefined;
  await cluster.api.delete(`${CLAIMS}/c`, {});
  await cluster.settle();
  await expect.poll(() => cluster.pass(1_000).then(() => cluster.work()), { timeout: 30_000 }).toEqual([]);
  expect(await states(VOLUMES)).toEqual(['v Released']);
});
