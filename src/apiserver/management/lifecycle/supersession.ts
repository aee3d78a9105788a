/**
 * A suspension or deletion does not wait for the run in progress, which may continue at any later time and in another
 * object. So a run's writes of the settings, the directory and the status (see `updateStatus`) are fenced in storage.
 */
import { decodeStored } from '../../../machinery/codec/stored.ts';
import type { StoredSettings } from '../../tenants/settings.ts';
import type { SettingsChange, TenantRef } from '../../tenants/tenant.ts';
import { type ManagedCluster, SupersededError } from '../operations.ts';
import { clusterKey, readCluster } from './objects.ts';

/** Throws if the run for a later spec has written these settings. */
export async function requireCurrent(managed: ManagedCluster, stored: StoredSettings | undefined): Promise<void> {
  const { name, generation = 0 } = managed.cluster.metadata;
  if ((stored?.generation ?? 0) <= generation) return;
  // Settings from a backup can be ahead of their Cluster object.
  const latest = await readCluster(managed.deployment.system.keyspace(), name);
  if (latest?.metadata.generation !== generation) throw new SupersededError();
}

/** For a change that follows from the spec. */
export const fencedChange =
  (managed: ManagedCluster, change: (stored: StoredSettings) => StoredSettings): SettingsChange =>
  async (stored) => {
    await requireCurrent(managed, stored);
    return { ...change(stored), generation: managed.cluster.metadata.generation };
  };

/** A late entry would outlive the cluster, or take the name from its successor. */
export async function publishUnlessDeleted({ deployment, cluster }: ManagedCluster, ref: TenantRef): Promise<void> {
  const key = clusterKey(ref.name);
  let revision = Number(cluster.metadata.resourceVersion);
  while (!(await deployment.publish(ref, [{ type: 'revision', key, revision }]))) {
    const [record] = (await deployment.system.keyspace().get([key], { type: 'linearizable' })).records;
    const { uid, deletionTimestamp } = record === undefined ? {} : decodeStored(record).metadata;
    if (record === undefined || uid !== cluster.metadata.uid || deletionTimestamp) throw new SupersededError();
    revision = record.modRevision;
  }
}
