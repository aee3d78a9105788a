import { afterEach, expect, test, vi } from 'vitest';
import { Shutdown } from '../../../src/util/shutdown.ts';

afterEach(() => vi.useRealTimers());

test.each([
  [0, 1_000],
  [2_000, 500],
  [60_000, 200],
])('with a grace period of %i ms, %i of 1,000 watches end in the first second', async (graceMs, count) => {
  vi.useFakeTimers();
  const shutdown = Object.assign(new Shutdown(), { enabled: true });
  const end = vi.fn();
  for (let i = 0; i < 1_000; i++) shutdown.onEndWatches(end);
  shutdown.onEndWatches(end)!();
  void shutdown.endWatches(graceMs);
  await vi.advanceTimersByTimeAsync(999);
  expect(end).toHaveBeenCalledTimes(count);
  // One that was still opening.
  shutdown.onEndWatches(end);
  await vi.runAllTimersAsync();
  expect(end).toHaveBeenCalledTimes(1_001);
});
