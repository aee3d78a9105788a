/** `/gunwale/overview`: Raft groups, recent requests and cost. It needs no quorum, and leaves an idle cluster idle. */

import type { ReplicaReport } from '../../keyspace/admin/replica-stats.ts';
import { shardNames } from '../../keyspace/shared/shards.ts';
import type { Location } from '../../protocol/groups/placement.ts';
import type { Activity } from '../../protocol/services/activity.ts';
import type { ObjectUsage } from '../../protocol/services/object-usage.ts';
import type { RequestContext } from '../context/context.ts';
import { respondJson } from '../context/json-body.ts';
import { estimateCost } from '../metrics/cost.ts';
import type { Overview, RaftGroupView, ReplicaView } from '../tenants/overview.ts';
import type { AppDeps } from './deps.ts';

export async function serveOverview({ tenant, now }: RequestContext, deps: AppDeps): Promise<Response> {
  const usages: (ObjectUsage | undefined)[] = [];
  const inspect = async (shard: string): Promise<RaftGroupView> => {
    const members = deps.members?.(tenant, shard);
    const reports = (await members?.reports()) ?? [];
    for (const { stats } of reports) if (stats !== undefined) usages.push(stats.usage);
    return groupOf(shard, reports, (id) => members?.locationOf(id));
  };
  const shards = shardNames(deps.config.tenant.shards);
  const [groups, activity] = await Promise.all([Promise.all(shards.map(inspect)), activityOf(deps)]);
  const time = now().getTime();
  const replicas = groups[0]!.replicas.length || 1;
  const storedBytes = groups.flatMap((group) => group.replicas).reduce((sum, one) => sum + (one.databaseBytes ?? 0), 0);
  const counted = usages.length > 0 && usages.every((usage) => usage !== undefined) ? usages : undefined;
  const cost = activity && estimateCost(activity, { replicas, storedBytes, counted }, time);
  return respondJson({ time, groups, activity, cost } satisfies Overview);
}

async function activityOf({ reporter, metrics }: AppDeps): Promise<Activity | undefined> {
  if (reporter !== undefined) return reporter.activity();
  return { since: metrics.startedAt.getTime(), intervals: metrics.activity.read(Date.now()) };
}

/** A replica leads only if it says so itself, in the newest term: the others may still name one that is gone. */
export function groupOf(
  shard: string,
  reports: readonly ReplicaReport[],
  locationOf: (id: number) => Location | undefined,
): RaftGroupView {
  const known = reports.flatMap(({ stats }) => stats ?? []).sort((a, b) => b.applied - a.applied);
  const [term, commit] = (['term', 'commit'] as const).map((field) => Math.max(0, ...known.map((one) => one[field])));
  const learners = known[0]?.learners ?? [];
  const leader = reports.find(({ id, stats }) => stats?.leader === id && stats.term === term)?.id;
  const idle = known.every((stats) => stats.idle);
  const viewOf = ({ id, up, stats }: ReplicaReport): ReplicaView => {
    const location = locationOf(id);
    if (stats === undefined) return { id, location, role: up ? 'follower' : 'unreachable' };
    const { applied, databaseBytes, quotaBytes } = stats;
    const waiting = stats.idle ? 'idle' : 'electing';
    const voter = leader === undefined ? waiting : 'follower';
    const role = id === leader ? 'leader' : learners.includes(id) ? 'learner' : voter;
    return { id, location, role, term: stats.term, applied, lag: commit! - applied, databaseBytes, quotaBytes };
  };
  const voters = reports.filter(({ id }) => !learners.includes(id));
  const hasQuorum = voters.filter(({ up }) => up).length * 2 > voters.length;
  const busy = leader === undefined ? 'electing' : 'active';
  const state = hasQuorum ? (idle ? 'idle' : busy) : 'unavailable';
  return { shard, state, term: term!, replicas: reports.map(viewOf).sort((a, b) => a.id - b.id) };
}
