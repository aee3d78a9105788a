/** Keeps a Cluster's `status.members` current after a repair. The controller then updates the directory and the settings. */
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { liveCluster, updateStatus } from '../lifecycle/status.ts';
import { hasLostStorage } from '../lifecycle/storage-loss.ts';

export const isSameMembers = (a: readonly number[], b: readonly number[]): boolean =>
  a.length === b.length && a.every((id) => b.includes(id));

/** Needs a quorum in `system`. `members` is undefined after the repair of a shard other than `main`. */
export async function reportMembers(
  deployment: Deployment,
  ref: TenantRef,
  members: readonly number[] | undefined,
): Promise<void> {
  const cluster = await liveCluster(deployment, ref);
  const reported = cluster?.status?.members;
  if (cluster === undefined || reported === undefined) return;
  const isChanged = members !== undefined && !isSameMembers(members, reported);
  if (isChanged) await updateStatus(deployment, cluster, { members: [...members] });
  if (isChanged || hasLostStorage(cluster)) await deployment.requestReconcile(ref.name);
}
