/** What Cloudflare would bill for a cluster, from its requests and from what its replicas have counted. */

import {
  type Activity,
  HISTORY_SECONDS,
  INTERVAL_SECONDS,
  type UsageTotals,
} from '../../protocol/services/activity.ts';
import { meteringOf, type ObjectUsage, sumBilled } from '../../protocol/services/object-usage.ts';

interface Price {
  /** In a month. */
  included: number;
  /** For each `per` units beyond that. */
  dollars: number;
  per: number;
  roundedUp?: true;
}

const MILLION = 1e6;
/** Logs are stored for seven days, at $0.10 per GB-month. */
const LOG_STORAGE_DOLLARS = (0.1 * 7) / 30;

export type BilledItem =
  | 'rowsWritten'
  | 'rowsRead'
  | 'gigabyteSeconds'
  | 'billedRequests'
  | 'workerRequests'
  | 'workerCpuMs'
  | 'logGigabytes'
  | 'storedGigabytes';

/**
 * Workers Paid.
 * https://developers.cloudflare.com/durable-objects/platform/pricing/
 * https://developers.cloudflare.com/workers/platform/pricing/
 * https://developers.cloudflare.com/observability/pricing/
 */
export const PRICES: Readonly<Record<BilledItem, Price>> = {
  rowsWritten: { included: 50 * MILLION, dollars: 1, per: MILLION },
  rowsRead: { included: 25_000 * MILLION, dollars: 0.001, per: MILLION },
  gigabyteSeconds: { included: 400_000, dollars: 12.5, per: MILLION, roundedUp: true },
  billedRequests: { included: MILLION, dollars: 0.15, per: MILLION, roundedUp: true },
  workerRequests: { included: 10 * MILLION, dollars: 0.3, per: MILLION },
  workerCpuMs: { included: 30 * MILLION, dollars: 0.02, per: MILLION },
  logGigabytes: { included: 50, dollars: 0.25 + LOG_STORAGE_DOLLARS, per: 1 },
  storedGigabytes: { included: 5, dollars: 0.2, per: 1 },
};
const PLAN_DOLLARS = 5;
/** What Workers Logs is assumed to store beside the text of an event. */
export const LOG_EVENT_BYTES = 1_000;
export const OBJECT_GIGABYTES = 0.128;
export const SECONDS_PER_MONTH: number = 30 * 86_400;
/** https://developers.cloudflare.com/r2/pricing/ */
const DOLLARS_PER_SNAPSHOT_GIGABYTE = 0.015;
/** Per replica, for those of older releases, which do not count their rows. */
const ROWS_PER_WRITE = 1.35;
/** It counts fewer than 2, without the write-back. */
const ROWS_READ_PER_WRITE = 8;
/** It measures 5 to 8, with the watches that the request's write reaches. */
const CPU_MS_PER_REQUEST = 8;
/** Assumed for each megabyte of a management operation, as CPU time and as one object's duration. It also takes a call. */
const MS_PER_TRANSFERRED_MEGABYTE = 40;
/** The controllers' duration in an interval in which they write: their work, and the 3 s that their sockets stay open. */
const CONTROLLER_SECONDS = 5;
/** The first seconds of a cluster say little about a month. */
const MIN_WINDOW_SECONDS = 300;

export interface CostItem {
  item: BilledItem;
  /** In a month. */
  amount: number;
  dollars: number;
}

export interface Bill {
  items: CostItem[];
  /** Without the plan's fee and allowances. */
  dollars: number;
  /** With them, for an account that runs nothing else. */
  firstDollars: number;
}

/** For a month at the recent rate. */
export interface CostEstimate extends Bill {
  /** What was counted. */
  usage: { seconds: number; requests: number; writes: number; activeSeconds: number };
}

