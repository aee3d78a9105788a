import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, lookAgain, revisionOf, setReady, template, workloadCluster } from './support.ts';

const SET = `${APPS}/statefulsets/web`;
const REVISIONS = `${APPS}/controllerrevisions`;
const CLAIMS = `${NS}/persistentvolumeclaims`;
const PARALLEL = { podManagementPolicy: 'Parallel' };
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const volumeClaimTemplates = [{ metadata: { name: 'data', labels: { tier: 'db' } }, spec: claimSpec }];

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

async function createSet(replicas: number, more: object = {}) {
  const spec = { replicas, serviceName: 's', selector: { matchLabels: { app: 'web' } }, template: template(), ...more };
  await cluster.api.create(`${APPS}/statefulsets`, { kind: 'StatefulSet', metadata: { name: 'web' }, spec });
  await cluster.settle();
}

async function edit(spec: JsonObject) {
  await cluster.api.mergePatch(SET, { spec });
  await cluster.settle();
}

async function ready(...ordinals: number[]) {
  for (const ordinal of ordinals) {
    await setReady(cluster, `web-${ordinal}`);
    await cluster.settle();
  }
}

async function remove(path: string, options: JsonObject = {}) {
  await cluster.api.delete(path, options);
  await cluster.settle();
}

const setImage = (image: string) => edit({ template: { spec: { containers: [{ name: 'c', image }] } } });
const images = async () => (await items(cluster, PODS)).map(({ spec }) => spec.containers[0].image).join(' ');
const status = async () => (await cluster.find(SET)).status;
const history = async () =>
  (await items(cluster, REVISIONS))
    .map(({ revision, data }) => `${revision}:${data.spec.template.spec.containers[0].image}`)
    .sort();
const claimOwners = async () =>
  (await items(cluster, CLAIMS)).map(({ metadata }) => metadata.ownerReferences?.[0].name);

test('pods start in order with their identity and claims, and a settled set writes nothing', async () => {
  const unscheduled = template(undefined, { schedulerName: 'none' });
  await createSet(2, { template: unscheduled, ordinals: { start: 5 }, volumeClaimTemplates, minReadySeconds: 10 });
  await ready(5);
  expect(await cluster.names(PODS)).toEqual(['web-5']);
  cluster.evict();
  await cluster.pass(10_000);
  await ready(6);
  await cluster.idle(10_000);
  const [name] = await cluster.names(REVISIONS);
  const { metadata, spec } = await cluster.find(`${PODS}/web-6`);
  expect(metadata.labels).toEqual({
    app: 'web',
    'apps.kubernetes.io/pod-index': '6',
    'controller-revision-hash': name,
    'statefulset.kubernetes.io/pod-name': 'web-6',
  });
  expect([spec.hostname, spec.subdomain]).toEqual(['web-6', 's']);
  expect(spec.volumes[0]).toEqual({ name: 'data', persistentVolumeClaim: { claimName: 'data-web-6' } });
  expect((await cluster.find(`${CLAIMS}/data-web-6`)).metadata.labels).toEqual({ app: 'web', tier: 'db' });
  expect(await status()).toEqual({
    observedGeneration: 1,
    replicas: 2,
    readyReplicas: 2,
    availableReplicas: 2,
    currentReplicas: 2,
    updatedReplicas: 2,
    currentRevision: name,
    updateRevision: name,
    collisionCount: 0,
  });
  expect(await cluster.events()).toEqual(
    expect.arrayContaining([
      'SuccessfulCreate: Create Claim data-web-5 Pod web-5 in StatefulSet web success',
      'SuccessfulCreate: Create Pod web-5 in StatefulSet web successful',
    ]),
  );
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
});

test('an ordered scale-down waits for unready pods, and for each deletion', async () => {
  await createSet(3, { template: template(undefined, { nodeName: 'n' }) });
  await ready(0, 1, 2);
  const deleting = async () => (await items(cluster, PODS)).map(({ metadata }) => 'deletionTimestamp' in metadata);
  await setReady(cluster, 'web-0', false);
  await edit({ replicas: 1 });
  expect(await deleting()).toEqual([false, false, false]);
  await ready(0);
  expect(await deleting()).toEqual([false, false, true]);
  await remove(`${PODS}/web-2`, { gracePeriodSeconds: 0 });
  expect(await deleting()).toEqual([false, true]);
});

test('a rollout stops at the partition, below which pods keep their revision', async () => {
  await createSet(3, { ...PARALLEL, updateStrategy: { rollingUpdate: { partition: 1 } } });
  await ready(0, 1, 2);
  await setImage('j');
  expect(await images()).toBe('i i j');
  await ready(2, 1);
  await remove(`${PODS}/web-0`);
  await ready(0);
  expect(await images()).toBe('i j j');
  expect(await status()).toMatchObject({ currentReplicas: 1, updatedReplicas: 2 });
  await edit({ updateStrategy: { rollingUpdate: { partition: 0 } } });
  await ready(0);
  const { currentRevision, updateRevision, currentReplicas } = await status();
  expect([await images(), currentRevision, currentReplicas]).toEqual(['j j j', updateRevision, 3]);
});

test('a rollout without rollingUpdate replaces each pod once', async () => {
  await createSet(2, { ...PARALLEL, updateStrategy: { type: 'RollingUpdate' } });
  await ready(0, 1);
  await setImage('j');
  await ready(1, 0);
  expect(await images()).toBe('j j');
  const deletions = (await items(cluster, `${NS}/events`)).filter(({ reason }) => reason === 'SuccessfulDelete');
  expect(deletions.map(({ count }) => count)).toEqual([1, 1]);
});

