import type { Deployment, TenantRef } from '../../tenants/tenant.ts';

/** Exists in `system` while a cluster has a restore, so that the controller need not wake every cluster to ask. */
export const restoreMarker = ({ uid }: TenantRef): string => `/gunwale/restores/${uid}`;

/** For a deleted cluster. */
export async function forgetRestore({ system }: Deployment, ref: TenantRef): Promise<void> {
  await system.keyspace().propose({ conditions: [], operations: [{ type: 'delete', key: restoreMarker(ref) }] });
}
