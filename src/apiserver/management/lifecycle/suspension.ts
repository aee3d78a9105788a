/** Applies `spec.suspended`. It reads none of the cluster's objects and runs none of its policy. */
import { ifShardGone } from '../../../keyspace/tombstone.ts';
import { type Operation, PLAIN_META } from '../../../protocol/keyspace.ts';
import { SUSPENDED_KEY } from '../../../protocol/suspension.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import { conditionOf, isSettled } from '../../tenants/conditions.ts';
import type { StoredSettings } from '../../tenants/settings.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import type { ManagedCluster, ReconcileStep } from '../operations.ts';
import { shardKeys } from '../snapshots/reader.ts';
import type { Condition } from './status.ts';
import { closeStreams } from './streams.ts';
import { fencedChange } from './supersession.ts';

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

export function awaitsSuspension(cluster: ClusterObject): boolean {
  const reported = conditionOf(cluster, SUSPENDED.type);
  const isReported = reported?.status === 'True' && reported.observedGeneration === cluster.metadata.generation;
  return cluster.spec.suspended === true && !isReported;
}

/** Stops requests and control loops in every isolate, or lets them continue. Returns whether that took a write. */
export async function storeSuspension(tenant: Tenant, wanted: boolean, run?: ManagedCluster): Promise<boolean> {
  const stored = await tenant.settings();
  // An earlier run may be about to resume the cluster, so a suspension always records its generation.
  const needsFence = wanted && run !== undefined && stored?.generation !== run.cluster.metadata.generation;
  if ((stored?.state === 'suspended') === wanted && !needsFence) return false;
  const marker: Operation = wanted
    ? { type: 'put', key: SUSPENDED_KEY, value: new Uint8Array(), meta: PLAIN_META }
    : { type: 'delete', key: SUSPENDED_KEY };
  const change = wanted ? suspended : resumed;
  await tenant.updateSettings(run ? fencedChange(run, change) : change, [marker]);
  return true;
}

/** A compaction that advances the revision ends every watch, in isolates of the previous release too. */
async function endWatches(tenant: Tenant): Promise<void> {
  const end = (key: string): Promise<unknown> =>
    tenant.keyspace().propose({ conditions: [], operations: [{ type: 'compact', key, advanceTo: 1 }] });
  const [main, ...others] = shardKeys((await tenant.config()).tenant.shards);
  await Promise.all([end(main!), ...others.map((key) => end(key).catch(ifShardGone))]);
}

/** The `Suspended` condition, which only a cluster that has been suspended has. */
export async function applySuspension(managed: ManagedCluster): Promise<Condition[]> {
  const { deployment, cluster, tenant } = managed;
  const wanted = cluster.spec.suspended === true;
  if (!wanted && cluster.metadata.generation === 1) return [];
  const changed = await storeSuspension(tenant, wanted, managed);
  const reported = conditionOf(cluster, SUSPENDED.type);
  if (!wanted) return reported === undefined ? [] : [RESUMED];
  if (changed || awaitsSuspension(cluster))
    await endWatches(tenant).finally(() => closeStreams(deployment, tenant, 'the cluster is suspended'));
  return [SUSPENDED];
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
