/** A rig with ten Secrets of 1 MB, for the tests of watches' memory. Importing it adds its hooks to the test file. */
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest';
import { type Rig, startRig } from '../rig.ts';
import { CORE, named } from './api.ts';
import { MEMORY_BOUND, peakLiveMemory } from './memory.ts';
import { type ClientWatch, WatchClient } from './watches.ts';

export const SECRETS = `${CORE}/secrets`;
export const WATCH_LIST = 'sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';
export const FROM_NOW = 'sendInitialEvents=false&resourceVersionMatch=NotOlderThan';
export const PATIENT = { timeout: 200_000, interval: 250 };
const SAMPLE_MS = 1_500;
export const names = Array.from({ length: 10 }, (_, i) => `large-${i}`);
export const added = names.map((name) => `ADDED ${name}`);
const data = { value: Buffer.alloc(1e6, 'x').toString('base64') };
/** Selects everything, but shares no stream with another watch. */
export const unshared = (index: number): string => `labelSelector=!absent-${index}`;

export let rig: Rig;
export let client: WatchClient;

beforeAll(async () => {
  rig = await startRig({ settings: { controlLoops: 'none' } });
  for (const name of names) await rig.json(SECRETS, { body: named(name, { data }), isolate: 1 });
});
afterAll(() => rig?.stop());
beforeEach(() => {
  client = new WatchClient(rig);
});
afterEach(() => client.close());

export async function expectEvents(watches: ClientWatch[], expected: string[]): Promise<void> {
  const isDone = ({ events, stream }: ClientWatch) => events.length >= expected.length || stream.closed;
  await expect.poll(() => watches.every(isDone), PATIENT).toBe(true);
  expect(watches.map(({ events }) => events)).toEqual(watches.map(() => expected));
}

export async function expectBounded(work: () => Promise<void>): Promise<void> {
  const { peak, peaks } = await peakLiveMemory(rig, work, SAMPLE_MS);
  console.log('peak live bytes', JSON.stringify(peaks));
  expect(peak).toBeLessThan(MEMORY_BOUND);
}
