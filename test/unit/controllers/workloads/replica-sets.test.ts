import { beforeEach, expect, test } from 'vitest';
import { controllerUser } from '../../../../src/apiserver/authn/loopback.ts';
import { ApiClient } from '../../../../src/controllers/runtime/connection.ts';
import { podFromTemplate } from '../../../../src/controllers/workloads/pods.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NS, PODS } from '../objects.ts';
import { Cluster } from '../support.ts';
import { APPS, items, lookAgain, revisionOf, setReady, template, workloadCluster } from './support.ts';

const SET = `${APPS}/replicasets/web`;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

async function createSet(replicas: number, more: object = {}) {
  const spec = { replicas, selector: { matchLabels: { app: 'web' } }, template: template(), ...more };
  await cluster.api.create(`${APPS}/replicasets`, { kind: 'ReplicaSet', metadata: { name: 'web' }, spec });
  await cluster.settle();
}

async function scale(replicas: number) {
  await cluster.api.mergePatch(SET, { spec: { replicas } });
  await cluster.settle();
}

const status = async () => (await cluster.find(SET)).status;

test('nothing happens without the flag, and switching it on catches up', async () => {
  cluster = await Cluster.make();
  await createSet(2);
  expect(await cluster.names(PODS)).toEqual([]);
  await cluster.restart({ workloadControllers: true });
  expect(await cluster.names(PODS)).toHaveLength(2);
});

test('a ReplicaSet gets its pods, replaces a deleted one, and then writes nothing', async () => {
  await createSet(3);
  const [first] = await cluster.names(PODS);
  expect(await cluster.events()).toContain(`SuccessfulCreate: Created pod: ${first}`);
  await cluster.api.delete(`${PODS}/${first}`, {});
  await cluster.idle();
  expect(await status()).toEqual({
    replicas: 3,
    fullyLabeledReplicas: 3,
    terminatingReplicas: 0,
    observedGeneration: 1,
  });
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  await cluster.idle();
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
});

test('a ReplicationController gets its pods', async () => {
  const spec = { replicas: 2, template: template() };
  await cluster.api.create(`${NS}/replicationcontrollers`, {
    kind: 'ReplicationController',
    metadata: { name: 'web' },
    spec,
  });
  await cluster.idle();
  expect((await cluster.find(`${NS}/replicationcontrollers/web`)).status).toEqual({
    replicas: 2,
    fullyLabeledReplicas: 2,
    observedGeneration: 1,
  });
});

test('pods become available after minReadySeconds, and a scale-down spares the ready ones', async () => {
  await createSet(3, { minReadySeconds: 10 });
  const [, ready] = await cluster.names(PODS);
  await setReady(cluster, ready!);
  await scale(1);
  expect(await cluster.names(PODS)).toEqual([ready]);
  expect(await status()).not.toHaveProperty('availableReplicas');
  await cluster.idle(10_000);
  expect(await status()).toMatchObject({ readyReplicas: 1, availableReplicas: 1 });
});

test('a matching orphan is adopted, and released when its labels change', async () => {
  await createPod(cluster, 'orphan', {}, { labels: { app: 'web' } });
  await createSet(1);
  expect(await items(cluster, PODS)).toMatchObject([
    { metadata: { name: 'orphan', ownerReferences: [{ name: 'web' }] } },
  ]);
  await cluster.api.mergePatch(`${PODS}/orphan`, { metadata: { labels: { app: 'other' } } });
  await cluster.idle();
  expect((await cluster.find(`${PODS}/orphan`)).metadata.ownerReferences).toBeUndefined();
  await cluster.api.mergePatch(`${PODS}/orphan`, { metadata: { labels: { app: 'web' } } });
  await cluster.idle();
  expect(await cluster.names(PODS)).toHaveLength(1);
});

test('an orphaning deletion leaves the pods without an owner', async () => {
  await createSet(2);
  await cluster.api.delete(SET, { propagationPolicy: 'Orphan' });
  await cluster.idle(5_000);
  expect((await items(cluster, PODS)).map(({ metadata }) => metadata.ownerReferences)).toEqual([undefined, undefined]);
});

