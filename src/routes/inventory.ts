/** Counts a cluster's objects for `/metrics`. */
import { builtins, type Resource } from '../api/resource.ts';
import { recordsOf } from '../keyspace/pages.ts';
import type { ObjectCount, ShardReport } from '../metrics/collectors.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { Keyspace } from '../protocol/keyspace.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { within } from '../protocol/within.ts';

const TIMEOUT_MS = 5_000;
const KEYS = { consistency: { type: 'leader' }, keysOnly: true } as const;

export interface Inventory {
  counts: ObjectCount[];
  apiServices: string[] | undefined;
}

/** Counting reads every key, and rows are billed. An entry lasts as long as its tenant's policy and revisions. */
const cache = new WeakMap<PolicyBundle, { revisions: string; inventory: Inventory }>();

export async function inventoryOf(
  keyspace: Keyspace,
  bundle: PolicyBundle,
  shards: readonly ShardReport[],
): Promise<Inventory> {
  const reported = shards.flatMap(({ replicas }) => replicas.map(({ stats }) => stats?.revision));
  const cached = cache.get(bundle);
  if (cached?.revisions === reported.join()) return cached.inventory;
  const [apiServices, ...counts] = await Promise.all([
    attempt(apiServiceNames(keyspace)),
    ...storedResources(bundle).map((row) => countOf(keyspace, row)),
  ]);
  const inventory = { counts, apiServices };
  const isComplete = apiServices !== undefined && counts.every(({ count }) => count >= 0);
  if (isComplete && reported.length > 0 && !reported.includes(undefined))
    cache.set(bundle, { revisions: reported.join(), inventory });
  return inventory;
}

/** One row per storage prefix. Versions of a resource share one, as do the two groups of events. */
function storedResources({ resources }: PolicyBundle): Resource[] {
  const byPrefix = new Map<string, Resource>();
  for (const rows of [...builtins.values(), ...resources.values()])
    for (const row of rows.values())
      if (row.storage && (row.group === '' || !byPrefix.has(row.storage.prefix))) byPrefix.set(row.storage.prefix, row);
  return [...byPrefix.values()];
}

async function countOf(keyspace: Keyspace, { group, resource, storage }: Resource): Promise<ObjectCount> {
  const page = await attempt(keyspace.list({ ...KEYS, prefix: `${storage!.prefix}/`, limit: 1 }));
  return { group, resource, count: page ? page.records.length + (page.remaining ?? 0) : -1 };
}

async function apiServiceNames(keyspace: Keyspace): Promise<string[]> {
  const prefix = `${builtins.get('apiregistration.k8s.io/v1')!.get('apiservices')!.storage!.prefix}/`;
  const names: string[] = [];
  for await (const { key } of recordsOf(keyspace, { ...KEYS, prefix, limit: 0 })) names.push(key.slice(prefix.length));
  return names;
}

function attempt<T>(read: Promise<T>): Promise<T | undefined> {
  return within(TIMEOUT_MS, read).catch((error: unknown) => void logPlatformError('counting objects', error));
}
