import { afterEach, expect, test, vi } from 'vitest';
import { watchClock } from '../../../src/local/process/clock-watch.ts';
import { ExpiringCache } from '../../../src/util/cache.ts';
import { TokenBucket } from '../../../src/util/token-bucket.ts';

afterEach(() => vi.useRealTimers());

test('only a large step back is reported, once', () => {
  vi.useFakeTimers();
  const steps: number[] = [];
  const unwatch = watchClock((ms) => steps.push(ms));
  for (const ms of [3_600_000, -2_000, -60_000]) vi.setSystemTime(Date.now() + ms).advanceTimersByTime(10_000);
  unwatch();
  expect(steps).toEqual([60_000]);
});

test('caches expire and buckets refill after a step back', () => {
  const [cache, bucket] = [new ExpiringCache<string>(1, 1_000), new TokenBucket(1, 1_000)];
  cache.set('token', 'valid', 1e9);
  expect([1e9, 0].map((now) => cache.get('token', now))).toEqual(['valid', undefined]);
  expect([1e9, 0, 1_000].map((now) => bucket.take(now))).toEqual([true, false, true]);
});
