/** The objects of the scale benchmark. */
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { mapOf } from '../../../src/machinery/api/fields.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import type { Rig } from '../../edge/rig/rig.ts';

export interface Sizes {
  pods: number;
  nodes: number;
  namespaces: number;
}

/** Starts the uid of every generated object, so it occurs once per item in any encoding. */
export const UID_PREFIX = '5ca1ab1e-0000-';
/** Distinct values of the pods' `app` label. */
export const APPS = 1000;

export const podPath = (i: number, { namespaces }: Sizes): string =>
  `/api/v1/namespaces/ns-${i % namespaces}/pods/pod-${i}`;

const env = Array.from({ length: 32 }, (_, n) => ({ name: `OPTION_${n}`, value: `${n}`.padStart(36, 'v') }));

/** About 6 KB once stored. */
export const podManifest = (name: string): KubeObject => ({
  metadata: { name, labels: { app: 'new' } },
  spec: { nodeName: 'unwatched', containers: [{ name: 'app', image: 'example.com/app:1', env }] },
});

export const NODE_STATUS = {
  capacity: { cpu: '16', memory: '64Gi', pods: '110' },
  conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady' }],
  images: Array.from({ length: 25 }, (_, n) => ({ names: [`example.com/app@sha256:${`${n}`.padStart(64, '0')}`] })),
};

type Templates = Record<'namespace' | 'account' | 'rootCA' | 'node' | 'pod', KubeObject>;

/** One object of each kind as the API would store it, with defaults and managed fields. */
async function templatesOf(rig: Rig): Promise<Templates> {
  const metadata = { name: 'template' };
  const dryRun = (path: string, body: KubeObject): Promise<KubeObject> =>
    rig.json(`/api/v1/${path}?dryRun=All`, { body });
  const account = { metadata: { name: 'default' } };
  await (await rig.fetch('/api/v1/namespaces/default/serviceaccounts', { body: account })).arrayBuffer();
  return {
    namespace: await dryRun('namespaces', { metadata }),
    account: await dryRun('namespaces/default/serviceaccounts', { metadata }),
    rootCA: await dryRun('namespaces/default/configmaps', { metadata, data: { 'ca.crt': rig.ca } }),
    node: await dryRun('nodes', { metadata, status: NODE_STATUS }),
    pod: await dryRun('namespaces/default/pods', podManifest('template')),
  };
}

export function copy(template: KubeObject, metadata: KubeObject['metadata']): KubeObject {
  const uid = UID_PREFIX + randomUUID().slice(UID_PREFIX.length);
  return { ...template, metadata: { ...template.metadata, ...metadata, uid } };
}

function* objectsOf(templates: Templates, { pods, nodes, namespaces }: Sizes): Generator<KubeObject> {
  for (let i = 0; i < namespaces; i++) {
    const namespace = `ns-${i}`;
    yield copy(templates.namespace, { name: namespace, labels: { 'kubernetes.io/metadata.name': namespace } });
    yield copy(templates.account, { name: 'default', namespace });
    yield copy(templates.rootCA, { name: 'kube-root-ca.crt', namespace });
  }
  for (let i = 0; i < nodes; i++) yield copy(templates.node, { name: `node-${i}` });
  for (let i = 0; i < pods; i++) {
    const metadata = { name: `pod-${i}`, namespace: `ns-${i % namespaces}`, labels: { app: `app-${i % APPS}` } };
    yield { ...copy(templates.pod, metadata), spec: { ...mapOf(templates.pod.spec), nodeName: `node-${i % nodes}` } };
    if ((i + 1) % 25_000 === 0) console.log(`${i + 1} pods`);
  }
}

/** The server imports its JSON tables without the attribute that Node.js requires. */
export function importBulkLoad(): Promise<typeof import('../../edge/rig/support/bulk-load.ts')> {
  registerHooks({
    load: (url, context, next) =>
      next(url, url.endsWith('.json') ? { ...context, importAttributes: { type: 'json' } } : context),
  });
  return import('../../edge/rig/support/bulk-load.ts');
}

export async function fill(rig: Rig, sizes: Sizes): Promise<void> {
  const { bulkLoad } = await importBulkLoad();
  await bulkLoad(rig, objectsOf(await templatesOf(rig), sizes));
}

const spentMarker = (rig: Rig): string => join(rig.data, 'spent');

/** Call it before deleting objects that a later run would need. */
export const markSpent = (rig: Rig): void => writeFileSync(spentMarker(rig), '');

/** Fills the cluster, unless an earlier run did. Throws if that run had other sizes, or deleted nodes. */
export async function ensureFilled(rig: Rig, sizes: object, store: () => Promise<void>): Promise<void> {
  if (existsSync(spentMarker(rig)))
    throw new Error(`The phase "loss" has deleted nodes in ${rig.data}: pass another --data.`);
  const file = join(rig.data, 'scale.json');
  if (existsSync(file)) {
    const earlier = JSON.parse(readFileSync(file, 'utf8')) as { sizes: object; complete: boolean };
    if (!isDeepStrictEqual(earlier.sizes, sizes))
      throw new Error(`${rig.data} holds ${JSON.stringify(earlier.sizes)}: pass those sizes or another --data.`);
    if (earlier.complete) return;
  }
  const started = performance.now();
  writeFileSync(file, JSON.stringify({ sizes, complete: false }));
  await store();
  writeFileSync(file, JSON.stringify({ sizes, complete: true }));
  console.log(`Filled in ${Math.round((performance.now() - started) / 1000)} s`);
}
