/** Watches of large objects stay within an isolate's memory. */
import { expect, test } from 'vitest';
import {
  added,
  client,
  expectBounded,
  expectEvents,
  FROM_NOW,
  PATIENT,
  SECRETS,
  unshared,
  WATCH_LIST,
} from './rig/support/watch-memory.ts';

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
