import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { CLUSTERS_PATH, TENANCY_VERSION } from '../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../src/apiserver/tenants/owner-quota.ts';
import { type ClusterUsage, USAGE_PATH, type UsageList } from '../../src/apiserver/tenants/usage.ts';
import { systemClient } from '../../src/cli/shared/management.ts';
import { restoreSnapshot } from '../../src/cli/snapshot/restore.ts';
import { saveSnapshot } from '../../src/cli/snapshot/save.ts';
import { download, openSnapshot } from '../../src/cli/snapshot/source.ts';
import type { UsageSummary } from '../../src/cli/usage.ts';
import { gunwale, outputOf } from '../e2e/cli/run.ts';
import { startRig } from './rig/rig.ts';
import { createCluster, deleteCluster, systemOf, updateCluster } from './rig/support/tenants.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

const rig = await startRig();
afterAll(() => rig.stop());
const system = systemOf(rig);

const command = (...args: string[]): Promise<string> =>
  outputOf(gunwale([...args, '--kubeconfig', rig.operatorKubeconfig], rig.data));

const usageOf = async (uid: string): Promise<ClusterUsage> =>
  (await system.json<UsageList>(USAGE_PATH)).items.find((item) => item.uid === uid)!;

test('usage outlasts a restore, a move, a restart and the deletion, and reading it calls no cluster', async () => {
  const shop = await createCluster(rig, 'shop', { replicas: 1 });
  const created = await usageOf(shop.uid);
  expect(created.writes).toBeGreaterThan(100);
  const client = systemClient({ kubeconfig: rig.operatorKubeconfig });
  const file = join(rig.data, 'shop.snapshot');
  await saveSnapshot(download(client, 'shop'), file, {});
  for (let i = 0; i < 30; i++) await shop.json(CONFIG_MAPS, { isolate: i % 3, body: { metadata: { name: `c${i}` } } });
  await restoreSnapshot(client, 'shop', await openSnapshot(file, {}));
  const transferred = async (): Promise<number> => (await usageOf(shop.uid)).transferredRecords;
  const objects = readFileSync(file, 'utf8').trimEnd().split('\n').length - 2;
  // The download reads each object, and the restore reads, deletes and writes it. Each new replica gets a copy.
  await expect.poll(transferred, { timeout: 30_000 }).toBeGreaterThanOrEqual(4 * objects);
  await updateCluster(rig, 'shop', { replicas: 3 });
  await expect.poll(async () => Math.floor((await transferred()) / objects), { timeout: 30_000 }).toBe(6);
  await rig.restart();
  await deleteCluster(rig, 'shop');
  await expect.poll(async () => (await usageOf(shop.uid)).requests, { timeout: 90_000, interval: 500 }).toBe(30);
  const successor = await createCluster(rig, 'shop', { replicas: 1 });

  await rig.resetCounts();
  const { clusters, owners } = JSON.parse(
    await command('usage', '--owner=gunwale:operator', '--output=json'),
  ) as UsageSummary;
  expect(await rig.trace({ from: /^(worker|usage)/, to: /^c--/ })).toEqual([]);
  expect(clusters).toMatchObject([
    { uid: shop.uid, deletedAt: expect.any(String) },
    { uid: successor.uid, requests: 0 },
  ]);
  expect(owners).toMatchObject([{ clusters: 2, requests: 30 }]);
  // The restore deletes every object and writes it again.
  expect(clusters[0]!.writes / created.writes).toBeGreaterThan(2.5);
  expect(clusters[0]!.writes / created.writes).toBeLessThan(4);
  expect(clusters[0]!.storageGigabyteMonths).toBeGreaterThan(0);
});

test('a quota holds for concurrent creates in all isolates', async () => {
  await command('quota', 'set', '--default', '--clusters=2');
  expect(await system.json(QUOTAS_PATH)).toMatchObject({ items: [{ spec: { clusters: 2 } }] });
  const create = async (i: number): Promise<number> => {
    const metadata = { name: `q${i}`, annotations: { 'tenancy.gunwale.dev/owner': 'ann' } };
    const body = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata, spec: { replicas: 1 } };
    const response = await system.fetch(CLUSTERS_PATH, { isolate: i % 3, body });
    await response.text();
    return response.status;
  };
  const statuses = await Promise.all(Array.from({ length: 24 }, (_, i) => create(i)));
  expect(statuses.sort()).toEqual([201, 201, ...Array(22).fill(403)]);
});
