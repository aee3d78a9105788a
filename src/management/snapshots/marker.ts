import type { Deployment, Tenant, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { ShardDeletedError } from '../../keyspace/routing/tombstone.ts';
import { PLAIN_META, type WorkItem } from '../../protocol/storage/keyspace.ts';

/** Exists in `system` while a cluster has a restore, so that the controller need not wake every cluster to ask. */
export const restoreMarker = ({ uid }: TenantRef): string => `/gunwale/restores/${uid}`;

/** Queues a run of the controller in the same batch, which then ends an abandoned upload. */
export async function markRestore(deployment: Deployment, tenant: Tenant): Promise<void> {
  const put = { type: 'put', key: restoreMarker(tenant.ref), value: new Uint8Array(), meta: PLAIN_META } as const;
  const work: WorkItem[] = [{ loop: 'cluster', item: tenant.ref.name }];
  await deployment.system.keyspace().propose({ conditions: [], operations: [{ ...put, work }] });
  try {
    await tenant.view().policy.policyRevision();
  } catch (error) {
    // A deletion removes the marker after its purge, and may have passed that step.
    if (error instanceof ShardDeletedError) await forgetRestore(deployment, tenant.ref);
    throw error;
  }
}

/** For a deleted cluster. */
export async function forgetRestore({ system }: Deployment, ref: TenantRef): Promise<void> {
  await system.keyspace().propose({ conditions: [], operations: [{ type: 'delete', key: restoreMarker(ref) }] });
}
