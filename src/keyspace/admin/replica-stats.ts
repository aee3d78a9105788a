import type { ReplicaStats } from '../../protocol/services/stats.ts';
import { describeStorageError, storageErrorIn } from '../../protocol/storage/storage-error.ts';
import { OPERATIONS } from '../../protocol/wire/operations.ts';
import { readPassive } from '../routing/passive.ts';
import type { Route } from '../routing/route.ts';
import { followTombstone } from '../routing/tombstone.ts';

export interface ReplicaReport {
  id: number;
  up: boolean;
  /** Absent if the replica is down, or runs a release without the operation. */
  stats?: ReplicaStats;
  /** What is wrong with its storage. */
  fault?: string | undefined;
}

/** Asks every member of a shard. Needs no leader and leaves an idle group idle. */
export async function replicaReports(route: Route, mode?: 'impatient'): Promise<ReplicaReport[]> {
  const reports = new Map<number, ReplicaReport>();
  for (;;) {
    const known = [...reports.values()].flatMap(({ stats }) => stats ?? []);
    const [newest] = known.sort((a, b) => b.applied - a.applied);
    if (newest !== undefined) route.know(newest);
    const members = [...new Set([...route.members, ...(newest?.learners ?? [])])];
    const missing = members.filter((id) => !reports.has(id));
    if (missing.length === 0) return members.map((id) => reports.get(id)!);
    await Promise.all(missing.map(async (id) => reports.set(id, await reportOf(route, id, mode))));
  }
}

/** The number of keys below each prefix in one replica; undefined if it does not respond in time. */
export async function keyCounts(route: Route, id: number, prefixes: readonly string[]): Promise<number[] | undefined> {
  const response = await readPassive(route, id, OPERATIONS.counts, prefixes);
  return response?.status === 'ok' ? response.result() : undefined;
}

export async function reportOf(route: Route, id: number, mode?: 'impatient'): Promise<ReplicaReport> {
  const response = await readPassive(route, id, OPERATIONS.stats, undefined, mode);
  if (response === undefined) route.failed(id, Date.now());
  else followTombstone(route, response);
  if (response?.status !== 'ok')
    return {
      id,
      up: response?.status === 'malformed',
      fault: response && storageErrorIn(response, id) && describeStorageError(response.revision),
    };
  const stats = response.result();
  return { id, up: true, stats, fault: describeStorageError(stats.fault ?? 0) };
}
