/** From counted intervals to the values of charts. */
import { emptyInterval, INTERVAL_SECONDS, type Interval, LATENCY_SECONDS } from '../../protocol/services/activity.ts';

/** Every interval of the last `seconds`, also the empty ones. */
export function windowOf(intervals: readonly Interval[], now: number, seconds: number): Interval[] {
  const byTime = new Map(intervals.map((interval) => [interval.time, interval]));
  const length = seconds / INTERVAL_SECONDS;
  return Array.from({ length }, (_, i) => emptyInterval(now - (length - 1 - i) * INTERVAL_SECONDS * 1000)).map(
    (empty) => byTime.get(empty.time) ?? empty,
  );
}

/** Interpolated within its bucket, as Prometheus does. Null without requests. */
export function quantile(q: number, buckets: readonly number[]): number | null {
  let rank = q * buckets.reduce((sum, one) => sum + one, 0);
  for (const [i, inBucket] of buckets.entries()) {
    const lower = LATENCY_SECONDS[i - 1] ?? 0;
    if (inBucket > 0 && rank <= inBucket) return lower + ((LATENCY_SECONDS[i]! - lower) * rank) / inBucket;
    rank -= inBucket;
  }
  return null;
}
