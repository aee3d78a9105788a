import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { HISTORY_SECONDS, INTERVAL_SECONDS } from '../../src/protocol/services/activity.ts';
import type { Footprint, Reading, ShardMap, Traffic, UsageReport } from '../../src/protocol/services/usage.ts';
import { backoff } from '../../src/util/delay.ts';

/** Least time between two readings. */
const PERIOD_MS = 60_000;
/** A database above this size shrinks after its last write, when its history is compacted. */
const COMPACTED_BYTES = 2 << 20;
const COMPACTION_MS = 15 * 60_000;
/** Failures in a row, with a doubling delay. After them the counts go with the next reading. */
const MAX_FAILURES = 8;

export interface MeterState {
  traffic: Traffic;
  /** The intervals of the last hour that `activeSeconds` includes. */
  intervals: number[];
  map: ShardMap;
  /** The last reading. */
  readAt: number;
  footprint?: Footprint | undefined;
  failures: number;
  /** Of the next reading. Absent while the cluster is idle. */
  dueAt?: number | undefined;
}

export interface MeterStore {
  usage(): MeterState | undefined;
  setUsage(state: MeterState): void;
}

export interface MeterLink {
  readFootprint(uid: string, map: ShardMap): Promise<Footprint | undefined>;
  record(reading: Reading): Promise<unknown>;
}

/** The sender is the cluster's own isolate, which must not be able to lower a total. */
const count = (value: number): number => (Number.isSafeInteger(value) && value > 0 ? value : 0);

/** Adds an isolate's report, and makes a reading due. */
export function withReport(state: MeterState | undefined, report: UsageReport, now: number): MeterState {
  const { requests, writes, intervals: reported, ...map } = report;
  const { traffic = { requests: 0, writes: 0, activeSeconds: 0 }, intervals: counted = [], readAt = 0 } = state ?? {};
  const isRecent = (time: number): boolean => Math.abs(now / 1000 - time) < HISTORY_SECONDS;
  const known = counted.filter(isRecent);
  const intervals = [
    ...new Set([...known, ...reported.filter((time) => isRecent(time) && time % INTERVAL_SECONDS === 0)]),
  ];
  return {
    failures: 0,
    ...state,
    traffic: {
      requests: traffic.requests + count(requests),
      writes: traffic.writes + count(writes),
      activeSeconds: traffic.activeSeconds + (intervals.length - known.length) * INTERVAL_SECONDS,
    },
    intervals,
    map,
    readAt,
    dueAt: Math.min(state?.dueAt ?? Infinity, Math.max(now, Math.min(readAt, now) + PERIOD_MS)),
  };
}

/**
 * Sends a cluster's totals to the ledger, if that is due. Controllers report rarely, so readings continue until the
 * replicas show no more writes. Never throws.
 */
export async function takeReading(uid: string, store: MeterStore, link: MeterLink, now: number): Promise<void> {
  const before = store.usage();
  if (before?.dueAt === undefined || before.dueAt > now) return;
  let footprint: Footprint | undefined;
  try {
    const read = await link.readFootprint(uid, before.map);
    await link.record({ uid, traffic: before.traffic, footprint: read });
    footprint = read;
  } catch (error) {
    logPlatformError('reporting usage', error);
  }
  const state = store.usage();
  if (state === undefined) return;
  const failures = footprint === undefined ? state.failures + 1 : 0;
  const reported = JSON.stringify(state.traffic) !== JSON.stringify(before.traffic);
  const delay = reported ? PERIOD_MS : nextDelay(before, footprint, failures, now);
  const dueAt = delay === undefined ? undefined : now + delay;
  store.setUsage({ ...state, readAt: now, footprint: footprint ?? state.footprint, failures, dueAt });
}

function nextDelay(
  before: MeterState,
  footprint: Footprint | undefined,
  failures: number,
  now: number,
): number | undefined {
  if (footprint === undefined) return failures > MAX_FAILURES ? undefined : backoff(PERIOD_MS, failures - 1);
  if (footprint.writes !== before.footprint?.writes) return PERIOD_MS;
  const mayShrink = footprint.storedBytes > COMPACTED_BYTES * footprint.replicas;
  return mayShrink && now - before.readAt < COMPACTION_MS ? COMPACTION_MS : undefined;
}
