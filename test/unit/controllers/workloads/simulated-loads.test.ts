/** Which pods share a `gunwale.dev/simulate-load`. */
import { beforeEach, expect, test } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import { createPod, NS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const POD_METRICS = '/apis/metrics.k8s.io/v1beta1/namespaces/default/pods';
const PATHS: Record<string, string> = {
  replicasets: APPS,
  deployments: APPS,
  statefulsets: APPS,
  daemonsets: APPS,
  replicationcontrollers: NS,
  jobs: '/apis/batch/v1/namespaces/default',
};
const load = (cpu: string | undefined) => (cpu === undefined ? {} : { 'gunwale.dev/simulate-load': `cpu=${cpu}` });

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 2, simulatedMetrics: true });
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
  await cluster.api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'rollouts.example.com' },
    spec: { group: 'example.com', scope: 'Namespaced', names: { plural: 'rollouts', kind: 'Rollout' }, versions },
  });
  await cluster.settle();
});

async function createOwner(name: string, cpu?: string): Promise<Tree[]> {
  const [path, type] = [
    '/apis/example.com/v1/namespaces/default/rollouts',
    { apiVersion: 'example.com/v1', kind: 'Rollout' },
  ];
  await cluster.api.create(path, { ...type, metadata: { name, annotations: load(cpu) } });
  return [{ ...type, name, uid: (await cluster.find(`${path}/${name}`)).metadata.uid, controller: true }];
}

/** It has two pods. */
async function createWorkload(
  resource: string,
  name: string,
  ownerReferences: Tree[],
  { own, inTemplate, container = 'c' }: Partial<Record<'own' | 'inTemplate' | 'container', string>>,
): Promise<void> {
  const isJob = resource === 'jobs';
  const labels = { app: name, ...(resource === 'replicasets' && { 'pod-template-hash': name.split('-')[1]! }) };
  const pod = template(labels, {
    containers: [{ name: container, image: 'i' }],
    restartPolicy: isJob ? 'Never' : 'Always',
  });
  const annotations = { ...load(inTemplate), 'gunwale.dev/simulate': 'run' };
  const selector = resource === 'replicationcontrollers' ? labels : { matchLabels: labels };
  await cluster.api.create(`${PATHS[resource]}/${resource}`, {
    metadata: { name, ownerReferences, annotations: load(own) },
    spec: {
      ...(isJob ? { parallelism: 2 } : { replicas: 2, selector }),
      template: { ...pod, metadata: { labels, annotations } },
    },
  });
  await cluster.settle();
}

/** Of each pod. A request for that pod alone, or for its workload, must agree. */
async function usages(): Promise<string[]> {
  const all = await items(cluster, POD_METRICS);
  for (const { metadata, containers } of all) {
    expect((await cluster.find(`${POD_METRICS}/${metadata.name}`)).containers).toEqual(containers);
    const selected = await items(cluster, `${POD_METRICS}?labelSelector=app%3D${metadata.labels.app}`);
    expect(selected[0].containers).toEqual(containers);
  }
  return all.map(({ containers }) => containers[0].usage.cpu);
}

test.each([
  ...Object.keys(PATHS).map((resource) => [resource, 'template'] as const),
  ...['replicasets', 'deployments', 'statefulsets'].map((resource) => [resource, 'metadata'] as const),
])('stable and canary %s of one controller share the load in their %s', async (resource, place) => {
  const owner = await createOwner('web', place === 'metadata' ? '400m' : undefined);
  for (const name of ['web-stable', 'web-canary'])
    await createWorkload(resource, name, owner, place === 'metadata' ? { own: '400m' } : { inTemplate: '400m' });
  expect(await usages()).toEqual(Array(4).fill('100m'));
});

test("a custom workload's load replaces the copies on its ReplicaSets", async () => {
  const owner = await createOwner('web', '800m');
  await createWorkload('replicasets', 'web-stable', owner, { own: '400m' });
  await createWorkload('replicasets', 'web-canary', owner, {});
  expect(await usages()).toEqual(Array(4).fill('200m'));
});

test.each([
  ['400m', undefined],
  [undefined, '400m'],
])('the pods that a custom workload controls itself share its load %s, or their own %s', async (own, inTemplate) => {
  const ownerReferences = await createOwner('web', own);
  for (const name of ['a', 'b'])
    await createPod(cluster, name, {}, { ownerReferences, labels: { app: name }, annotations: load(inTemplate) });
  await cluster.settle();
  expect(await usages()).toEqual(['200m', '200m']);
});

test('other loads, containers and controllers share nothing', async () => {
  const [shop, other] = [await createOwner('shop'), await createOwner('other')];
  await createWorkload('deployments', 'a', shop, { own: '400m' });
  await createWorkload('deployments', 'b', shop, { own: '600m' });
  await createWorkload('deployments', 'c', shop, { own: '400m', container: 'backend' });
  await createWorkload('deployments', 'd', other, { own: '400m' });
  expect(await usages()).toEqual(['200m', '300m', '200m', '200m'].flatMap((one) => [one, one]));
});
