/** A cluster's requests of the last hour, in short intervals. */

export const INTERVAL_SECONDS = 15;
export const HISTORY_SECONDS = 3600;
/** Upper bounds of the latency buckets. Slower requests count in the last. */
export const LATENCY_SECONDS: readonly number[] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.2, 0.4, 0.8, 1.5, 3, 6, 15, 60];

export interface Interval {
  /** Its start, in seconds since 1970. */
  time: number;
  /** Of clients, like the errors and the latency. */
  requests: number;
  clientErrors: number;
  serverErrors: number;
  /** Of clients and of the built-in controllers. */
  writes: number;
  /** The controllers' share of `writes`. Absent: none. */
  controllerWrites?: number;
  /** Of the audit events in the Worker's log. Absent: none. */
  logBytes?: number;
  /** Requests by bucket, without watches and streams. Trailing zeros are left out. */
  latency: number[];
}

export interface Activity {
  /** When counting began, in ms since 1970. */
  since: number;
  /** Oldest first, and only those in which something happened. */
  intervals: Interval[];
}

export function emptyInterval(now: number): Interval {
  const time = Math.floor(now / 1000 / INTERVAL_SECONDS) * INTERVAL_SECONDS;
  return { time, requests: 0, clientErrors: 0, serverErrors: 0, writes: 0, latency: [] };
}

export function addInterval(a: Interval, b: Interval): Interval {
  const length = Math.max(a.latency.length, b.latency.length);
  const [controllerWrites, logBytes] = (['controllerWrites', 'logBytes'] as const).map(
    (field) => (a[field] ?? 0) + (b[field] ?? 0),
  );
  return {
    time: a.time,
    requests: a.requests + b.requests,
    clientErrors: a.clientErrors + b.clientErrors,
    serverErrors: a.serverErrors + b.serverErrors,
    writes: a.writes + b.writes,
    ...(controllerWrites && { controllerWrites }),
    ...(logBytes && { logBytes }),
    latency: Array.from({ length }, (_, i) => (a.latency[i] ?? 0) + (b.latency[i] ?? 0)),
  };
}

/** Adds up intervals of the same time, and drops those that are too old. */
export function mergeIntervals(intervals: readonly Interval[], now: number): Interval[] {
  const byTime = new Map<number, Interval>();
  for (const interval of intervals) {
    const other = byTime.get(interval.time);
    if (interval.time > now / 1000 - HISTORY_SECONDS)
      byTime.set(interval.time, other === undefined ? interval : addInterval(other, interval));
  }
  return [...byTime.values()].sort((a, b) => a.time - b.time);
}

/** Of one cluster, under one owner, in one month. */
export interface UsageTotals {
  requests: number;
  writes: number;
  /** These three are summed over the replicas. `activeSeconds` also has the tunnels'. */
  replicaWrites: number;
  activeSeconds: number;
  storedByteSeconds: number;
  snapshotByteSeconds: number;
  /** As the replicas and tunnels have counted them, and the part of `replicaWrites` that this covers. */
  rowsWritten?: number;
  objectRequests?: number;
  rowsLoaded?: number;
  coveredReplicaWrites?: number;
  /** Of management operations. Absent: none. */
  transferredBytes?: number;
  transferredRecords?: number;
}
