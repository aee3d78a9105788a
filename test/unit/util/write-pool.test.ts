import { expect, test, vi } from 'vitest';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { runWrites } from '../../../src/util/write-pool.ts';

test.each([
  [100, 64],
  [200_000, 2],
  [3_000_000, 1],
])('objects of %i bytes are written %i at a time', async (bytes, expected) => {
  let [running, most, written] = [0, 0, 0];
  const write = async () => {
    most = Math.max(most, ++running);
    await Promise.resolve();
    running--;
    written++;
  };
  await runWrites(Array<number>(150).fill(bytes), write, { sizeOf: Number });
  expect([most, written]).toEqual([expected, 150]);
});

test.each([
  [true, ['fulfilled', 'rejected']],
  [false, ['fulfilled', 'rejected', 'fulfilled']],
])('an error (stops: %s) is returned with the results of the other writes', async (stops, expected) => {
  const write = (fails: boolean) => (fails ? Promise.reject(new Error('no')) : new Promise((end) => setTimeout(end)));
  const results = await runWrites([false, true, false], write, { concurrency: 2, stopsAt: () => stops });
  expect(results.map(({ status }) => status)).toEqual(expected);
});

test('stalled writes give up their places, up to a bound', async () => {
  vi.useFakeTimers();
  try {
    const webhook = Promise.withResolvers<void>();
    const write = vi.fn(() => webhook.promise);
    const all = runWrites(Array(9).fill(0), write, { concurrency: 2, stall: { ms: 10, maxPending: 5 } });
    for (const started of [2, 4, 5, 5]) {
      expect(write).toHaveBeenCalledTimes(started);
      await vi.advanceTimersByTimeAsync(10);
    }
    webhook.resolve();
    expect([(await all).length, vi.getTimerCount()]).toEqual([9, 0]);
  } finally {
    vi.useRealTimers();
  }
});

test('cancellation releases the memory of writes that never end', () => {
  const [abort, before] = [new AbortController(), isolateMemory.usage.reserved];
  void runWrites([1000], () => new Promise(() => undefined), { sizeOf: Number, signal: abort.signal });
  expect(isolateMemory.usage.reserved).toBeGreaterThan(before);
  abort.abort();
  expect(isolateMemory.usage.reserved).toBe(before);
});