test('maxUnavailable applies with its gate', async () => {
  cluster = await workloadCluster({ featureGates: { MaxUnavailableStatefulSet: true } });
  await createSet(3, { ...PARALLEL, updateStrategy: { rollingUpdate: { maxUnavailable: '70%' } } });
  await ready(0, 1, 2);
  await setImage('j');
  expect(await images()).toBe('i j j');
});

test('OnDelete replaces only failed pods; history is renumbered and limited to unused revisions', async () => {
  await createSet(2, { ...PARALLEL, updateStrategy: { type: 'OnDelete' }, revisionHistoryLimit: 1 });
  for (const image of ['j', 'k', 'j']) await setImage(image);
  expect(await history()).toEqual(['1:i', '3:k', '4:j']);
  await setImage('l');
  expect(await history()).toEqual(['1:i', '4:j', '5:l']);
  await cluster.api.mergePatch(`${PODS}/web-0/status`, { status: { phase: 'Failed' } });
  await cluster.idle();
  expect(await images()).toBe('l i');
});

test('the retention policy deletes claims, and a new pod waits for its old claim to go', async () => {
  await createSet(2, { ...PARALLEL, volumeClaimTemplates });
  await ready(0, 1);
  expect(await claimOwners()).toEqual([undefined, undefined]);
  await edit({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Delete' } });
  expect(await claimOwners()).toEqual(['web', 'web']);
  const finalizers = ['example.com/hold'];
  await cluster.api.mergePatch(`${CLAIMS}/data-web-1`, { metadata: { finalizers } });
  await edit({ replicas: 1 });
  expect(await claimOwners()).toEqual(['web', 'web-1']);
  await edit({ replicas: 2 });
  expect(await cluster.names(PODS)).toEqual(['web-0']);
  await cluster.api.mergePatch(`${CLAIMS}/data-web-1`, { metadata: { finalizers: null } });
  await cluster.settle();
  expect([await cluster.names(PODS), await claimOwners()]).toEqual([
    ['web-0', 'web-1'],
    ['web', 'web'],
  ]);
  await remove(SET);
  await cluster.idle(5_000);
  expect(await cluster.names(CLAIMS)).toEqual([]);
});

test('a new set adopts the pods and history of an orphaning deletion, and reports volumes that it cannot add', async () => {
  await createSet(1);
  await ready(0);
  const { uid } = (await cluster.find(`${PODS}/web-0`)).metadata;
  await createPod(cluster, 'other-0', {}, { labels: { app: 'web' } });
  await remove(SET, { propagationPolicy: 'Orphan' });
  await createSet(1, { volumeClaimTemplates });
  expect((await cluster.find(`${PODS}/web-0`)).metadata).toMatchObject({ uid, ownerReferences: [{ name: 'web' }] });
  expect((await cluster.find(`${PODS}/other-0`)).metadata.ownerReferences).toBeUndefined();
  expect(await history()).toEqual(['1:i']);
  expect((await cluster.events()).join()).toContain('FailedUpdate: Update Pod web-0 in StatefulSet web failed error');
});

test('a huge set whose pods are rejected backs off', async () => {
  await createSet(2 ** 31 - 1, { ...PARALLEL, template: template(undefined, { serviceAccountName: 'missing' }) });
  await cluster.pass(60_000);
  const [event, ...others] = await items(cluster, `${NS}/events`);
  expect(others).toEqual([]);
  expect(event.message).toMatch(/^Create Pod web-0 in StatefulSet web failed error: .*"missing" not found/);
  expect(event.count).toBeLessThan(10);
});

test('a revision whose name is taken counts a collision', async () => {
  await createSet(0);
  const [name] = await cluster.names(REVISIONS);
  await remove(SET);
  await cluster.api.create(REVISIONS, { kind: 'ControllerRevision', metadata: { name }, data: {}, revision: 1 });
  await createSet(0);
  expect((await status()).collisionCount).toBe(1);
  expect(await cluster.names(REVISIONS)).toHaveLength(2);
});

test('a revision has the name and bytes that kube-controller-manager 1.36.3 gives it', async () => {
  const metadata = { labels: { app: 'web' }, annotations: { note: 'a<b & é' } };
  await createSet(0, { template: { ...template(), metadata } });
  const response = await cluster.connection.api(new Request(`https://loopback${REVISIONS}/web-7c9b77c774`));
  expect(await response.text()).toContain(
    '"data":{"spec":{"template":{"$patch":"replace","metadata":{"annotations":{"note":"a\\u003cb \\u0026 é"},' +
      '"labels":{"app":"web"}},"spec":{"containers":[{"image":"i","imagePullPolicy":"Always","name":"c",' +
      '"resources":{},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],' +
      '"dnsPolicy":"ClusterFirst","restartPolicy":"Always","schedulerName":"default-scheduler",' +
      '"securityContext":{},"terminationGracePeriodSeconds":30}}}},"revision":1}',
  );
});

test('a claim with another controller is left to it', async () => {
  const { metadata } = await createPod(cluster, 'keeper');
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'keeper', uid: metadata.uid, controller: true }];
  const claim = { kind: 'PersistentVolumeClaim', metadata: { name: 'data-web-0', ownerReferences }, spec: claimSpec };
  await cluster.api.create(CLAIMS, claim);
  await createSet(1, { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } });
  expect((await cluster.find(`${CLAIMS}/data-web-0`)).metadata.ownerReferences).toEqual(ownerReferences);
  expect((await cluster.events()).join()).toContain('ConflictingController: PersistentVolumeClaim data-web-0');
});

test('nothing happens while ControllerRevisions are disabled', async () => {
  cluster = await workloadCluster({ runtimeConfig: { 'apps/v1/controllerrevisions': false } });
  await createSet(1);
  await cluster.idle();
  expect(await cluster.names(PODS)).toEqual([]);
});
