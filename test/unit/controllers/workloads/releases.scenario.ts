/** Where the workload controllers of the releases differ, and what a change of release does to workloads. */
import { describe, expect, test } from 'vitest';
import { policyRules } from '../../../../src/apiserver/policy/rbac-index.ts';
import { uncoveredRules } from '../../../../src/apiserver/registry/auth/escalation.ts';
import { PATCH_VERSIONS } from '../../../../src/machinery/api/releases.ts';
import { createPod, createService, NODES, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { conditionsOf, createAutoscaler, createTarget, HPAS } from './autoscaler-support.ts';
import { APPS, items, setReady, template, workloadCluster } from './support.ts';

const SET = `${APPS}/statefulsets/web`;
const selector = { matchLabels: { app: 'web' } };

async function createSet(cluster: Cluster, replicas: number, more: object): Promise<void> {
  const spec = { replicas, selector, template: template(), ...more };
  await cluster.api.create(`${APPS}/statefulsets`, { metadata: { name: 'web' }, spec });
  await cluster.settle();
}

async function setImage(cluster: Cluster, image: string): Promise<void> {
  await cluster.api.mergePatch(SET, { spec: { template: { spec: { containers: [{ name: 'c', image }] } } } });
  await cluster.settle();
}

async function schedulingMessage(cluster: Cluster, name: string, spec: object): Promise<string> {
  await createPod(cluster, name, spec);
  await cluster.settle();
  return (await cluster.find(`${PODS}/${name}`)).status.conditions[0].message;
}

async function withNode(kubernetesVersion: string): Promise<Cluster> {
  const cluster = await workloadCluster({ kubernetesVersion });
  const status = { capacity: { cpu: '2', pods: '9' }, conditions: [{ type: 'Ready', status: 'True' }] };
  await cluster.api.create(NODES, { metadata: { name: 'n' }, status });
  await cluster.settle();
  return cluster;
}

describe.each([
  ['1.36', false],
  ['1.37', true],
])('%s', (kubernetesVersion, isNew) => {
  test('a parallel StatefulSet whose pods are broken', async () => {
    const cluster = await workloadCluster({ kubernetesVersion, featureGates: { MaxUnavailableStatefulSet: true } });
    await createSet(cluster, 3, { podManagementPolicy: 'Parallel' });
    await setReady(cluster, 'web-2');
    await setImage(cluster, 'fixed');
    const images = (await items(cluster, PODS)).map(({ spec }) => spec.containers[0].image);
    expect(images).toEqual(isNew ? ['fixed', 'fixed', 'i'] : ['i', 'i', 'i']);
  });

  test("the current revision of a StatefulSet with OnDelete, and others' conditions", async () => {
    const cluster = await workloadCluster({ kubernetesVersion });
    await createSet(cluster, 1, { updateStrategy: { type: 'OnDelete' } });
    await cluster.api.mergePatch(`${SET}/status`, { status: { conditions: [{ type: 'Custom', status: 'True' }] } });
    await setImage(cluster, 'new');
    await cluster.api.delete(`${PODS}/web-0`, {});
    await cluster.settle();
    await setReady(cluster, 'web-0');
    await cluster.idle();
    const { currentRevision, updateRevision, conditions } = (await cluster.find(SET)).status;
    expect([currentRevision === updateRevision, conditions !== undefined]).toEqual([isNew, isNew]);
  });

  test("an autoscaler's observed generation, and its message about rivals", async () => {
    const cluster = await workloadCluster({ kubernetesVersion });
    await createTarget(cluster, 1);
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web' };
    for (const name of ['a', 'b', 'c']) await createAutoscaler(cluster, { scaleTargetRef }, name);
    await cluster.api.mergePatch(`${HPAS}/a`, { spec: { maxReplicas: 4 } });
    await cluster.idle();
    expect((await cluster.find(`${HPAS}/a`)).status.observedGeneration).toBe(isNew ? 2 : undefined);
    const owners = isNew
      ? 'more than one HPA (e.g. [default/a default/b])'
      : 'multiple HPAs: [default/a default/b default/c]';
    expect((await conditionsOf(cluster, 'a'))[1]!.message).toBe(`pods by selector app=web are controlled by ${owners}`);
  });

  test('the room that a pod takes while it moves CPU between its containers', async () => {
    const cluster = await withNode(kubernetesVersion);
    const cpu = (name: string, amount: string) => ({ name, image: 'i', resources: { requests: { cpu: amount } } });
    await createPod(cluster, 'resizing', { containers: [cpu('a', '900m'), cpu('b', '100m')], nodeName: 'n' });
    const containerStatuses = [cpu('a', '100m'), cpu('b', '900m')];
    await cluster.api.mergePatch(`${PODS}/resizing/status`, { status: { containerStatuses } });
    await createPod(cluster, 'next', { containers: [cpu('c', '1')] });
    await cluster.settle();
    expect((await cluster.find(`${PODS}/next`)).spec.nodeName).toBe(isNew ? 'n' : undefined);
    await cluster.restart({ kubernetesVersion: '1.37' });
    expect((await cluster.find(`${PODS}/next`)).spec.nodeName).toBe('n');
  });

  test('Endpoints go with their Service', async () => {
    const cluster = await workloadCluster({ kubernetesVersion });
    await createService(cluster, 'manual');
    await cluster.api.create(`${NS}/endpoints`, { metadata: { name: 'manual' } });
    await cluster.idle();
    await cluster.api.delete(`${NS}/services/manual`, {});
    await cluster.idle(10_000);
    expect(await cluster.names(`${NS}/endpoints`)).toEqual(['kubernetes']);
  });

  test("the scheduler's messages about preemption", async () => {
    const cluster = await withNode(kubernetesVersion);
    const containers = [{ name: 'c', image: 'i', resources: { requests: { cpu: '2' } } }];
    await cluster.api.create('/apis/scheduling.k8s.io/v1/priorityclasses', { metadata: { name: 'high' }, value: 9 });
    await createPod(cluster, 'low', { containers, nodeName: 'n' });
    const full = '0/1 nodes are available: 1 Insufficient cpu.';
    const noVictims = 'preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.';
    expect(await schedulingMessage(cluster, 'equal', { containers })).toBe(
      isNew ? `${full} ${noVictims}` : `${full} no new claims to deallocate, ${noVictims}`,
    );
    await schedulingMessage(cluster, 'high', { containers, priorityClassName: 'high' });
    const planned = ' preemption: found a potential placement for pod on node n, preempting 1 victims';
    expect(await cluster.events()).toContain(`FailedScheduling: ${full}${isNew ? planned : ''}`);
  });
});

test('a CSI driver keeps pods off the nodes that lack it', async () => {
  const cluster = await withNode('1.37');
  const STORAGE = '/apis/storage.k8s.io/v1';
  const [accessModes, size] = [['ReadWriteOnce'], { storage: '1Gi' }];
  await cluster.api.create(`${STORAGE}/csidrivers`, {
    metadata: { name: 'd' },
    spec: { preventPodSchedulingIfMissing: true },
  });
  await cluster.api.create('/api/v1/persistentvolumes', {
    metadata: { name: 'v' },
    spec: { accessModes, capacity: size, csi: { driver: 'd', volumeHandle: 'h' } },
  });
  await cluster.api.create(`${NS}/persistentvolumeclaims`, {
    metadata: { name: 'c' },
    spec: { accessModes, resources: { requests: size } },
  });
  await cluster.settle();
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }];
  expect(await schedulingMessage(cluster, 'p', { volumes })).toContain('1 d CSI driver is not installed on the node.');
  await cluster.api.create(`${STORAGE}/csinodes`, {
    metadata: { name: 'n' },
    spec: { drivers: [{ name: 'd', nodeID: 'n' }] },
  });
  await cluster.settle();
  await cluster.pass(2_000);
  expect((await cluster.find(`${PODS}/p`)).spec.nodeName).toBe('n');
});

