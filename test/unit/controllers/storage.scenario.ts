import { beforeEach, describe, expect, test } from 'vitest';
import { createPod, NOW, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

const CLAIMS = `${NS}/persistentvolumeclaims`;
const VOLUMES = '/api/v1/persistentvolumes';
const CLASSES = '/apis/storage.k8s.io/v1/volumeattributesclasses';
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const mounting = { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }] };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make();
});

const createClaim = (name: string, spec: object = {}, path = CLAIMS) =>
  cluster.api.create(path, {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: { ...claimSpec, ...spec },
  });

const createVolume = (name: string, spec: object = {}) =>
  cluster.api.create(VOLUMES, {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: { accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, hostPath: { path: '/x' }, ...spec },
  });

describe('claims', () => {
  test('do not keep their namespace from being deleted', async () => {
    await cluster.api.create('/api/v1/namespaces', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'a' } });
    await createClaim('c', {}, '/api/v1/namespaces/a/persistentvolumeclaims');
    await cluster.api.delete('/api/v1/namespaces/a', {});
    await cluster.idle(7_000);
    expect(await cluster.find('/api/v1/namespaces/a')).toBeUndefined();
  });

  test('stay while a scheduled pod uses them, without keeping the cluster awake', async () => {
    await createClaim('c');
    await createPod(cluster, 'p', { ...mounting, nodeName: 'n' });
    await cluster.api.mergePatch(`${PODS}/p/status`, { status: { phase: 'Succeeded' } });
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual(['c']);
    await cluster.api.delete(`${PODS}/p`, NOW);
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual([]);
  });

  test('are not kept by an unscheduled pod', async () => {
    await createClaim('c');
    await createPod(cluster, 'p', mounting);
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual([]);
  });

  test('make no work when created, and get a removed finalizer back', async () => {
    await createClaim('c');
    expect(await cluster.work()).toEqual([]);
    await cluster.api.mergePatch(`${CLAIMS}/c`, { metadata: { finalizers: null } });
    await cluster.idle();
    expect((await cluster.find(`${CLAIMS}/c`)).metadata.finalizers).toEqual(['kubernetes.io/pvc-protection']);
  });

  test('that were stuck while the loop was off go once it is on', async () => {
    await cluster.restart({ controlLoops: 'none' });
    await createClaim('c');
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual(['c']);
    await cluster.restart({ controlLoops: 'all' });
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual([]);
  });
});

describe('volumes', () => {
  const phase = async () => (await cluster.find(`${VOLUMES}/v`))?.status.phase;

  async function bind() {
    const { metadata } = await createClaim('c', { volumeName: 'v' });
    await createVolume('v', { claimRef: { namespace: 'default', name: 'c', uid: metadata.uid } });
    await cluster.api.mergePatch(`${VOLUMES}/v/status`, { status: { phase: 'Bound' } });
    await cluster.idle();
  }

  test('without a claim are Available, and can be deleted', async () => {
    await createVolume('v');
    await cluster.idle();
    expect(await phase()).toBe('Available');
    await cluster.api.delete(`${VOLUMES}/v`, {});
    await cluster.idle();
    expect(await phase()).toBeUndefined();
  });

  test('that are bound stay until their claim goes', async () => {
    await bind();
    await cluster.api.delete(`${VOLUMES}/v`, {});
    await cluster.idle();
    expect(await phase()).toBe('Bound');
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await phase()).toBeUndefined();
  });

  test('are Released with their claim, and Available once the reference is removed', async () => {
    await bind();
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await phase()).toBe('Released');
    await cluster.api.mergePatch(`${VOLUMES}/v`, { spec: { claimRef: null } });
    await cluster.idle();
    expect(await phase()).toBe('Available');
  });
});

test('an attributes class stays until no claim or volume names it', async () => {
  const metadata = { name: 'gold' };
  await cluster.api.create(CLASSES, {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'VolumeAttributesClass',
    metadata,
    driverName: 'd',
    parameters: { a: 'b' },
  });
  await createClaim('c', { volumeAttributesClassName: 'gold' });
  await createVolume('v', {
    volumeAttributesClassName: 'gold',
    hostPath: undefined,
    csi: { driver: 'd', volumeHandle: 'h' },
  });
  for (const path of [`${CLASSES}/gold`, `${CLAIMS}/c`]) {
    await cluster.api.delete(path, {});
    await cluster.idle();
    expect(await cluster.names(CLASSES)).toEqual(['gold']);
  }
  await cluster.api.delete(`${VOLUMES}/v`, {});
  await cluster.idle();
  expect(await cluster.names(CLASSES)).toEqual([]);
});

describe('ephemeral volumes', () => {
  const volumeClaimTemplate = { metadata: { labels: { a: 'b' } }, spec: claimSpec };
  const ephemeral = { volumes: [{ name: 'tmp', ephemeral: { volumeClaimTemplate } }] };

  test('get a claim that goes with the pod, also in a foreground deletion', async () => {
    const pod = await createPod(cluster, 'p', { ...ephemeral, nodeName: 'n' });
    await cluster.idle();
    expect((await cluster.find(`${CLAIMS}/p-tmp`)).metadata).toMatchObject({
      labels: { a: 'b' },
      ownerReferences: [{ kind: 'Pod', uid: pod.metadata.uid, controller: true, blockOwnerDeletion: true }],
    });
    await cluster.api.delete(`${PODS}/p`, { ...NOW, propagationPolicy: 'Foreground' });
    await cluster.idle(50_000);
    expect([await cluster.names(CLAIMS), await cluster.names(PODS)]).toEqual([[], []]);
  });

  test('do not take over another claim of that name', async () => {
    await createClaim('p-tmp');
    await createPod(cluster, 'p', ephemeral);
    await cluster.settle();
    await cluster.ring();
    const { items } = await cluster.find(`${NS}/events`);
    expect(items).toMatchObject([
      {
        reason: 'FailedBinding',
        message: 'ephemeral volume tmp: PVC default/p-tmp was not created for pod default/p (pod is not owner)',
        count: 2,
      },
    ]);
  });
});