/** `replicas`: of one shard. The others: of all replicas of all shards. */
export function estimateCost(
  { since, intervals }: Activity,
  {
    replicas,
    storedBytes,
    counted,
  }: { replicas: number; storedBytes: number; counted?: readonly ObjectUsage[] | undefined },
  now: number,
): CostEstimate {
  const seconds = Math.round(Math.min(Math.max((now - since) / 1000, MIN_WINDOW_SECONDS), HISTORY_SECONDS));
  const sum = (field: 'requests' | 'writes' | 'logBytes'): number =>
    intervals.reduce((total, one) => total + (one[field] ?? 0), 0);
  const [requests, writes] = [sum('requests'), sum('writes')];
  const activeSeconds = Math.min(intervals.length * INTERVAL_SECONDS, seconds);
  const monthly = SECONDS_PER_MONTH / seconds;
  const controllerSeconds = intervals.filter(({ controllerWrites }) => controllerWrites).length * CONTROLLER_SECONDS;
  const recent = counted?.flatMap((usage) =>
    usage.recent.flatMap(([time, billed]) => (time * 1000 >= since ? [billed] : [])),
  );
  const [rows, awakeSeconds, objectRequests, rowsLoaded] = recent
    ? sumBilled([...recent, meteringOf(activeSeconds)])
    : [0, activeSeconds * replicas, 0, 0];
  const totals = {
    ...(recent && {
      rowsWritten: rows * monthly,
      rowsLoaded: rowsLoaded * monthly,
      objectRequests: objectRequests * monthly,
      coveredReplicaWrites: writes * replicas * monthly,
    }),
    requests: requests * monthly,
    writes: writes * monthly,
    replicaWrites: writes * replicas * monthly,
    activeSeconds: (awakeSeconds + controllerSeconds) * monthly,
    storedByteSeconds: storedBytes * SECONDS_PER_MONTH,
  };
  return {
    usage: { seconds, requests, writes, activeSeconds },
    ...billOf(amountsOf(totals, sum('logBytes') * monthly)),
  };
}

export const gigabyteMonths = (byteSeconds: number): number => byteSeconds / SECONDS_PER_MONTH / 1e9;

/** In dollars, without the plan's fee and allowances. */
export const priceUsage = (totals: UsageTotals): number =>
  billOf(amountsOf(totals, 0)).dollars + gigabyteMonths(totals.snapshotByteSeconds) * DOLLARS_PER_SNAPSHOT_GIGABYTE;

/** Prices the amounts of a month. */
export function billOf(amounts: Readonly<Record<BilledItem, number>>): Bill {
  const items = (Object.keys(PRICES) as BilledItem[]).map((item): CostItem => {
    const { dollars, per } = PRICES[item];
    return { item, amount: amounts[item], dollars: (amounts[item] / per) * dollars };
  });
  const firstDollars = items.reduce((total, { item, amount }) => {
    const { included, dollars, per, roundedUp } = PRICES[item];
    const excess = Math.max(0, amount - included) / per;
    return total + (roundedUp ? Math.ceil(excess) : excess) * dollars;
  }, PLAN_DOLLARS);
  return { items, dollars: items.reduce((total, { dollars }) => total + dollars, 0), firstDollars };
}

function amountsOf(totals: Omit<UsageTotals, 'snapshotByteSeconds'>, logBytes: number): Record<BilledItem, number> {
  const { requests, writes, replicaWrites, activeSeconds, storedByteSeconds } = totals;
  const { rowsWritten = 0, objectRequests, coveredReplicaWrites = 0 } = totals;
  const modelled = replicaWrites - coveredReplicaWrites;
  const megabytes = (totals.transferredBytes ?? 0) / MILLION;
  const transferMs = megabytes * MS_PER_TRANSFERRED_MEGABYTE;
  return {
    rowsWritten: rowsWritten + modelled * ROWS_PER_WRITE,
    rowsRead: replicaWrites * ROWS_READ_PER_WRITE + (totals.transferredRecords ?? 0) + (totals.rowsLoaded ?? 0),
    gigabyteSeconds: (activeSeconds + transferMs / 1000) * OBJECT_GIGABYTES,
    billedRequests: (objectRequests ?? requests - writes) + modelled + megabytes,
    workerRequests: requests,
    workerCpuMs: requests * CPU_MS_PER_REQUEST + transferMs,
    logGigabytes: logBytes / 1e9,
    storedGigabytes: gigabyteMonths(storedByteSeconds),
  };
}
