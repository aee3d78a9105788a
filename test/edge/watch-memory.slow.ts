/** Watches stay within an isolate's memory, whatever their number, their events' size and their clients' pace. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { CORE, named, statusOf } from './api-support.ts';
import { MEMORY_BOUND, peakLiveMemory } from './memory-support.ts';
import { type Rig, startRig } from './rig.ts';
import { type ClientWatch, WatchClient } from './watch-support.ts';

const SECRETS = `${CORE}/secrets`;
const WATCH_LIST = 'sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';
const FROM_NOW = 'sendInitialEvents=false&resourceVersionMatch=NotOlderThan';
const PATIENT = { timeout: 200_000, interval: 250 };
const SAMPLE_MS = 1_500;
const names = Array.from({ length: 10 }, (_, i) => `large-${i}`);
const added = names.map((name) => `ADDED ${name}`);
const data = { value: Buffer.alloc(1e6, 'x').toString('base64') };
/** Selects everything, but shares no stream with another watch. */
const unshared = (index: number): string => `labelSelector=!absent-${index}`;

let rig: Rig;
let client: WatchClient;

beforeAll(async () => {
  rig = await startRig({ settings: { controlLoops: 'none' } });
  for (const name of names) await rig.json(SECRETS, { body: named(name, { data }), isolate: 1 });
});
afterAll(() => rig?.stop());
beforeEach(() => {
  client = new WatchClient(rig);
});
afterEach(() => client.close());

async function expectEvents(watches: ClientWatch[], expected: string[]): Promise<void> {
  const isDone = ({ events, stream }: ClientWatch) => events.length >= expected.length || stream.closed;
  await expect.poll(() => watches.every(isDone), PATIENT).toBe(true);
  expect(watches.map(({ events }) => events)).toEqual(watches.map(() => expected));
}

async function expectBounded(work: () => Promise<void>): Promise<void> {
  const { peak, peaks } = await peakLiveMemory(rig, work, SAMPLE_MS);
  console.log('peak live bytes', JSON.stringify(peaks));
  expect(peak).toBeLessThan(MEMORY_BOUND);
}

test('20 concurrent watch-lists over Secrets of 1 MB', PATIENT, async () => {
  await expectBounded(async () => {
    const open = async (query: string) => (await client.open(SECRETS, `${WATCH_LIST}&${query}`)).read();
    // With this watch open, identical ones read their state as lists.
    (await client.open(SECRETS, FROM_NOW)).read();
    const watches = await Promise.all(Array.from({ length: 20 }, (_, i) => open(i < 15 ? unshared(i) : '')));
    await expectEvents(watches, added);
    await expect.poll(() => watches.every(({ bookmarks }) => bookmarks > 0), PATIENT).toBe(true);
  });
});

test('readers get every large event beside 200 clients that stopped reading', PATIENT, async () => {
  const query = (i: number) => `${FROM_NOW}&${i % 2 === 0 ? '' : unshared(i)}`;
  const stalled = await client.openMany(200, SECRETS, query);
  expect(new Set(stalled.map(({ status }) => status))).toEqual(new Set([200]));
  const readers = (await client.openMany(4, SECRETS, query)).map((watch) => watch.read());
  const modified = names.map((name) => `MODIFIED ${name}`);
  await expectBounded(async () => {
    const body = { metadata: { labels: { changed: 'yes' } } };
    for (const name of names)
      expect(await statusOf(rig, `${SECRETS}/${name}`, { method: 'PATCH', body, isolate: 1 })).toBe(200);
    expect(await statusOf(rig, CORE, { isolate: 0 })).toBe(200);
    await expectEvents([(await client.open(SECRETS, `${WATCH_LIST}&${unshared(0)}`)).read()], added);
    await expectEvents(readers, modified);
  });
  // One that reads again gets all events, or the first ones and then the end of its connection.
  for (const { events, stream } of stalled.slice(0, 6).map((watch) => watch.read())) {
    await expect.poll(() => stream.destroyed || events.length === modified.length, PATIENT).toBe(true);
    expect(events).toEqual(modified.slice(0, events.length));
  }
});
