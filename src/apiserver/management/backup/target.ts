/** Finds out whether a rebuild would destroy anything. */

import { prefixesOf, type ShardSpec } from '../../../keyspace/shards.ts';
import { ShardDeletedError } from '../../../keyspace/tombstone.ts';
import {
  isTotalLoss,
  REGISTRY_PREFIX,
  SETTINGS_KEY,
  ShardAbsentError,
  StorageLostError,
} from '../../../protocol/keyspace.ts';
import { bootstrapObjects } from '../../bootstrap/objects.ts';
import { identityOf, keyOfEntry } from '../../bootstrap/records.ts';
import { BUILT_IN_CLUSTERS, TENANCY_GROUP } from '../../tenants/cluster-resource.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import { clusterKey, eachRecord } from '../lifecycle/objects.ts';

/** Where the management API's definitions and their APIService are. */
const API_GROUPS = ['apiextensions.k8s.io', 'apiregistration.k8s.io'];
/** What the server adds to a new cluster by itself, beside the bootstrap objects. */
const INCIDENTAL = ['events', 'leases', 'ipaddresses'];
const SIMULATED = ['minions', 'csinodes', 'storageclasses'];

export interface MissingStorage {
  includesMain: boolean;
  /** The voters of `main`, if that shard is the lost one. */
  members: number[] | undefined;
  /** Whether the cluster was deleted. Its replicas never serve again. */
  isPurged?: boolean;
}

/** Undefined if every shard serves. Throws if a replica of one that does not may still have its data. */
export async function missingStorage(
  tenant: Tenant,
  shards: readonly ShardSpec[],
): Promise<MissingStorage | undefined> {
  let missing: MissingStorage | undefined;
  for (const key of [SETTINGS_KEY, ...shards.map((shard) => prefixesOf(shard)[0]!)]) {
    const includesMain = key === SETTINGS_KEY;
    try {
      const { policyRevision } = await tenant.keyspace().get([key], { type: 'linearizable' });
      // Nothing has been stored yet: a rebuild may have ended just after it founded the group.
      if (includesMain && policyRevision === 0) missing = { includesMain, members: undefined };
    } catch (error) {
      if (includesMain && error instanceof ShardDeletedError)
        return { includesMain, members: undefined, isPurged: true };
      const loss = error instanceof StorageLostError ? error.loss : undefined;
      const isTotal = loss !== undefined && isTotalLoss(loss);
      if (!isTotal && !(error instanceof ShardAbsentError)) throw error;
      missing ??= { includesMain, members: loss && includesMain ? [...loss.missing] : undefined };
    }
  }
  return missing;
}

/** The key of an object that a new cluster does not have, if there is one. */
export async function firstUserObject(tenant: Tenant): Promise<string | undefined> {
  if (tenant.source.needsRecord && (await tenant.settings()) === undefined) return undefined;
  const config = await tenant.config();
  const objects = bootstrapObjects({
    config,
    now: new Date(0),
    identity: await identityOf(tenant.ref.uid),
    withLoopResults: true,
  });
  const own = new Set([...objects.map(keyOfEntry), ...BUILT_IN_CLUSTERS.map(clusterKey)]);
  const resources = [...INCIDENTAL, ...(config.simulatedNodes > 0 ? SIMULATED : [])];
  const isOwn = (key: string): boolean =>
    own.has(key) ||
    resources.includes(key.split('/')[2]!) ||
    (API_GROUPS.includes(key.split('/')[2]!) && key.endsWith(`.${TENANCY_GROUP}`));
  for await (const { key } of eachRecord(tenant.keyspace(), { prefix: REGISTRY_PREFIX, keysOnly: true }))
    if (!isOwn(key)) return key;
  return undefined;
}
