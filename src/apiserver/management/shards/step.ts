/** Applies `spec.shards`. */

import { isShardedBy } from '../../../keyspace/shards.ts';
import { isSettled } from '../../tenants/conditions.ts';
import { fencedChange } from '../lifecycle/supersession.ts';
import { applySuspension, storeSuspension } from '../lifecycle/suspension.ts';
import type { ManagedCluster, ReconcileStep, StepResult } from '../operations.ts';
import { shardsStatus } from '../settings/status.ts';
import { type Job, runJob } from '../snapshots/jobs.ts';
import { purgeSide, sideRef } from './groups.ts';
import { currentRef, needsResharding, reshard } from './reshard.ts';

/** For a cluster that serves no clients. */
export function applyShards(managed: ManagedCluster, before?: () => Promise<unknown>): Promise<StepResult> {
  const { metadata, spec } = managed.cluster;
  return runJob(managed, `applying the shards of generation ${metadata.generation}`, async function* (metered): Job {
    await before?.();
    yield* reshard({ ...metered, fenced: (change) => fencedChange(metered, change) }, spec.shards!);
    return {};
  });
}

export const shardsStep: ReconcileStep = async (managed) => {
  const { cluster, tenant } = managed;
  const { shards: wanted, suspended } = cluster.spec;
  const hasShards = (wanted ?? cluster.status?.shards) !== undefined;
  const isApplied = isSettled(cluster) && (wanted === undefined || isShardedBy(cluster.status?.shards ?? [], wanted));
  if (managed.isNew || !hasShards || isApplied) return {};
  const stored = await tenant.settings();
  if (wanted !== undefined && needsResharding(tenant, stored, wanted)) {
    if ((stored?.interrupted ?? stored?.state) === 'restoring')
      return { error: 'they cannot change until the restore is complete' };
    // The spec may have resumed the cluster before any run has seen it suspended.
    const stopped = { ...managed, cluster: { ...cluster, spec: { ...cluster.spec, suspended: true } } };
    const { pending } = await applyShards(managed, () => applySuspension(stopped));
    if (pending !== undefined) return { pending };
  }
  if (wanted !== undefined && !suspended) await storeSuspension(tenant, false, managed);
  const status = shardsStatus(tenant, await tenant.settings());
  return purgeRetired(managed).then(
    () => ({ status }),
    ({ message }: Error) => ({ status, error: message }),
  );
};

async function purgeRetired({ deployment, cluster, tenant }: ManagedCluster): Promise<void> {
  const stored = await tenant.settings();
  for (const spec of stored?.retiredShards ?? []) {
    await purgeSide(deployment, cluster, sideRef(currentRef(tenant, stored), spec));
    await tenant.updateSettings((current) => {
      const left = current.retiredShards?.filter(({ name }) => name !== spec.name);
      return { ...current, retiredShards: left?.length ? left : undefined };
    });
  }
}
