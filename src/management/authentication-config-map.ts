import { reconcileObjects } from '../apiserver/bootstrap/reconcile.ts';
import type { Tenant } from '../apiserver/tenants/tenant.ts';
import { NoSpaceError, TooLargeError } from '../protocol/storage/keyspace.ts';

const KEY = '/registry/configmaps/kube-system/extension-apiserver-authentication';

/**
 * Updates the ConfigMap from which aggregated API servers read the CAs and the front proxy's settings. It writes to storage,
 * past the tenant's admission. If the tenant is in the way, by a concurrent edit or a lack of room, its control loops
 * do this later: every change of settings queues that work.
 */
export async function publishAuthentication(tenant: Tenant): Promise<void> {
  try {
    await reconcileObjects(await tenant.config(), tenant.keyspace(), new Date(), 'settings', KEY);
  } catch (error) {
    if (!(error instanceof NoSpaceError || error instanceof TooLargeError)) throw error;
  }
}
