/** What only the Cluster controller can tell the usage ledger: a cluster's name, owner, snapshots and end. */

import { type ClusterObject, isBuiltIn, OWNER_ANNOTATION } from '../../apiserver/tenants/cluster-resource.ts';
import { isSettled } from '../../apiserver/tenants/conditions.ts';
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { readFootprint } from '../../keyspace/admin/footprint.ts';
import { type Footprint, ledgerClient, type Reading } from '../../protocol/services/usage.ts';
import type { ManagedCluster, ReconcileStep } from '../operations.ts';
import { SnapshotBucket } from '../snapshots/bucket.ts';
import { keepUnsent, RETRY_MS, sendUnsent, tryRecord } from './unsent.ts';

/** A cluster that the ledger first sees at a greater age was created by a release without one. */
const NEW_MS = 3_600_000;

function readingOf(deployment: Deployment, { metadata }: ClusterObject, { uid }: TenantRef): Reading {
  const { name, annotations } = metadata;
  const createdAt = metadata.creationTimestamp!;
  const isNew = !isBuiltIn(name) && deployment.now().getTime() - Date.parse(createdAt) < NEW_MS;
  return { uid, identity: { name, owner: annotations?.[OWNER_ANNOTATION] ?? '', createdAt }, isNew };
}

async function footprintOf(
  deployment: Deployment,
  { status }: ClusterObject,
  ref: TenantRef,
): Promise<Footprint | undefined> {
  const shards = status?.shards ?? [];
  return readFootprint(deployment.env, ref.uid, { replicas: ref.members, placement: ref.placement, shards });
}

async function snapshotBytesOf(managed: ManagedCluster): Promise<number> {
  const { spec, status } = managed.cluster;
  if (managed.deployment.env.SNAPSHOTS === undefined || (spec.snapshots ?? status?.lastSnapshot) === undefined)
    return 0;
  return (await new SnapshotBucket(managed).list()).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/**
 * A cluster that serves no request has no meter running, so this step also reads what the controller has written, such as
 * the first objects. A run for a schedule leaves the replicas alone.
 */
export const recordUsage: ReconcileStep = async (managed) => {
  const { deployment, cluster, tenant } = managed;
  const ledger = ledgerClient(deployment.env);
  if (ledger === undefined) return {};
  const reading = { ...readingOf(deployment, cluster, tenant.ref), snapshotBytes: await snapshotBytesOf(managed) };
  let hasFootprint = isSettled(cluster) && (await tryRecord(deployment, ledger, reading));
  if (hasFootprint === false)
    hasFootprint = await tryRecord(deployment, ledger, {
      ...reading,
      footprint: await footprintOf(deployment, cluster, tenant.ref),
    });
  if (hasFootprint === undefined) return { dueAt: deployment.now().getTime() + RETRY_MS };
  return tenant.ref.uid === deployment.system.ref.uid ? sendUnsent(deployment, ledger) : {};
};

/** Takes the last reading and ends the charge for storage. Call it before the purge; it can be repeated after it. */
export async function closeAccount(deployment: Deployment, cluster: ClusterObject, ref: TenantRef): Promise<void> {
  const ledger = ledgerClient(deployment.env);
  if (ledger === undefined) return;
  const footprint = await footprintOf(deployment, cluster, ref);
  const reading: Reading = { ...readingOf(deployment, cluster, ref), footprint, deleted: true };
  if ((await tryRecord(deployment, ledger, reading)) === undefined) await keepUnsent(deployment, reading);
}