test('pods that arrive after their ReplicaSet is gone share one check, and are collected', async () => {
  await createSet(0);
  const pod = podFromTemplate(await cluster.find(SET));
  await cluster.api.delete(SET, {});
  await cluster.idle();
  const controller = new ApiClient(cluster.connection, { user: controllerUser('replicaset-controller') });
  for (let i = 0; i < 3; i++) await controller.create(PODS, pod);
  expect(new Set((await cluster.work()).filter((item) => item.includes('check-owner'))).size).toBe(1);
  await cluster.idle();
  expect(await cluster.names(PODS)).toEqual([]);
});

test('quota applies, the failure shows, and the retries back off across hibernation', async () => {
  await cluster.api.create(`${NS}/resourcequotas`, {
    kind: 'ResourceQuota',
    metadata: { name: 'q' },
    spec: { hard: { pods: '1' } },
  });
  await cluster.settle();
  await createSet(2);
  expect((await status()).conditions).toMatchObject([{ type: 'ReplicaFailure', reason: 'FailedCreate' }]);
  for (let minute = 0; minute < 30; minute++) {
    cluster.evict();
    await cluster.pass(60_000);
  }
  const failures = (await items(cluster, `${NS}/events`)).filter(({ reason }) => reason === 'FailedCreate');
  expect(failures).toHaveLength(1);
  expect(failures[0].count).toBeLessThan(18);
  await scale(1);
  expect(await status()).not.toHaveProperty('conditions');
});

test("the controller has only its own role's permissions", async () => {
  await cluster.api.delete(
    '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:controller:replicaset-controller',
    {},
  );
  await createSet(1);
  expect(await cluster.names(PODS)).toEqual([]);
});

test('the controllers stand down while kube-controller-manager holds its lease', async () => {
  const renewTime = () => cluster.connection.now().toISOString().replace('Z', '000Z');
  const spec = { holderIdentity: 'real', leaseDurationSeconds: 15, renewTime: renewTime() };
  await cluster.api.create(LEASES, { kind: 'Lease', metadata: { name: 'kube-controller-manager' }, spec });
  await cluster.settle();
  await createSet(1);
  await cluster.pass(10_000);
  await cluster.api.mergePatch(`${LEASES}/kube-controller-manager`, { spec: { renewTime: renewTime() } });
  expect(await cluster.work()).toHaveLength(1);
  await cluster.pass(14_000);
  expect(await cluster.names(PODS)).toEqual([]);
  await cluster.idle(6_000);
  expect(await cluster.names(PODS)).toHaveLength(1);
});

test('a pod that cannot be deleted does not block a scale-down', async () => {
  await createSet(4);
  const [kept, ...others] = await cluster.names(PODS);
  for (const name of others) await setReady(cluster, name);
  cluster.intercept = ({ method, path }) => (method === 'DELETE' && path.endsWith(kept!) ? 'protected' : undefined);
  await scale(0);
  expect(await cluster.names(PODS)).toEqual([kept]);
  expect((await status()).conditions).toMatchObject([{ reason: 'FailedDelete', message: 'protected' }]);
});

test('a pod wakes its ReplicaSet only with what the set counts', async () => {
  await createSet(1);
  const [name] = await cluster.names(PODS);
  const wakes = async (status: JsonObject) => {
    await cluster.idle();
    await cluster.api.mergePatch(`${PODS}/${name}/status`, { status });
    return (await cluster.work()).some((item) => item.includes('replicaset'));
  };
  const ready = (status: string, day: number) => ({
    conditions: [{ type: 'Ready', status, lastTransitionTime: `2026-01-0${day}T00:00:00Z` }],
  });
  expect(await wakes({ hostIP: '10.1.0.1', ...ready('False', 1) })).toBe(false);
  expect(await wakes(ready('True', 1))).toBe(true);
  expect(await wakes({ containerStatuses: [{ name: 'c', restartCount: 1 }] })).toBe(false);
  expect(await wakes(ready('True', 2))).toBe(true);
  expect(await wakes(ready('False', 2))).toBe(true);
  expect(await wakes({ phase: 'Failed' })).toBe(true);
});
