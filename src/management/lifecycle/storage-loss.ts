/** The condition `StorageLost`. No timer maintains it: it changes when a request or the controller meets the storage. */

import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, STORAGE_LOST } from '../../apiserver/tenants/conditions.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { isTotalLoss, StorageLostError } from '../../protocol/storage/keyspace.ts';
import type { ReconcileStep } from '../operations.ts';
import { ifGivenUp, type ShardOwner } from '../shards/availability.ts';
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

/** Undefined if a shard that can be given up does not say. Throws if the cluster is unavailable for another reason. */
async function probe(owner: ShardOwner): Promise<Condition | undefined> {
  const { tenant } = owner;
  try {
    const shards = shardsOf(tenant.source, await tenant.settings());
    const responses = shards.map((spec) =>
      tenant
        .withShards([spec])
        .view()
        .outbox.work(1)
        .catch((error: unknown) =>
          error instanceof StorageLostError ? Promise.reject(error) : ifGivenUp(owner, spec)(error),
        ),
    );
    return (await Promise.all(responses)).includes(undefined) ? undefined : INTACT;
  } catch (error) {
    const [condition] = lossConditions(error);
    if (condition === undefined) throw error;
    return condition;
  }
}

/** For a cluster in which a request found no quorum. */
export async function checkStorage(deployment: Deployment, ref: TenantRef): Promise<void> {
  const condition = await probe({ tenant: deployment.open(ref) });
  if (condition === undefined || condition === INTACT) return;
  const cluster = await liveCluster(deployment, ref);
  if (cluster !== undefined) await updateStatus(deployment, cluster, {}, [condition]);
}

export const storageStep: ReconcileStep = async (managed) => {
  const condition = hasLostStorage(managed.cluster) ? await probe(managed) : undefined;
  return condition === undefined ? {} : { conditions: [condition] };
};
