import { expect, test } from 'vitest';
import { Standby } from '../../../durable-objects/control-loops/standby.ts';

/** The delays that are sent for these pairs of the alarm's time and the present, all in seconds. */
async function sentFor(hasAlarm: boolean, ...runs: [number, number][]) {
  const sent: number[] = [];
  const standby = new Standby(async (ms) => void sent.push(ms / 1_000), Promise.resolve(hasAlarm));
  for (const [at, now] of runs) await standby.cover(at * 1_000, now * 1_000);
  return sent;
}

test('the standby follows the alarm in both directions', async () => {
  expect(await sentFor(false, [600, 0], [600, 1], [100, 0], [900, 100], [Infinity, 101])).toEqual([
    606,
    106,
    806,
    Infinity,
  ]);
});

test('an alarm each second costs four calls a minute', async () => {
  const runs = Array.from({ length: 60 }, (_, now): [number, number] => [now + 1, now]);
  expect(await sentFor(false, ...runs)).toEqual([20, 20, 20, 20]);
});

test('it is removed only if an earlier instance has left one', async () => {
  expect([await sentFor(false, [Infinity, 0]), await sentFor(true, [Infinity, 0])]).toEqual([[], [Infinity]]);
});