test('an upgrade and a rollback restart no pod, and bring the nodes, roles and APIServices along', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 2 });
  const probe = { httpGet: { port: 80 } };
  const podSpec = {
    serviceAccountName: 'default',
    resources: { limits: { cpu: '1' } },
    containers: [{ name: 'c', image: 'i', livenessProbe: probe, volumeMounts: [{ name: 'v', mountPath: '/v' }] }],
    volumes: [{ name: 'v', emptyDir: {} }],
  };
  const kinds = ['deployments', 'statefulsets', 'daemonsets'];
  for (const app of kinds) {
    const spec = { selector: { matchLabels: { app } }, template: template({ app }, podSpec) };
    await cluster.api.create(`${APPS}/${app}`, { metadata: { name: app }, spec });
  }
  await cluster.idle(60_000);
  const children = async (): Promise<string[]> => {
    const lists = await Promise.all(
      [PODS, `${APPS}/replicasets`, `${APPS}/controllerrevisions`].map((path) => items(cluster, path)),
    );
    return lists.flat().map(({ metadata }) => `${metadata.name} ${metadata.uid} ${metadata.generation}`);
  };
  const before = await children();
  expect(before).toHaveLength(4 + 1 + 2);
  for (const kubernetesVersion of ['1.37', '1.36'] as const) {
    await cluster.restart({ kubernetesVersion });
    await cluster.idle(60_000);
    // A write stores the release's defaults.
    for (const app of kinds)
      await cluster.api.mergePatch(`${APPS}/${app}/${app}`, { metadata: { labels: { kubernetesVersion } } });
    await cluster.idle(60_000);
    expect(await children()).toEqual(before);
    const kubelets = (await items(cluster, NODES)).map(({ status }) => status.nodeInfo.kubeletVersion);
    expect(kubelets).toEqual(Array(2).fill(`v${PATCH_VERSIONS[kubernetesVersion]}`));
    const apiServices = await cluster.names('/apis/apiregistration.k8s.io/v1/apiservices');
    expect(apiServices.includes('v1.storagemigration.k8s.io')).toBe(kubernetesVersion === '1.37');
  }
});

test('an upgraded cluster has the permissions of a new one', async () => {
  const [upgraded, fresh] = [await workloadCluster(), await workloadCluster({ kubernetesVersion: '1.37' })];
  await upgraded.restart({ kubernetesVersion: '1.37' });
  await upgraded.idle();
  const RBAC = '/apis/rbac.authorization.k8s.io/v1';
  for (const resource of ['clusterroles', 'clusterrolebindings', 'roles', 'rolebindings']) {
    const [actual, wanted] = [await items(upgraded, `${RBAC}/${resource}`), await items(fresh, `${RBAC}/${resource}`)];
    expect(actual.map(({ metadata, subjects }) => [metadata.name, subjects])).toEqual(
      wanted.map(({ metadata, subjects }) => [metadata.name, subjects]),
    );
    expect(wanted.flatMap(({ rules }, i) => uncoveredRules(policyRules(actual[i].rules), policyRules(rules)))).toEqual(
      [],
    );
  }
});
