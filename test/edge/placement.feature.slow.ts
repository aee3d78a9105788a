import { afterAll, beforeAll, expect, it } from 'vitest';
import { CLUSTERS_PATH, type ClusterSpec } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { Members } from '../../src/protocol/groups/members.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { databasesWith } from './rig/support/disk.ts';
import {
  awaitCluster,
  type ClusterClient,
  createCluster,
  deleteCluster,
  systemOf,
  updateCluster,
} from './rig/support/tenants.ts';
import { CONFIG_MAPS, WriteLoad } from './rig/support/write-load.ts';

const REPLICAS = '/gunwale/shards/main/replicas';
const LOAD = `${CONFIG_MAPS}?labelSelector=load`;

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ rtt: 10, isolates: 2 });
});
afterAll(() => rig?.stop());

/** Collects the names in a watch's events until it ends. */
async function watchLoad(client: ClusterClient): Promise<{ names: () => string[]; ended: Promise<unknown> }> {
  const { body } = await client.fetch(`${LOAD}&watch=1`);
  let text = '';
  const read = async () => {
    for await (const chunk of body!) text += Buffer.from(chunk).toString();
  };
  const names = () =>
    text
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line).object.metadata.name as string);
  return { names, ended: read().catch((error: unknown) => error) };
}

async function storedNames(client: ClusterClient): Promise<string[]> {
  const { items } = await client.json<{ items: { metadata: { name: string; resourceVersion: string } }[] }>(LOAD);
  items.sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion));
  return items.map(({ metadata }) => metadata.name);
}

/** Runs `change` beside writes and one watch, which must see every write once and in order. */
async function underLoad(client: ClusterClient, change: () => Promise<void>): Promise<void> {
  const watch = await watchLoad(client);
  const load = new WriteLoad(client, 'load');
  try {
    await load.progress(2);
    await change();
    await load.progress(2);
  } finally {
    await load[Symbol.asyncDispose]();
  }
  const stored = await storedNames(client);
  expect(stored).toEqual(expect.arrayContaining(load.written));
  await expect.poll(watch.names).toEqual(stored);
}

async function expectRegions(client: ClusterClient, uid: string, regions: string[]): Promise<void> {
  const regionOf = (id: number) => rig.objects().find(({ name }) => name === `${uid}/main/${id}`)?.region;
  const placed = async () => {
    const { members } = await client.json<{ members: Members }>(REPLICAS, { token: rig.operatorToken });
    return [regionOf(members.leader), members.voters.map(regionOf).sort()];
  };
  await expect.poll(placed).toEqual([regions[0], regions.toSorted()]);
}

it('grows, shrinks and deletes a cluster within its jurisdiction, and leaves no copy behind', async () => {
  const cluster = await createCluster(rig, 'moving', { replicas: 1, locations: ['weur'], jurisdiction: 'eu' });
  const marker = crypto.randomUUID();
  await cluster.json(CONFIG_MAPS, { body: { metadata: { name: 'marker' }, data: { text: marker.repeat(3) } } });
  for (const body of [undefined, { replace: 1 }]) expect((await cluster.fetch(REPLICAS, { body })).status).toBe(403);
  const moveTo = async (...locations: string[]) => {
    const { status } = await updateCluster(rig, 'moving', { replicas: locations.length, locations });
    expect(status?.placement).toEqual({ replicas: locations.length, locations, jurisdiction: 'eu' });
    await expectRegions(cluster, cluster.uid, locations);
    await expect.poll(() => databasesWith(rig, marker)).toBe(locations.length);
    return status?.members;
  };
  await underLoad(cluster, async () => {
    expect(await moveTo('eeur', 'weur', 'weur')).toEqual([1, 2, 3]);
    expect(await moveTo('eeur')).toEqual([2]);
  });
  const watch = await watchLoad(cluster);
  await deleteCluster(rig, 'moving');
  expect(await watch.ended).toBeUndefined();
  expect(databasesWith(rig, marker)).toBe(0);
  const objects = rig.objects().filter(({ name }) => name.startsWith(cluster.uid));
  expect(new Set(objects.map(({ jurisdiction }) => jurisdiction))).toEqual(new Set(['eu']));
});

it('moves every replica of default through a restart of all objects, and new isolates find them', async () => {
  const spec = { locations: ['oc', 'apac', 'me'] } satisfies ClusterSpec;
  await awaitCluster(rig, 'default');
  await underLoad(rig, async () => {
    await systemOf(rig).json(`${CLUSTERS_PATH}/default`, { method: 'PATCH', body: { spec } });
    await expect.poll(() => rig.objects().some(({ name }) => name === 'default/main/5'), { interval: 10 }).toBe(true);
    await rig.restart();
    expect((await awaitCluster(rig, 'default')).status?.members).toEqual([4, 5, 6]);
  });
  expect((await rig.usage()).maxDepth).toBeLessThanOrEqual(8);
  const before = await storedNames(rig);
  await rig.redeploy();
  expect(await storedNames(rig)).toEqual(before);
  await rig.provision();
  await expectRegions(rig, 'default', spec.locations);
});
