/**
 * Hands an unfinished operation back to the controller. A settled cluster's runs leave it asleep, so they would not notice
 * that a recovery has taken it back into one.
 */
import { isSettled } from '../../../apiserver/tenants/conditions.ts';
import { operationConflict, operationInProgress } from '../../operation-state.ts';
import type { ManagedCluster } from '../../operations.ts';
import { RECONCILED, unmet, updateStatus } from '../status.ts';

/** Throws 409 with the name of the operation in progress. */
export async function requireNoOperation({ deployment, cluster, tenant }: ManagedCluster): Promise<void> {
  const met = await operationInProgress(tenant);
  if (met === undefined) return;
  if (isSettled(cluster)) {
    await updateStatus(deployment, cluster, {}, [unmet(RECONCILED, 'Progressing', '')]);
    await deployment.requestReconcile(cluster.metadata.name);
  }
  throw operationConflict(cluster.metadata.name, met);
}
