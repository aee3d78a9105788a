/** Applies `spec.shards`. */

import { conditionOf, isSettled } from '../../apiserver/tenants/conditions.ts';
import { canGiveUp } from '../../keyspace/routing/tombstone.ts';
import { isShardedBy } from '../../keyspace/shared/shards.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { storeSuspension, suspend } from '../lifecycle/runs/suspension.ts';
import type { Condition } from '../lifecycle/status.ts';
import type { ClusterRun, ReconcileStep, StepResult } from '../operations.ts';
import { shardsStatus } from '../settings/status.ts';
import { beginOperation, type Job, runOperationJob } from '../snapshots/jobs.ts';
import { purgeSide, sideRef } from './groups.ts';
import { needsResharding, reshard } from './reshard.ts';
import { currentRef } from './shard-map.ts';

const NOT_ERASED = 'ShardNotErased';
/** Each try wakes the cluster. Abandoning the replica causes one at once. */
const ERASE_RETRY_MS = 6 * 3_600_000;

/** The run has begun the change, or the cluster's provisioning. With `stops`, the cluster may be serving. */
export function applyShards(managed: ClusterRun, { stops = false } = {}): Promise<StepResult> {
  const { metadata, spec } = managed.cluster;
  return runOperationJob(
    managed,
    `applying the shards of generation ${metadata.generation}`,
    async function* (job): Job {
      yield* reshard(job, spec.shards!, stops ? () => suspend(job) : undefined);
      return {};
    },
  );
}

export const shardsStep: ReconcileStep = async (managed) => {
  const { cluster, tenant } = managed;
  const { shards: wanted, suspended } = cluster.spec;
  const isErasing = conditionOf(cluster, NOT_ERASED)?.status === 'True';
  const hasShards = (wanted ?? cluster.status?.shards) !== undefined;
  const isApplied = isSettled(cluster) && (wanted === undefined || isShardedBy(cluster.status?.shards ?? [], wanted));
  if (!isErasing && (managed.isNew || !hasShards || isApplied)) return {};
  if (wanted !== undefined && needsResharding(tenant, await tenant.settings(), wanted)) {
    // The spec may have resumed the cluster before any run has seen it suspended.
    const result = (await beginOperation(managed, 'shards')) ?? (await applyShards(managed, { stops: true }));
    if (result.pending !== undefined) return result;
  }
  if (wanted !== undefined && !suspended) await storeSuspension(managed, false);
  const status = shardsStatus(tenant, await tenant.settings());
  return purgeRetired(managed).then(
    (result) => ({ ...result, status }),
    (error: Error) => (error instanceof SupersededError ? Promise.reject(error) : { status, error: error.message }),
  );
};

/** A group that can be given up holds nothing up. It stays on record until it is erased, and a condition says so. */
async function purgeRetired({ deployment, cluster, tenant }: ClusterRun): Promise<StepResult> {
  const stored = await tenant.settings();
  const failures: string[] = [];
  for (const spec of stored?.retiredShards ?? []) {
    try {
      await purgeSide(deployment, cluster, sideRef(currentRef(tenant, stored), spec));
    } catch (error) {
      if (!canGiveUp(spec, (error as Error).cause)) throw error;
      failures.push((error as Error).message);
      continue;
    }
    await tenant.updateSettings((current) => {
      const left = current.retiredShards?.filter(({ name }) => name !== spec.name);
      return { ...current, retiredShards: left?.length ? left : undefined };
    });
  }
  if (failures.length > 0) {
    const condition: Condition = {
      type: NOT_ERASED,
      status: 'True',
      reason: 'Unreachable',
      message: failures.join('; '),
    };
    return { conditions: [condition], dueAt: deployment.now().getTime() + ERASE_RETRY_MS };
  }
  const erased: Condition = { type: NOT_ERASED, status: 'False', reason: 'Erased', message: '' };
  return conditionOf(cluster, NOT_ERASED) === undefined ? {} : { conditions: [erased] };
}
