/** Reads what a cluster stores for `/metrics`, without a quorum and without waking the replicas. */

import type { ShardMembers } from '../../keyspace/admin/members.ts';
import type { ReplicaReport } from '../../keyspace/admin/replica-stats.ts';
import { recordsOf } from '../../keyspace/shared/pages.ts';
import { Placement, shardNames } from '../../keyspace/shared/shards.ts';
import { type Apis, builtins, type Resource } from '../../machinery/api/resource.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { within } from '../../protocol/within.ts';
import { servedApis } from '../config/served-apis.ts';
import type { ShardReport } from '../metrics/collectors.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { AppDeps } from './deps.ts';

const TIMEOUT_MS = 5_000;
const KEYS = { consistency: { type: 'leader' }, keysOnly: true } as const;

const prefixOf = ({ storage }: Resource): string => `${storage!.prefix}/`;

/** Per shard, one request to each replica and one more for the counts. */
export function inspectShards({ tenant, bare, bundle }: RequestPolicy, deps: AppDeps): Promise<ShardReport[]> {
  const { shards } = deps.config.tenant;
  const placement = new Placement(shards);
  const byShard = Map.groupBy(storedResources(servedApis(deps.config), bundle), (row) => placement.of(prefixOf(row)));
  const inspect = async (shard: string, index: number): Promise<ShardReport> => {
    const [members, rows = []] = [deps.members?.(tenant, shard), byShard.get(index)];
    const replicas = (await members?.reports()) ?? [];
    const found = await countKeys(members, replicas, bare.passive.records, rows.map(prefixOf));
    const counts = rows.map(({ group, resource }, i) => ({ group, resource, count: found?.[i] ?? -1 }));
    return { shard, replicas, counts };
  };
  return Promise.all(shardNames(shards).map(inspect));
}

async function countKeys(
  members: ShardMembers | undefined,
  replicas: readonly ReplicaReport[],
  keyspace: Keyspace,
  prefixes: readonly string[],
): Promise<number[] | undefined> {
  const [newest] = replicas.filter(({ stats }) => stats).sort(leaderFirst);
  if (newest !== undefined) return members?.countKeys(newest.id, prefixes);
  if (replicas.length > 0 && !replicas.some(({ up }) => up)) return undefined;
  // Replicas of the first release count only as part of a list.
  const pages = await attempt(Promise.all(prefixes.map((prefix) => keyspace.list({ ...KEYS, prefix, limit: 1 }))));
  return pages?.map(({ records, remaining = 0 }) => records.length + remaining);
}

/** Keeps the choice stable, because each replica updates its own earlier counts. */
function leaderFirst(a: ReplicaReport, b: ReplicaReport): number {
  const leads = ({ id, stats }: ReplicaReport): number => Number(stats!.leader === id);
  return b.stats!.term - a.stats!.term || leads(b) - leads(a) || b.stats!.applied - a.stats!.applied || a.id - b.id;
}

/** One row per storage prefix. Versions of a resource share one, as do the two groups of events. */
function storedResources(served: Apis, { resources }: PolicyBundle): Resource[] {
  const byPrefix = new Map<string, Resource>();
  for (const rows of [...served.values(), ...resources.values()])
    for (const row of rows.values())
      if (row.storage && (row.group === '' || !byPrefix.has(row.storage.prefix))) byPrefix.set(row.storage.prefix, row);
  return [...byPrefix.values()];
}

/** APIServices are policy, so their names last as long as a bundle. */
const namesByBundle = new WeakMap<PolicyBundle, string[]>();

/** Empty if they cannot be read. */
export async function apiServiceNames({ bare, bundle }: RequestPolicy): Promise<string[]> {
  const names = namesByBundle.get(bundle) ?? (await attempt(listApiServices(bare.passive.records)));
  if (names !== undefined) namesByBundle.set(bundle, names);
  return names ?? [];
}

async function listApiServices(keyspace: Keyspace): Promise<string[]> {
  const prefix = prefixOf(builtins.get('apiregistration.k8s.io/v1')!.get('apiservices')!);
  const names: string[] = [];
  for await (const { key } of recordsOf(keyspace, { ...KEYS, prefix, limit: 0 })) names.push(key.slice(prefix.length));
  return names;
}

function attempt<T>(read: Promise<T>): Promise<T | undefined> {
  return within(TIMEOUT_MS, read).catch((error: unknown) => void logPlatformError('reading storage metrics', error));
}
