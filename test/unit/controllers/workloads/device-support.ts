import { expect } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import { DRA } from '../../../upstream/devices/site.ts';
import { createPod } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { addNode, fateOf } from './scheduler-support.ts';
import { items, workloadCluster } from './support.ts';

export const DRIVER = 'gpu.example.com';
export const CLAIMS = `${DRA}/namespaces/default/resourceclaims`;
export const SLICES = `${DRA}/resourceslices`;
export const CLASSES = `${DRA}/deviceclasses`;
export const FULL = 'cannot allocate all claims';

export const gpus = (count: number, more: (i: number) => object = () => ({})) =>
  Array.from({ length: count }, (_, i) => ({ name: `gpu-${i}`, ...more(i) }));

/** A cluster with the class `gpu`, and these nodes. */
export async function deviceCluster(nodes = ['a'], settings: object = {}): Promise<Cluster> {
  const cluster = await workloadCluster({ nodeMonitorGracePeriodSeconds: 100_000, ...settings });
  for (const name of nodes) await addNode(cluster, name);
  await cluster.api.create(CLASSES, { metadata: { name: 'gpu' }, spec: { extendedResourceName: 'example.com/gpu' } });
  return cluster;
}

/** A pool with the node's name. */
export const addSlice = (cluster: Cluster, nodeName: string, devices: Tree[]) =>
  cluster.api.create(SLICES, {
    metadata: { name: nodeName },
    spec: { driver: DRIVER, nodeName, pool: { name: nodeName, resourceSliceCount: 1 }, devices },
  });

export const request = (more: object = {}, name = 'gpu') => ({ name, exactly: { deviceClassName: 'gpu', ...more } });

/** Three devices on each PCIe root. */
export const triples = (roots: number) =>
  gpus(3 * roots, (i) => ({ attributes: { root: { int: Math.floor(i / 3) } } }));

/** 16 pairs, each on one root. No bound sees that 15 {@link triples} are too few, so the search explodes there. */
export const PAIRS = {
  requests: Array.from({ length: 16 }, (_, i) => request({ count: 2 }, `r${i}`)),
  constraints: Array.from({ length: 16 }, (_, i) => ({ matchAttribute: `${DRIVER}/root`, requests: [`r${i}`] })),
};

export const addClaim = (cluster: Cluster, name: string, requests: Tree[] = [request()], more: object = {}) =>
  cluster.api.create(CLAIMS, { metadata: { name }, spec: { devices: { requests, ...more } } });

export const addTemplate = (cluster: Cluster, requests: Tree[] = [request()], more: object = {}) =>
  cluster.api.create(`${DRA}/namespaces/default/resourceclaimtemplates`, {
    metadata: { name: 'gpu' },
    spec: { spec: { devices: { requests, ...more } } },
  });

export const FROM_TEMPLATE = { resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 'gpu' }] };
export const using = (...claims: string[]) => ({
  resourceClaims: claims.map((resourceClaimName, i) => ({ name: `c${i}`, resourceClaimName })),
});

/** Creates a pod and its claim of the same name. Returns the pod's node, or why it has none. */
export async function claimAndSchedule(cluster: Cluster, name: string, requests?: Tree[], more?: object) {
  await addClaim(cluster, name, requests, more);
  await createPod(cluster, name, using(name));
  return fateOf(cluster, name);
}

/** `POOL/DEVICE` of a claim's allocation. */
export const devicesIn = ({ status }: Tree): string[] =>
  (status?.allocation?.devices.results ?? []).map(({ pool, device }: Tree) => `${pool}/${device}`);

export const devicesOf = async (cluster: Cluster, claim: string) => devicesIn(await cluster.find(`${CLAIMS}/${claim}`));

export const allDevices = async (cluster: Cluster) => (await items(cluster, CLAIMS)).flatMap(devicesIn).sort();

/** Lets retries run, and checks that nothing about devices then keeps the cluster awake. */
export async function rest(cluster: Cluster, milliseconds = 30_000): Promise<void> {
  await cluster.settle();
  await cluster.pass(milliseconds);
  expect((await cluster.work()).filter((item) => /scheduler|resource-claim|device/.test(item))).toEqual([]);
}
