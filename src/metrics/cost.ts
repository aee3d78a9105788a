/** What Cloudflare would bill for a cluster, estimated from its counted requests. docs/console.md gives the method. */
import { type Activity, HISTORY_SECONDS, INTERVAL_SECONDS } from '../protocol/activity.ts';

/**
 * Workers Paid, in millions a month and dollars per million.
 * https://developers.cloudflare.com/durable-objects/platform/pricing/
 */
export const PRICES = {
  rowsWritten: { included: 50, dollars: 1 },
  rowsRead: { included: 25_000, dollars: 0.001 },
  billedRequests: { included: 1, dollars: 0.15, roundedUp: true },
  gigabyteSeconds: { included: 0.4, dollars: 12.5, roundedUp: true },
  workerRequests: { included: 10, dollars: 0.3 },
} as const;
export const OBJECT_GIGABYTES = 0.128;
export const SECONDS_PER_MONTH: number = 30 * 86_400;
const DOLLARS_PER_STORED_GIGABYTE = 0.2;
/** `npm run bench:cost` counts 2.4 to 4 per replica. */
const ROWS_PER_WRITE = 3;
/** The first seconds of a cluster say little about a month. */
const MIN_WINDOW_SECONDS = 300;

export interface CostItem {
  item: 'rowsWritten' | 'gigabyteSeconds' | 'billedRequests' | 'workerRequests' | 'storedGigabytes';
  /** In a month. */
  amount: number;
  dollars: number;
}

/** For a month at the recent rate, without the plan's fee and allowances. */
export interface CostEstimate {
  /** What was counted. */
  usage: { seconds: number; requests: number; writes: number; activeSeconds: number };
  items: CostItem[];
  dollars: number;
}

/** `replicas`: of one shard. `storedBytes`: of all replicas of all shards. */
export function estimateCost(
  { since, intervals }: Activity,
  { replicas, storedBytes }: { replicas: number; storedBytes: number },
  now: number,
): CostEstimate {
  const seconds = Math.round(Math.min(Math.max((now - since) / 1000, MIN_WINDOW_SECONDS), HISTORY_SECONDS));
  const sum = (field: 'requests' | 'writes'): number => intervals.reduce((total, one) => total + one[field], 0);
  const [requests, writes] = [sum('requests'), sum('writes')];
  const activeSeconds = Math.min(intervals.length * INTERVAL_SECONDS, seconds);
  const monthly = (item: Exclude<CostItem['item'], 'storedGigabytes'>, count: number): CostItem => {
    const amount = (count * SECONDS_PER_MONTH) / seconds;
    return { item, amount, dollars: (amount / 1e6) * PRICES[item].dollars };
  };
  const items: CostItem[] = [
    monthly('rowsWritten', writes * replicas * ROWS_PER_WRITE),
    monthly('gigabyteSeconds', activeSeconds * replicas * OBJECT_GIGABYTES),
    monthly('billedRequests', requests + writes * (replicas - 1)),
    monthly('workerRequests', requests),
    { item: 'storedGigabytes', amount: storedBytes / 1e9, dollars: (storedBytes / 1e9) * DOLLARS_PER_STORED_GIGABYTE },
  ];
  const dollars = items.reduce((total, item) => total + item.dollars, 0);
  return { usage: { seconds, requests, writes, activeSeconds }, items, dollars };
}
