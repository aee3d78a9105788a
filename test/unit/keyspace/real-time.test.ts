import { afterEach, expect, test, vi } from 'vitest';
import { realTime } from '../../../src/keyspace/layers/write-queue.ts';

afterEach(() => void vi.useRealTimers());

test('a deadline outlasts the one late timer of a stall, and can be cancelled after it', () => {
  vi.useFakeTimers();
  const [expired, cancelled] = [vi.fn(), vi.fn()];
  realTime.timeout(7_500, expired);
  const cancel = realTime.timeout(7_500, cancelled);
  vi.runOnlyPendingTimers();
  cancel();
  vi.advanceTimersByTime(6_499);
  expect(expired).toHaveBeenCalledTimes(0);
  vi.advanceTimersByTime(1);
  expect([expired.mock.calls.length, cancelled.mock.calls.length, vi.getTimerCount()]).toEqual([1, 0, 0]);
});
