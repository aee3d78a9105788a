/** Watches stay within an isolate's memory, whatever their clients' pace. */
import { expect, test } from 'vitest';
import { CORE, statusOf } from './rig/support/api.ts';
import {
  added,
  client,
  expectBounded,
  expectEvents,
  FROM_NOW,
  names,
  PATIENT,
  rig,
  SECRETS,
  unshared,
  WATCH_LIST,
} from './rig/support/watch-memory.ts';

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
