/** Fills a cluster with running Deployments. The controllers and a kubelet make two, and the others are copies. */

import { randomUUID } from 'node:crypto';
import { at, mapOf } from '../../../src/machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../src/machinery/api/object.ts';
import type { Rig } from '../../edge/rig/rig.ts';
import type { RigCluster } from '../../edge/rig/support/tenants.ts';
import { pollUntil } from '../../support/poll.ts';
import { copy, importBulkLoad, NODE_STATUS, type Sizes } from './cluster.ts';
import { Kubelet, nodeName, podAddress } from './kubelet.ts';
import { failures } from './report.ts';
import type { Traffic } from './traffic.ts';

export interface Population extends Sizes {
  /** The percentage of Deployments that mount a Secret and a ConfigMap. */
  mounting: number;
}

export const REPLICAS = 30;
const TEMPLATES = 'templates';
const ZONES = 3;
/** A prime, by which the pods of each node come from all parts of the population. */
const STRIDE = 7_919;
const WAIT_MS = 1_200_000;
const UID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

export const appCount = ({ pods }: Sizes): number => Math.ceil(pods / REPLICAS);
export const appOf = (index: number, { namespaces }: Sizes): { name: string; namespace: string } => ({
  name: `app-${index}`,
  namespace: `ns-${index % namespaces}`,
});

export async function until(what: string, holds: () => boolean | Promise<boolean>, intervalMs = 1000): Promise<void> {
  const attempt = async (): Promise<boolean> => {
    if (await holds()) return true;
    if (failures.length > 100) throw new Error(`Gave up waiting until ${what}.`);
    return false;
  };
  await pollUntil(`this: ${what}`, attempt, { timeoutMs: WAIT_MS, intervalMs });
}

export function podSpec(mounted?: string): JsonObject {
  const env = Array.from({ length: 8 }, (_, n) => ({ name: `OPTION_${n}`, value: `${n}`.padStart(36, 'v') }));
  const volumes = mounted
    ? [
        { name: 'secret', secret: { secretName: mounted } },
        { name: 'config', configMap: { name: mounted } },
      ]
    : [];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/etc/${name}` }));
  const resources = { requests: { cpu: '100m', memory: '128Mi' } };
  return { volumes, containers: [{ name: 'app', image: 'example.com/app:1', env, volumeMounts, resources }] };
}

/** The objects of one running Deployment, with one of its pods last. */
async function templateOf(cluster: RigCluster, name: string, mounts: boolean): Promise<KubeObject[]> {
  const [core, apps] = [`/api/v1/namespaces/${TEMPLATES}`, `/apis/apps/v1/namespaces/${TEMPLATES}`];
  const labels = { app: name };
  const create = (path: string, body: object): Promise<KubeObject> =>
    cluster.json(path, { body: { metadata: { name, labels }, ...body } });
  const first = async (path: string): Promise<KubeObject> => {
    const { items } = await cluster.json<{ items: KubeObject[] }>(`${path}?labelSelector=app%3D${name}`);
    return cluster.json(`${path}/${items[0]!.metadata.name}`);
  };
  const data = { value: 'v'.repeat(512) };
  const mounted = mounts
    ? [await create(`${core}/secrets`, { data }), await create(`${core}/configmaps`, { data })]
    : [];
  const template = { metadata: { labels }, spec: podSpec(mounts ? name : undefined) };
  await create(`${apps}/deployments`, { spec: { replicas: REPLICAS, selector: { matchLabels: labels }, template } });
  await until(
    'the template runs',
    async () => at(await first(`${apps}/deployments`), 'status', 'availableReplicas') === REPLICAS,
  );
  return [
    ...mounted,
    ...(await Promise.all([`${apps}/deployments`, `${apps}/replicasets`, `${core}/pods`].map(first))),
  ];
}

function* copiesOf(templates: KubeObject[], index: number, sizes: Sizes): Generator<KubeObject> {
  const { name, namespace } = appOf(index, sizes);
  const uids = new Map<string, string>();
  const text = JSON.stringify(templates)
    .replaceAll(templates[0]!.metadata.name!, name)
    .replaceAll(`"${TEMPLATES}"`, `"${namespace}"`)
    .replace(UID, (uid) => uids.get(uid) ?? uids.set(uid, randomUUID()).get(uid)!);
  const copies = JSON.parse(text) as KubeObject[];
  const pod = copies.pop()!;
  yield* copies;
  for (let n = index * REPLICAS; n < (index + 1) * REPLICAS; n++) {
    const [ip, node] = [podAddress(n + 1), (n + Math.floor(n / sizes.nodes) * STRIDE) % sizes.nodes];
    yield {
      ...copy(pod, { name: pod.metadata.generateName + n.toString(36).padStart(5, '0') }),
      spec: { ...mapOf(pod.spec), nodeName: nodeName(node) },
      status: { ...mapOf(pod.status), podIP: ip, podIPs: [{ ip }] },
    };
  }
}

const nodeLabels = (index: number): Record<string, string> => ({
  'kubernetes.io/hostname': nodeName(index),
  'kubernetes.io/os': 'linux',
  'beta.kubernetes.io/os': 'linux',
  'topology.kubernetes.io/zone': `zone-${index % ZONES}`,
});

function* objectsOf(
  node: KubeObject,
  plain: KubeObject[],
  mounting: KubeObject[],
  population: Population,
): Generator<KubeObject> {
  for (let i = 0; i < appCount(population); i++)
    yield* copiesOf((i * 37) % 100 < population.mounting ? mounting : plain, i, population);
  for (let i = 1; i < population.nodes; i++) {
    const podCIDR = `${podAddress(i << 8)}/24`;
    yield { ...copy(node, { name: nodeName(i), labels: nodeLabels(i) }), spec: { podCIDR, podCIDRs: [podCIDR] } };
  }
}

export async function populate(rig: Rig, cluster: RigCluster, traffic: Traffic, population: Population): Promise<void> {
  for (const name of [TEMPLATES, ...Array.from({ length: population.namespaces }, (_, i) => `ns-${i}`)])
    await cluster.json('/api/v1/namespaces', { body: { metadata: { name } } });
  const metadata = { name: nodeName(0), labels: nodeLabels(0) };
  await cluster.json('/api/v1/nodes', { body: { metadata, status: NODE_STATUS } });
  const kubelet = new Kubelet(traffic, 0, 0);
  kubelet.start();
  const [plain, mounting] = [
    await templateOf(cluster, 'plain-app', false),
    await templateOf(cluster, 'mounting-app', true),
  ];
  await cluster.json(`/apis/apps/v1/namespaces/${TEMPLATES}/deployments`, { method: 'DELETE' });
  await until('the templates are gone', () => kubelet.pods.size === 0);
  kubelet.stop();
  const node = await cluster.json<KubeObject>(`/api/v1/nodes/${nodeName(0)}`);
  const { bulkLoad } = await importBulkLoad();
  await bulkLoad(rig, objectsOf(node, plain, mounting, population), cluster.uid);
  for (let i = 0; i < appCount(population); i += 10) {
    const { name, namespace } = appOf(i, population);
    const spec = { selector: { app: name }, ports: [{ port: 80 }] };
    await cluster.json(`/api/v1/namespaces/${namespace}/services`, { body: { metadata: { name }, spec } });
  }
}
