/** Thousands of watches resume on one isolate after a deploy, with 100 ms between regions. */
import { expect, onTestFinished, test } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';
import { resumeAll, type WatchOf, watchesOfNode } from './rig/support/storm.ts';
import { createCluster } from './rig/support/tenants.ts';
import { WatchClient } from './rig/support/watches.ts';

const LONG = { timeout: 60_000 };
const SAMPLE_MS = 700;

async function deployed(): Promise<{ rig: Rig; client: WatchClient; resourceVersion: string }> {
  const rig = await startRig({ rtt: 100, settings: { controlLoops: 'none' } });
  onTestFinished(() => rig.stop());
  const { metadata } = await rig.json<{ metadata: { resourceVersion: string } }>(`${CORE}/configmaps`);
  await rig.redeploy();
  const client = new WatchClient(rig);
  onTestFinished(() => client.close());
  return { rig, client, resourceVersion: metadata.resourceVersion };
}

test("130 nodes' watches resume within 80 MB, and get their events", LONG, async () => {
  const { rig, client, resourceVersion } = await deployed();
  const wanted = Array.from({ length: 130 }, (_, node) => watchesOfNode(node)).flat();
  expect(wanted).toHaveLength(3_120);
  const began = performance.now();
  const { result, peaks } = await peakLiveMemory(rig, () => resumeAll(client, wanted, resourceVersion), SAMPLE_MS);
  const seconds = (performance.now() - began) / 1000;
  console.log({ seconds, rejections: result.rejections, peaks, afterwards: await rig.liveMemory() });
  expect(peaks['worker-0']).toBeLessThan(80e6);
  await rig.json('/api/v1/nodes', { body: named('node-7'), isolate: 1 });
  const seen = () => result.watches.flatMap(({ events }) => events);
  await expect.poll(seen, { timeout: 30_000 }).toEqual(['ADDED node-7', 'ADDED node-7']);
  expect(result.watches.filter(({ stream }) => stream.closed)).toEqual([]);
  expect((await rig.trace({ kind: 'upgrade', from: 'worker-0', operation: /^watch/ })).length).toBeLessThan(10);
});

test('400 equal watches resume with at most 25 calls and dials', LONG, async () => {
  const { rig, client, resourceVersion } = await deployed();
  const wanted = Array<WatchOf>(400).fill([`${CORE}/configmaps`, '']);
  const { watches } = await resumeAll(client, wanted, resourceVersion);
  await rig.json(`${CORE}/configmaps`, { body: named('new'), isolate: 1 });
  await expect
    .poll(() => watches.map(({ events }) => events.join()), { timeout: 30_000 })
    .toEqual(wanted.map(() => 'ADDED new'));
  const calls = await rig.trace({ kind: /^(rpc|fetch|upgrade)$/, from: 'worker-0' });
  console.log(calls.length, 'calls and dials:', calls.map(({ operation }) => operation).join(' '));
  expect(calls.length).toBeLessThanOrEqual(25);
});

test('of 8,000 watches at once, each opens or gets 429, and other requests are served meanwhile', LONG, async () => {
  const { rig, client, resourceVersion } = await deployed();
  // Node.js closes a connection on which more than 5,000 frames wait to be sent.
  const second = new WatchClient(rig);
  onTestFinished(() => second.close());
  const open = (node: number) =>
    (node % 2 === 0 ? client : second).open(
      '/api/v1/pods',
      `resourceVersion=${resourceVersion}&fieldSelector=spec.nodeName%3Dnode-${node}`,
    );
  const storm = async () => {
    const opening = Promise.all(Array.from({ length: 8_000 }, (_, node) => open(node)));
    const others = [];
    for (let i = 0; i < 5; i++)
      others.push(await statusOf(rig, `${CORE}/configmaps`, { body: named(`c${i}`), isolate: 0 }));
    return { watches: await opening, others };
  };
  const { result, peaks } = await peakLiveMemory(rig, storm, SAMPLE_MS);
  const outcomes = Object.groupBy(result.watches, ({ status, retryAfter }) => `${status} ${retryAfter !== undefined}`);
  console.log({ peaks, opened: outcomes['200 false']?.length });
  expect(Object.keys(outcomes).sort()).toEqual(['200 false', '429 true']);
  expect(result.others).toEqual(Array(5).fill(201));
  expect(peaks['worker-0']).toBeLessThan(MEMORY_BOUND);
});

test.each([
  ['plain', {}],
  ['compressed', { 'accept-encoding': 'gzip' }],
])(
  "the shared Worker stays within its memory while it relays three isolates' %s watches",
  async (_, headers) => {
    const rig = await startRig({ isolateClusters: true });
    onTestFinished(() => rig.stop());
    const storm = async (name: string) => {
      const client = new WatchClient(rig, (await createCluster(rig, name)).token);
      onTestFinished(() => client.close());
      const statuses = [];
      for (let i = 0; i < 25; i++) {
        const batch = Array.from({ length: 100 }, () => client.open(`/clusters/${name}/api/v1/pods`, '', headers));
        for (const { status, retryAfter, stream } of await Promise.all(batch)) {
          stream.resume();
          statuses.push(`${status} ${retryAfter !== undefined}`);
        }
      }
      return statuses;
    };
    const outcomes = [await storm('a'), await storm('b'), await storm('c')];
    const opened = outcomes.map((statuses) => statuses.filter((status) => status === '200 false').length);
    const memory = await rig.liveMemory();
    console.log({ opened, memory });
    expect(outcomes.flat().filter((status) => status !== '200 false' && status !== '429 true')).toEqual([]);
    expect(Math.min(...opened)).toBeGreaterThan(100);
    expect(memory['worker-0']).toBeLessThan(MEMORY_BOUND);
  },
  240_000,
);
