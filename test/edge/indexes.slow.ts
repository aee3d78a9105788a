import { afterAll, beforeAll, expect, it } from 'vitest';
import { releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';

const PODS = `${CORE}/pods`;
const COUNT = 600;
const REPLICAS = [1, 2, 3];
const BY_LABEL = `${PODS}?labelSelector=tier%3Dweb,app%3Dapp-7`;
const BY_NODE = '/api/v1/pods?fieldSelector=spec.nodeName%3Dnode-7';
let rig: Rig;

function create(i: number): Promise<unknown> {
  const metadata = { name: `pod-${i}`, labels: { app: `app-${i % 200}`, tier: 'web' } };
  const spec = { nodeName: `node-${i % 200}`, containers: [{ name: 'c', image: 'i' }] };
  return rig.json(PODS, { body: { metadata, spec } });
}

async function names(path: string, isolate: number): Promise<string[]> {
  const { items } = await rig.json<{ items: { metadata: { name: string } }[] }>(path, { isolate });
  return items.map(({ metadata }) => metadata.name);
}

async function switchReplicas(version: string): Promise<void> {
  for (const id of REPLICAS) await rig.switchVersion(`default/main/${id}`, version);
}

async function expectLists(expected: string[]): Promise<void> {
  for (const path of [BY_LABEL, BY_NODE])
    for (const isolate of [0, 1]) expect(await names(path, isolate)).toEqual(expected);
}

/** Waits until no replica has a timer, restarts them, and counts the rows of the first lists. */
async function expectIndexed(expected: string[]): Promise<void> {
  const timers = () => Promise.all(REPLICAS.map(async (id) => (await rig.replicaStatus(id)).pending.timers));
  await expect.poll(timers, { timeout: 60_000, interval: 500 }).toEqual([0, 0, 0]);
  await rig.restart();
  await rig.json(CORE, { isolate: 1 });
  await expect.poll(timers, { timeout: 60_000, interval: 500 }).toEqual([0, 0, 0]);
  for (const path of [BY_LABEL, BY_NODE]) {
    await rig.resetCounts();
    expect(await names(path, 1)).toEqual(expected);
    expect((await rig.usage()).rowsRead).toBeLessThan(COUNT / 10);
  }
}

beforeAll(async () => {
  const versions = { released: await buildBundle(releaseFolder()), current: await buildBundle() };
  rig = await startRig({ versions, legacyConfig: true, isolates: 2, settings: { controlLoops: 'none' } });
  await rig.fetch(`${CORE}/serviceaccounts`, { body: named('default') });
  for (let i = 0; i < COUNT; i += 20) await Promise.all(Array.from({ length: 20 }, (_, n) => create(i + n)));
  await rig.switchVersion('worker-1', 'current');
});
afterAll(() => rig?.stop());

it("indexes the release's data, and again after a rollback in which it changed", async () => {
  const first = ['pod-207', 'pod-407', 'pod-7'];
  await switchReplicas('current');
  await expectLists(first);
  await expectIndexed(first);

  await switchReplicas('released');
  await expectLists(first);
  await create(607);
  await rig.json(`${PODS}/pod-7?gracePeriodSeconds=0`, { method: 'DELETE' });
  const second = ['pod-207', 'pod-407', 'pod-607'];
  await expectLists(second);

  await switchReplicas('current');
  await expectLists(second);
  await expectIndexed(second);
});
