/** The condition `StorageLost`. No timer maintains it: it changes when a request or the controller meets the storage. */
import { isTotalLoss, StorageLostError } from '../../../protocol/keyspace.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import { conditionOf, STORAGE_LOST } from '../../tenants/conditions.ts';
import type { Deployment, Tenant, TenantRef } from '../../tenants/tenant.ts';
import type { ReconcileStep } from '../operations.ts';
import { type Condition, liveCluster, updateStatus } from './status.ts';

const INTACT: Condition = { type: STORAGE_LOST, status: 'False', reason: 'QuorumRestored', message: '' };

export const hasLostStorage = (cluster: ClusterObject): boolean =>
  conditionOf(cluster, STORAGE_LOST)?.status === 'True';

/** Empty for any other error. */
export function lossConditions(error: unknown): Condition[] {
  if (!(error instanceof StorageLostError)) return [];
  const reason = isTotalLoss(error.loss) ? 'AllReplicasLost' : 'QuorumLost';
  return [{ type: STORAGE_LOST, status: 'True', reason, message: error.message }];
}

/** Throws if the cluster is unavailable for another reason. */
async function probe(tenant: Tenant): Promise<Condition> {
  try {
    // Only `work` reaches every shard, and only `settings` needs a quorum.
    await Promise.all([tenant.settings(), tenant.keyspace().work(1)]);
    return INTACT;
  } catch (error) {
    const [condition] = lossConditions(error);
    if (condition === undefined) throw error;
    return condition;
  }
}

/** For a cluster in which a request found no quorum. */
export async function checkStorage(deployment: Deployment, ref: TenantRef): Promise<void> {
  const condition = await probe(deployment.open(ref));
  const cluster = condition === INTACT ? undefined : await liveCluster(deployment, ref);
  if (cluster !== undefined) await updateStatus(deployment, cluster, {}, [condition]);
}

export const storageStep: ReconcileStep = async ({ cluster, tenant }) =>
  hasLostStorage(cluster) ? { conditions: [await probe(tenant)] } : {};
