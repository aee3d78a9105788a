import { expect } from 'vitest';
import { releaseFolder } from '../../../support/release.ts';
import { type Bundle, buildBundle } from '../bundle.ts';
import type { Rig } from '../rig.ts';
import type { ClusterClient } from './tenants.ts';
import { CONFIG_MAPS, type WriteLoad } from './write-load.ts';

interface Item {
  metadata: { name: string; resourceVersion: string };
}

const SELECTED = `${CONFIG_MAPS}?labelSelector=load`;

/** The events of one watch that is never reopened, as `TYPE name`; its end counts as an event. */
async function watch(rig: ClusterClient, path: string, isolate: number, resourceVersion: string): Promise<string[]> {
  const response = await rig.fetch(`${path}&watch=1&resourceVersion=${resourceVersion}`, { isolate });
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

export async function lead(rig: Rig, id: number): Promise<void> {
  const request = new TextEncoder().encode(JSON.stringify({ action: 'transfer', to: id }));
  const transfer = async () => {
    const { leader } = await rig.replicaStatus(id);
    if (leader !== 0 && leader !== id) await rig.callReplica(leader, 'members', request);
    return leader;
  };
  await expect.poll(transfer).toBe(id);
}

/** Watches what a WriteLoad creates, or another path with a query, through isolates 0 and 1. */
export async function watchLoad(rig: ClusterClient, path = SELECTED): Promise<string[][]> {
  const { resourceVersion } = (await rig.json<Item>(path)).metadata;
  return [await watch(rig, path, 0, resourceVersion), await watch(rig, path, 1, resourceVersion)];
}

/** Opens a watch through isolates 0 and 1. The result makes a write, and checks that each has had every write once. */
export async function keepWatching(cluster: ClusterClient): Promise<() => Promise<void>> {
  const [watches, expected] = [await watchLoad(cluster), [] as string[]];
  return async () => {
    const metadata = { name: `watched-${expected.length}`, labels: { load: 'yes' } };
    await cluster.json(CONFIG_MAPS, { body: { metadata }, isolate: expected.length % 2 });
    expected.push(`ADDED ${metadata.name}`);
    await expect.poll(() => watches).toEqual([expected, expected]);
  };
}

/** A rig's `versions`. Every party starts on the release. */
export async function versionsWith(
  release: string,
  isolatesClusters = false,
): Promise<Record<'released' | 'current', Bundle>> {
  return {
    released: await buildBundle(releaseFolder(release), isolatesClusters),
    current: await buildBundle(undefined, isolatesClusters),
  };
}

/** Moves the existing objects whose names match, of which there must be some. */
export async function switchObjects(rig: Rig, names: RegExp, version: string): Promise<void> {
  const objects = rig.objects().filter(({ name }) => names.test(name));
  expect(objects, String(names)).not.toEqual([]);
  for (const { name } of objects) await rig.switchVersion(name, version);
}

/** The names that a WriteLoad stored, oldest first. */
export async function storedNames(rig: Rig, isolate: number): Promise<string[]> {
  const { items } = await rig.json<{ items: Item[] }>(SELECTED, { isolate });
  items.sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion));
  return items.map((item) => item.metadata.name);
}

/** Stops the load. Each watch must have every write once, and the replicas one state. */
export async function expectNothingLost(rig: Rig, load: WriteLoad, watches: string[][], ids: number[]): Promise<void> {
  await load[Symbol.asyncDispose]();
  expect(load.failures.filter((status) => status !== 504)).toEqual([]);
  for (const [isolate, events] of watches.entries()) {
    const stored = await storedNames(rig, isolate);
    expect(load.written.filter((name) => !stored.includes(name))).toEqual([]);
    await expect.poll(() => events).toEqual(stored.map((name) => `ADDED ${name}`));
  }
  const states = () => Promise.all(ids.map(async (id) => JSON.stringify((await rig.replicaStatus(id)).scalars)));
  await expect.poll(async () => new Set(await states()).size).toBe(1);
}
