import { afterAll, beforeAll, expect, it } from 'vitest';
import { valuesOf } from '../monitoring/series.ts';
import { releaseFolder } from '../support/release.ts';
import { buildBundle } from './bundle.ts';
import { type Rig, startRig } from './rig.ts';
import { CONFIG_MAPS, WriteLoad } from './write-load.ts';

interface Item {
  metadata: { name: string; resourceVersion: string };
}

const SELECTED = `${CONFIG_MAPS}?labelSelector=load`;
let rig: Rig;

beforeAll(async () => {
  const versions = { released: await buildBundle(releaseFolder()), current: await buildBundle() };
  rig = await startRig({ versions, legacyConfig: true, isolates: 2, rtt: 20 });
});
afterAll(() => rig?.stop());

/** The events of one watch that is never reopened, as `TYPE name`; its end counts as an event. */
async function watch(isolate: number, resourceVersion: string): Promise<string[]> {
  const response = await rig.fetch(`${SELECTED}&watch=1&resourceVersion=${resourceVersion}`, { isolate });
  const events: string[] = [];
  const collect = async () => {
    let rest = '';
    for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split('\n');
      rest = lines.pop()!;
      for (const { type, object } of lines.map((line) => JSON.parse(line)))
        events.push(`${type} ${object.metadata.name}`);
    }
  };
  collect().then(
    () => events.push('end'),
    (error) => events.push(String(error)),
  );
  return events;
}

async function lead(id: number): Promise<void> {
  const request = new TextEncoder().encode(JSON.stringify({ action: 'transfer', to: id }));
  const transfer = async () => {
    const { leader } = await rig.replicaStatus(id);
    if (leader !== 0 && leader !== id) await rig.callReplica(leader, 'members', request);
    return leader;
  };
  await expect.poll(transfer).toBe(id);
}

it('loses no write and no watch event while replicas are upgraded and rolled back one by one', async () => {
  await rig.switchVersion('worker-1', 'current');
  const { metadata } = await rig.json<Item>(SELECTED);
  const watches = [await watch(0, metadata.resourceVersion), await watch(1, metadata.resourceVersion)];
  await using load = new WriteLoad(rig, 'rolling');
  await load.progress(10);
  for (const version of ['current', 'released']) {
    for (const id of [1, 2, 3]) {
      await rig.switchVersion(`default/main/${id}`, version);
      await load.progress(5);
      // Only the current code reports round trips.
      expect('roundTrips' in (await rig.replicaStatus(id))).toBe(version === 'current');
      const metrics = await (await rig.fetch('/metrics', { isolate: 1 })).text();
      expect(valuesOf(metrics, 'gunwale_raft_replica_up')).toEqual([1, 1, 1]);
      expect(valuesOf(metrics, 'gunwale_raft_term')).toHaveLength(version === 'current' ? id : 3 - id);
      expect(valuesOf(metrics, 'apiserver_storage_objects', '"namespaces"')).toEqual([4]);
      for (const leader of [id, (id % 3) + 1]) {
        await lead(leader);
        await load.progress(8);
      }
    }
  }
  await load[Symbol.asyncDispose]();

  expect(load.failures.filter((status) => status !== 504)).toEqual([]);
  for (const [isolate, events] of watches.entries()) {
    const { items } = await rig.json<{ items: Item[] }>(SELECTED, { isolate });
    items.sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion));
    const stored = items.map((item) => item.metadata.name);
    expect(load.written.filter((name) => !stored.includes(name))).toEqual([]);
    await expect.poll(() => events).toEqual(stored.map((name) => `ADDED ${name}`));
  }
  const states = () => Promise.all([1, 2, 3].map(async (id) => JSON.stringify((await rig.replicaStatus(id)).scalars)));
  await expect.poll(async () => new Set(await states()).size).toBe(1);
});
