/** One watch per node of the largest cluster, all through one Worker isolate. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { MEMORY_BOUND } from './rig/support/memory.ts';
import { WatchClient } from './rig/support/watches.ts';

const NODES = 5_000;
/** The first write in each such period sends a progress frame to every watch. */
const PROGRESS_MS = 30_000;
const PODS = '/api/v1/pods';
const ofNode = (node: number): string => `allowWatchBookmarks=true&fieldSelector=spec.nodeName%3Dnode-${node}`;

test('5,000 per-node watches are accepted, an event reaches one, and further watches get 429', {
  timeout: 600_000,
}, async () => {
  const rig = await startRig({ settings: { controlLoops: 'none' } });
  const client = new WatchClient(rig);
  onTestFinished(() => {
    client.close();
    return rig.stop();
  });
  await rig.json(`${CORE}/serviceaccounts`, { body: named('runner'), isolate: 0 });
  const watches = (await client.openMany(NODES, PODS, ofNode)).map((watch) => watch.read());
  expect(new Set(watches.map(({ status }) => status))).toEqual(new Set([200]));

  const last = (await client.openMany(300, PODS, (i) => ofNode(NODES + i))).at(-1);
  expect(last).toMatchObject({ status: 429, retryAfter: expect.stringMatching(/^\d+$/) });
  const largest = async () => Math.max(...Object.values(await rig.liveMemory()));
  expect(await largest(), 'right after the burst').toBeLessThan(MEMORY_BOUND);
  console.log('live bytes at the limit', await largest());

  const replies = () => rig.trace({ kind: 'reply', operation: 'watches' });
  await sleep(PROGRESS_MS - (Date.now() % PROGRESS_MS) + 100);
  await rig.json(`${CORE}/configmaps`, { body: named('first-of-its-period'), isolate: 0 });
  do {
    await rig.resetCounts();
    await sleep(2_000);
  } while ((await replies()).length > 0);

  const spec = { nodeName: 'node-7', serviceAccountName: 'runner', containers: [{ name: 'c', image: 'app' }] };
  await rig.json(`${CORE}/pods`, { body: named('pod', { spec }), isolate: 0 });
  await expect.poll(() => watches[7]!.events, { timeout: 60_000 }).toEqual(['ADDED pod']);
  expect(watches.flatMap(({ events }) => events)).toHaveLength(1);
  expect(watches.filter(({ stream }) => stream.closed)).toHaveLength(0);
  expect((await replies()).filter(({ bytes = 0 }) => bytes > 100)).toHaveLength(1);
});
