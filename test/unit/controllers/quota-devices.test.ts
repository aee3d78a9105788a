import { expect, it } from 'vitest';
import type { JsonObject, KubeObject } from '../../../src/machinery/api/object.ts';
import { Cluster } from './support.ts';

const CORE = '/api/v1/namespaces/default';
const CLASSES = '/apis/resource.k8s.io/v1/deviceclasses';
const CLAIMS = '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims';
const ENTRIES = ['requests.example.com/gpu', 'requests.deviceclass.resource.kubernetes.io/gpu'];

it('quotas count the devices of claims as extended resources, and those of a pod only once', async () => {
  const cluster = await Cluster.make();
  const { api } = cluster;
  const claim = (name: string, count: number, metadata = {}): Promise<KubeObject> =>
    api.create(CLAIMS, {
      metadata: { name, ...metadata },
      spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu', count } }] } },
    });
  const used = async (): Promise<number[]> => {
    await cluster.settle();
    const { used } = (await api.get(`${CORE}/resourcequotas/q`)).status as { used: JsonObject };
    return ENTRIES.map((entry) => Number(used[entry]));
  };
  const hard = Object.fromEntries(ENTRIES.map((entry) => [entry, '99']));
  await claim('a', 1);
  await api.create(`${CORE}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard } });
  expect(await used()).toEqual([0, 0]);
  const gpu = await api.create(CLASSES, {
    metadata: { name: 'gpu' },
    spec: { extendedResourceName: 'example.com/gpu' },
  });
  expect(await used()).toEqual([1, 1]);

  const containers = [{ name: 'c', image: 'i', resources: { limits: { 'example.com/gpu': '3' } } }];
  const pod = await api.create(`${CORE}/pods`, { metadata: { name: 'p' }, spec: { containers } });
  const forPod = {
    annotations: { 'resource.kubernetes.io/extended-resource-claim': 'true' },
    ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'p', uid: pod.metadata.uid, controller: true }],
  };
  await claim('b', 3, forPod);
  expect(await used()).toEqual([4, 4]);
  await claim('c', 2, forPod);
  expect(await used()).toEqual([6, 6]);
  const requestMappings = [{ containerName: 'c', resourceName: 'example.com/gpu', requestName: 'r' }];
  const status = {
    ...(pod.status as JsonObject),
    extendedResourceClaimStatus: { resourceClaimName: 'c', requestMappings },
  };
  await api.update(`${CORE}/pods/p/status`, { ...pod, status });
  expect(await used()).toEqual([7, 6]);

  await api.delete(`${CLAIMS}/a`, {});
  expect(await used()).toEqual([6, 5]);
  await api.update(`${CLASSES}/gpu`, { ...gpu, spec: {} });
  expect(await used()).toEqual([3, 5]);
  await api.delete(`${CLASSES}/gpu`, {});
  expect(await used()).toEqual([3, 0]);
});
