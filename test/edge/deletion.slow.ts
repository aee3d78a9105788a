/** Deletions and recounts of collections that are larger than an isolate. `COLLECTION` picks a full size. */

import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { JsonObject, KubeObject, OwnerReference } from '../../src/machinery/api/object.ts';
import { podManifest } from '../bench/scale/cluster.ts';
import { PROTOBUF } from '../bench/scale/lists.ts';
import { TextSearch } from '../bench/scale/text-search.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { bulkLoad } from './rig/support/bulk-load.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';

const MEGABYTE = 'x'.repeat(1e6);
const COLLECTIONS: Record<string, { resource: string; count: number; content: JsonObject }> = {
  default: {
    resource: 'pods',
    count: 100,
    content: { spec: { containers: [{ name: 'c', image: 'i', args: [MEGABYTE] }] } },
  },
  pods: {
    resource: 'pods',
    count: 30_000,
    content: { spec: { ...(podManifest('').spec as JsonObject), nodeName: '' } },
  },
  secrets: { resource: 'secrets', count: 1_000, content: { stringData: { key: MEGABYTE } } },
};
const collection = COLLECTIONS[process.env.COLLECTION ?? 'default'];
if (collection === undefined) throw new Error(`COLLECTION must be one of ${Object.keys(COLLECTIONS).join(', ')}.`);
const { resource, count, content } = collection;
const PATIENT = { timeout: 1_800_000 };
const POLL = { ...PATIENT, interval: 500 };

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ isolates: 1 });
});
afterAll(() => rig?.stop());

async function statusOf(path: string): Promise<number> {
  const response = await rig.fetch(path);
  await response.arrayBuffer();
  return response.status;
}

/** Fills a new namespace with objects that belong to these ConfigMaps, and returns its path. */
async function fill(namespace: string, owners: string[] = []): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}`;
  await rig.json('/api/v1/namespaces', { body: { metadata: { name: namespace } } });
  await expect.poll(() => statusOf(`${path}/serviceaccounts/default`)).toBe(200);
  const ownerReferences: OwnerReference[] = [];
  for (const name of owners) {
    const { metadata } = await rig.json<KubeObject>(`${path}/configmaps`, { body: { metadata: { name } } });
    ownerReferences.push({ apiVersion: 'v1', kind: 'ConfigMap', name, uid: metadata.uid!, blockOwnerDeletion: true });
  }
  const body = { ...content, metadata: { name: 'template', ownerReferences } };
  const template = await rig.json<KubeObject>(`${path}/${resource}?dryRun=All`, { body });
  const copy = (i: number) => ({
    ...template,
    metadata: { ...template.metadata, name: `item-${i}`, uid: randomUUID() },
  });
  await bulkLoad(
    rig,
    Array.from({ length: count }, (_, i) => copy(i)),
  );
  return path;
}

async function remaining(path: string): Promise<number> {
  const list = await rig.json<{ items: unknown[]; metadata: { remainingItemCount?: number } }>(
    `${path}/${resource}?limit=1`,
  );
  return list.items.length + (list.metadata.remainingItemCount ?? 0);
}

async function withinBound(name: string, work: () => Promise<unknown>): Promise<void> {
  const started = Date.now();
  const { peak, peaks } = await peakLiveMemory(rig, work, 1_000);
  console.log(`${name}: ${Math.round(peak / 1e6)} MB live at most, ${Math.round((Date.now() - started) / 1000)} s`);
  expect(peak, JSON.stringify(peaks)).toBeLessThan(MEMORY_BOUND);
}

async function deleteAndWait(path: string, propagationPolicy = 'Background'): Promise<void> {
  await rig.json(path, { method: 'DELETE', body: { propagationPolicy } });
  await expect.poll(() => statusOf(path), POLL).toBe(404);
}

test('delete-collection', PATIENT, async () => {
  const path = await fill('collection');
  await withinBound('delete-collection', async () => {
    const response = await rig.fetch(`${path}/${resource}`, { method: 'DELETE', headers: { accept: PROTOBUF } });
    expect(response.ok || (await response.text())).toBe(true);
    expect(await remaining(path)).toBe(0);
    const names = new TextSearch('item-');
    let listed = 0;
    for await (const chunk of response.body!) listed += names.next(chunk).length;
    expect(listed).toBe(count);
  });
});

test('quota recount and namespace deletion', PATIENT, async () => {
  const path = await fill('terminating');
  await withinBound('recount', async () => {
    await rig.json(`${path}/resourcequotas`, {
      body: { metadata: { name: 'q' }, spec: { hard: { [resource]: '1M' } } },
    });
    const used = { [resource]: `${count}`.replace(/000$/, 'k') };
    await expect.poll(() => rig.json(`${path}/resourcequotas/q`), POLL).toMatchObject({ status: { used } });
  });
  await withinBound('namespace deletion', () => deleteAndWait(path));
  expect(await remaining(path)).toBe(0);
});

test('garbage collection', PATIENT, async () => {
  const path = await fill('owned', ['first', 'second']);
  await withinBound('orphaning', () => deleteAndWait(`${path}/configmaps/first`, 'Orphan'));
  expect(await remaining(path)).toBe(count);
  await withinBound('foreground deletion', () => deleteAndWait(`${path}/configmaps/second`, 'Foreground'));
  expect(await remaining(path)).toBe(0);
});
