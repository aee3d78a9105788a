import type { Bindings } from '../../protocol/bindings.ts';
import type { Footprint, ShardMap } from '../../protocol/services/usage.ts';
import { routeTo } from '../routing/route.ts';
import { ShardDeletedError } from '../routing/tombstone.ts';
import { MAIN } from '../shared/shards.ts';
import { replicaReports } from './replica-stats.ts';

/** Reads a tenant's writes and size without waking its Raft groups. Undefined unless a replica of `main` responds. */
export async function readFootprint(env: Bindings, uid: string, map: ShardMap): Promise<Footprint | undefined> {
  const shards = [{ name: MAIN, replicas: map.replicas }, ...map.shards];
  const footprint: Footprint = { writes: 0, replicas: 0, storedBytes: 0, billed: {} };
  for (const { name, replicas } of shards) {
    const route = routeTo(env, uid, name, replicas, { placement: map.placement, create: false });
    const reports = await replicaReports(route, 'impatient').catch((error: unknown) => {
      if (error instanceof ShardDeletedError) return [];
      throw error;
    });
    const known = reports.flatMap(({ stats }) => (stats?.writes === undefined ? [] : [stats]));
    if (known.some(({ usage }) => usage === undefined)) footprint.billed = undefined;
    for (const { id, stats } of reports)
      if (footprint.billed && stats?.usage) footprint.billed[`${name}/${id}/${stats.usage.since}`] = stats.usage.total;
    if (known.length === 0 && name === MAIN) return undefined;
    if (known.length === 0) continue;
    if (name !== MAIN) footprint.shards = `${footprint.shards ?? ''} ${name}`;
    const bytes = known.reduce((sum, { databaseBytes }) => sum + databaseBytes, 0);
    footprint.writes += Math.max(...known.map(({ writes }) => writes!));
    footprint.replicas ||= reports.length;
    footprint.storedBytes += Math.round((bytes / known.length) * reports.length);
  }
  return footprint;
}
