/** Applies `spec.suspended`. It reads none of the cluster's objects and runs none of its policy. */

import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, isSettled } from '../../../apiserver/tenants/conditions.ts';
import type { StoredSettings } from '../../../apiserver/tenants/settings.ts';
import { shardsOf } from '../../../apiserver/tenants/settings-source.ts';
import { prefixesOf } from '../../../keyspace/shared/shards.ts';
import { touch } from '../../../protocol/storage/json-record.ts';
import { type Operation, REGISTRY_PREFIX } from '../../../protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../../protocol/storage/suspension.ts';
import type { ManagedCluster, ReconcileStep } from '../../operations.ts';
import { type ShardOwner, unlessGivenUp, withoutAbandoned } from '../../shards/availability.ts';
import { closeShard } from '../../shards/copy.ts';
import { commitTo } from '../../snapshots/writer.ts';
import type { Condition } from '../status.ts';
import { closeStreams } from '../streams.ts';

const SUSPENDED: Condition = {
  type: 'Suspended',
  status: 'True',
  reason: 'Suspended',
  message: 'requests and controllers are stopped',
};
const RESUMED: Condition = { type: 'Suspended', status: 'False', reason: 'Resumed', message: '' };

const suspended = (stored: StoredSettings): StoredSettings =>
  stored.state === 'suspended' || stored.state === 'deleted'
    ? stored
    : { ...stored, state: 'suspended', interrupted: stored.state };

function resumed({ interrupted, ...stored }: StoredSettings): StoredSettings {
  if (stored.resharding !== undefined && interrupted === undefined) throw new ReshardingError();
  return stored.state === 'suspended' ? { ...stored, state: interrupted } : stored;
}

class ReshardingError extends Error {}

function isSuspensionReported(cluster: ClusterObject): boolean {
  const reported = conditionOf(cluster, SUSPENDED.type);
  return reported?.status === 'True' && reported.observedGeneration === cluster.metadata.generation;
}

export const awaitsSuspension = (cluster: ClusterObject): boolean =>
  cluster.spec.suspended === true && !isSuspensionReported(cluster);

/** Stops requests and control loops in every isolate, or lets them continue. Returns whether that took a write. */
export async function storeSuspension(owner: ShardOwner, wanted: boolean): Promise<boolean> {
  const stored = await owner.tenant.settings();
  if ((stored?.state === 'suspended') === wanted) return false;
  const marker: Operation = wanted ? touch(SUSPENDED_KEY) : { type: 'delete', key: SUSPENDED_KEY };
  const generation = owner.cluster?.metadata.generation;
  const tenant = await withoutAbandoned(owner, shardsOf(owner.tenant.source, stored));
  await tenant.updateSettings(
    (current) => (wanted ? { ...suspended(current), generation } : resumed(current)),
    [marker],
  );
  return true;
}

/**
 * A compaction that advances the revision ends every watch, in isolates of the previous release too. Closing a shard also
 * tells it of the suspension, in case the write of the settings failed to.
 */
async function endWatches(managed: ManagedCluster): Promise<void> {
  const { tenant } = managed;
  const { shards } = (await tenant.config()).tenant;
  await Promise.all([
    commitTo(tenant)([{ type: 'compact', key: REGISTRY_PREFIX, advanceTo: 1 }]),
    ...shards.map((spec) => unlessGivenUp(managed, spec, () => closeShard(tenant, prefixesOf(spec)[0]!))),
  ]);
}

/** Stops the cluster whatever its spec says, and ends its watches and streams. */
export async function suspend(managed: ManagedCluster): Promise<void> {
  const { deployment, cluster, tenant } = managed;
  const isChanged = await storeSuspension(managed, true);
  if (!isChanged && isSuspensionReported(cluster)) return;
  // A shard that does not respond must not delay the streams.
  const ends = [endWatches(managed), closeStreams(deployment, tenant, 'the cluster is suspended')];
  await Promise.allSettled(ends);
  await Promise.all(ends);
}

/** The `Suspended` condition, which only a cluster that has been suspended has. */
export async function applySuspension(managed: ManagedCluster): Promise<Condition[]> {
  const { cluster } = managed;
  if (cluster.spec.suspended === true) return suspend(managed).then(() => [SUSPENDED]);
  // Only a change of shards suspends a cluster that its spec has never suspended.
  if (cluster.metadata.generation === 1 && !cluster.spec.shards?.length) return [];
  await storeSuspension(managed, false);
  return conditionOf(cluster, SUSPENDED.type) === undefined ? [] : [RESUMED];
}

/** A run that a TTL or a size report causes must not wake the cluster. */
const isApplied = (cluster: ClusterObject): boolean =>
  isSettled(cluster) && (conditionOf(cluster, SUSPENDED.type)?.status === 'True') === (cluster.spec.suspended === true);

export const suspensionStep: ReconcileStep = async (managed) => {
  try {
    return isApplied(managed.cluster) ? {} : { conditions: await applySuspension(managed) };
  } catch (error) {
    if (!(error instanceof ReshardingError)) throw error;
    // The step for shards says when to run again.
    return { pending: 'the cluster resumes once its resources have moved', dueAt: Infinity };
  }
};
