/** What Cloudflare would bill for a cluster, estimated from its counted requests. docs/console.md gives the method. */
import { type Activity, HISTORY_SECONDS, INTERVAL_SECONDS, type UsageTotals } from '../protocol/activity.ts';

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
/** https://developers.cloudflare.com/r2/pricing/ */
const DOLLARS_PER_SNAPSHOT_GIGABYTE = 0.015;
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
  const monthly = SECONDS_PER_MONTH / seconds;
  const items = costItems({
    requests: requests * monthly,
    writes: writes * monthly,
    replicaWrites: writes * replicas * monthly,
    activeSeconds: activeSeconds * replicas * monthly,
    storedByteSeconds: storedBytes * SECONDS_PER_MONTH,
  });
  return { usage: { seconds, requests, writes, activeSeconds }, items, dollars: sumOf(items) };
}

export const gigabyteMonths = (byteSeconds: number): number => byteSeconds / SECONDS_PER_MONTH / 1e9;

/** In dollars, without the plan's fee and allowances. */
export const priceUsage = (totals: UsageTotals): number =>
  sumOf(costItems(totals)) + gigabyteMonths(totals.snapshotByteSeconds) * DOLLARS_PER_SNAPSHOT_GIGABYTE;

const sumOf = (items: CostItem[]): number => items.reduce((total, item) => total + item.dollars, 0);

function costItems(totals: Omit<UsageTotals, 'snapshotByteSeconds'>): CostItem[] {
  const { requests, writes, replicaWrites, activeSeconds } = totals;
  const counted = (item: Exclude<CostItem['item'], 'storedGigabytes'>, amount: number): CostItem => ({
    item,
    amount,
    dollars: (amount / 1e6) * PRICES[item].dollars,
  });
  const stored = gigabyteMonths(totals.storedByteSeconds);
  return [
    counted('rowsWritten', replicaWrites * ROWS_PER_WRITE),
    counted('gigabyteSeconds', activeSeconds * OBJECT_GIGABYTES),
    counted('billedRequests', requests + replicaWrites - writes),
    counted('workerRequests', requests),
    { item: 'storedGigabytes', amount: stored, dollars: stored * DOLLARS_PER_STORED_GIGABYTE },
  ];
}
