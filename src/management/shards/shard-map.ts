/** Reads and changes the shard map in a cluster's settings. */

import { CLUSTERS_PATH } from '../../apiserver/tenants/cluster-resource.ts';
import type { StoredSettings } from '../../apiserver/tenants/settings.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Tenant, TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { callSystem } from '../lifecycle/objects.ts';
import type { ManagedCluster } from '../operations.ts';
import { givenUpAmong, type ShardOwner } from './availability.ts';

export const without = (specs: readonly ShardSpec[], others: readonly ShardSpec[]): ShardSpec[] =>
  specs.filter(({ name }) => !others.some((other) => other.name === name));

/** Undefined for `main`. */
export const homeOf = (shards: readonly ShardSpec[], resource: string): ShardSpec | undefined =>
  shards.find(({ resources }) => resources.includes(resource));

/** Where the replicas are now. */
export const currentRef = ({ ref }: Tenant, stored: StoredSettings | undefined): TenantRef => ({
  ...ref,
  ...stored?.moved,
});

/** Records groups that are to be purged. */
export const retiring = (stored: StoredSettings, specs: readonly ShardSpec[]): StoredSettings =>
  specs.length === 0 ? stored : { ...stored, retiredShards: [...(stored.retiredShards ?? []), ...specs] };

/** Puts another map in force, and retires the groups that it lacks. */
export function withMap({ source }: Tenant, stored: StoredSettings, shards: ShardSpec[]): StoredSettings {
  const retired = without(shardsOf(source, stored), shards);
  return { ...retiring(stored, retired), shards: shards.length + source.shards.length > 0 ? shards : undefined };
}

/**
 * For work that replaces every object: takes the shards that can be given up out of the map, so that their old objects
 * cannot return. The controller creates new ones afterwards. `stop` keeps the cluster from serving.
 */
export async function dropGivenUpShards(
  owner: ShardOwner & Pick<ManagedCluster, 'deployment'>,
  stop: (stored: StoredSettings) => StoredSettings,
  alongside: Operation[],
): Promise<void> {
  const { tenant } = owner;
  const shards = shardsOf(tenant.source, await tenant.settings());
  const kept = without(shards, await givenUpAmong(owner, shards));
  if (kept.length === shards.length) return;
  const { deployment, cluster } = owner;
  // `default` may have its shards from a flag.
  if (cluster !== undefined && cluster.spec.shards === undefined)
    await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${cluster.metadata.name}`, {
      metadata: { uid: cluster.metadata.uid },
      spec: { shards: shards.flatMap(({ resources }) => resources) },
    });
  const operations = [beginEpoch(Date.now()), ...alongside];
  await tenant.withShards(kept).updateSettings((stored) => withMap(tenant, stop(stored), kept), operations);
}
