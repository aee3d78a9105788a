import { beforeEach, describe, expect, test } from 'vitest';
import { createNode, createPod, NODES, NOW, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make();
});

describe('the pod collector', () => {
  test('fails and deletes the pods of a deleted node after 40 s, across hibernation', async () => {
    await createNode(cluster, 'n');
    await createPod(cluster, 'gone', { nodeName: 'n' });
    await createPod(cluster, 'held', { nodeName: 'n' }, { finalizers: ['a.io/b'] });
    await createPod(cluster, 'other', { nodeName: 'm' });
    await cluster.api.delete(`${NODES}/n`, {});
    await cluster.settle();
    await cluster.pass(39_000);
    expect(await cluster.names(PODS)).toHaveLength(3);
    cluster.evict();
    await cluster.idle(1_000);
    expect(await cluster.names(PODS)).toEqual(['held', 'other']);
    expect((await cluster.find(`${PODS}/held`)).status).toMatchObject({
      phase: 'Failed',
      conditions: [{ type: 'DisruptionTarget', reason: 'DeletionByPodGC', message: 'PodGC: node no longer exists' }],
    });
  });

  test('spares the pods of a node that registers again', async () => {
    await createNode(cluster, 'n');
    await createPod(cluster, 'p', { nodeName: 'n' });
    await cluster.api.delete(`${NODES}/n`, {});
    await createNode(cluster, 'n');
    await cluster.idle(60_000);
    expect(await cluster.names(PODS)).toEqual(['p']);
  });

  test('finishes the deletion of a pod whose node never existed, and leaves its neighbours', async () => {
    for (const name of ['deleted', 'kept']) await createPod(cluster, name, { nodeName: 'n' });
    expect(await cluster.work()).toEqual([]);
    await cluster.api.delete(`${PODS}/deleted`, {});
    await cluster.idle(45_000);
    expect(await cluster.names(PODS)).toEqual(['kept']);
  });

  test('leaves a terminating pod to its kubelet, until the node is out of service', async () => {
    await createNode(cluster, 'n');
    await createPod(cluster, 'p', { nodeName: 'n' });
    await cluster.api.delete(`${PODS}/p`, {});
    await cluster.idle(45_000);
    expect(await cluster.names(PODS)).toEqual(['p']);
    const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
    await cluster.api.mergePatch(`${NODES}/n`, { spec: { taints } });
    await cluster.idle();
    expect(await cluster.names(PODS)).toEqual([]);
  });

  test('fails an unscheduled pod that a finalizer holds', async () => {
    await createPod(cluster, 'p', {}, { finalizers: ['a.io/b'] });
    await cluster.api.delete(`${PODS}/p`, {});
    await cluster.idle();
    expect((await cluster.find(`${PODS}/p`)).status.phase).toBe('Failed');
  });
});

test('the TTL of nodes rises above 100 nodes, and falls below 90', async () => {
  const ttls = async () => {
    await cluster.idle();
    const { items } = await cluster.find(NODES);
    return [
      ...new Set(
        items.flatMap((node: { metadata: { annotations: object } }) => Object.values(node.metadata.annotations)),
      ),
    ];
  };
  for (let i = 0; i < 100; i++) await createNode(cluster, `n${i}`);
  expect(await ttls()).toEqual(['0']);
  await createNode(cluster, 'n100');
  expect(await ttls()).toEqual(['15']);
  for (let i = 90; i <= 100; i++) await cluster.api.delete(`${NODES}/n${i}`, {});
  expect(await ttls()).toEqual(['15']);
  await cluster.api.delete(`${NODES}/n89`, {});
  expect(await ttls()).toEqual(['0']);
  await cluster.api.mergePatch(`${NODES}/n1/status`, { status: { phase: 'Running' } });
  expect(await cluster.work()).toEqual([]);
});

describe('resource claims', () => {
  const ROOT = '/apis/resource.k8s.io/v1/namespaces/default';
  const CLAIMS = `${ROOT}/resourceclaims`;
  const apiVersion = 'resource.k8s.io/v1';
  const spec = { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } };
  const device = { driver: 'd.io', pool: 'p', device: 'd' };
  const allocation = { devices: { results: [{ request: 'r', ...device }] } };
  const finalizers = ['resource.kubernetes.io/delete-protection'];
  const createClaim = () =>
    cluster.api.create(CLAIMS, { apiVersion, kind: 'ResourceClaim', metadata: { name: 'c', finalizers }, spec });
  const createTemplate = () =>
    cluster.api.create(`${ROOT}/resourceclaimtemplates`, {
      apiVersion,
      kind: 'ResourceClaimTemplate',
      metadata: { name: 't' },
      spec: { spec },
    });

  test('are created once from a template that comes late, and deleted when the pod is done', async () => {
    await createPod(cluster, 'p', { resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 't' }] });
    await cluster.idle();
    expect(await cluster.events()).toEqual([
      'FailedResourceClaimCreation: PodResourceClaim gpu: resource claim template "t": resourceclaimtemplate.resource.k8s.io "t" not found',
    ]);
    await createTemplate();
    await cluster.idle();
    const names = await cluster.names(CLAIMS);
    expect(names).toEqual([expect.stringMatching(/^p-gpu-\w{5}$/)]);
    await cluster.api.mergePatch(`${PODS}/p/status`, { status: { resourceClaimStatuses: null } });
    await cluster.restart({ controlLoops: 'none' });
    await cluster.restart({ controlLoops: 'all' });
    expect((await cluster.find(`${PODS}/p`)).status.resourceClaimStatuses).toEqual([
      { name: 'gpu', resourceClaimName: names[0] },
    ]);
    await cluster.api.mergePatch(`${PODS}/p/status`, { status: { phase: 'Succeeded' } });
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual([]);
  });

  test('are reserved for a pod that has a node, and deallocated when it is gone', async () => {
    await createClaim();
    const pod = await createPod(cluster, 'p', {
      nodeName: 'n',
      resourceClaims: [{ name: 'gpu', resourceClaimName: 'c' }],
    });
    await cluster.idle();
    await cluster.api.mergePatch(`${CLAIMS}/c/status`, { status: { allocation, devices: [device] } });
    await cluster.idle();
    expect((await cluster.find(`${CLAIMS}/c`)).status.reservedFor).toEqual([
      { resource: 'pods', name: 'p', uid: pod.metadata.uid },
    ]);
    await cluster.api.delete(`${PODS}/p`, NOW);
    await cluster.idle();
    const { metadata, status } = await cluster.find(`${CLAIMS}/c`);
    expect([metadata.finalizers, status]).toEqual([undefined, {}]);
  });

  test('that are allocated and unused can be deleted', async () => {
    await createClaim();
    await cluster.api.mergePatch(`${CLAIMS}/c/status`, { status: { allocation } });
    await cluster.api.delete(`${CLAIMS}/c`, {});
    await cluster.idle();
    expect(await cluster.names(CLAIMS)).toEqual([]);
    expect(await cluster.names(`${NS}/events`)).toEqual([]);
  });
});
