import { CLUSTER_FINALIZER, type ClusterObject, isReady } from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment, Tenant } from '../../../apiserver/tenants/tenant.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import { UnavailableError } from '../../../protocol/storage/keyspace.ts';
import { removeKubeconfigSecret } from '../../kubeconfig-secret/step.ts';
import type { RunResult } from '../../operations.ts';
import { lostForDeletion, withRemedy } from '../../placement/lost-replicas.ts';
import { purgeAllShards } from '../../shards/groups.ts';
import { forgetRestore } from '../../snapshots/marker.ts';
import { closeAccount } from '../../usage/accounts.ts';
import { releaseFinalizers } from '../guards/finalizers.ts';
import { initialRef, publishedTenant } from '../objects.ts';
import { READY, unmet, updateStatus } from '../status.ts';
import { closeStreams } from '../streams.ts';

/** Erases a deleted cluster. The directory entry, which names the replicas, and the finalizer go last. */
export async function tearDown(deployment: Deployment, cluster: ClusterObject): Promise<RunResult> {
  if (!cluster.metadata.finalizers?.includes(CLUSTER_FINALIZER)) return releaseFinalizers(deployment, cluster);
  const tenant = await publishedTenant(deployment, cluster);
  const marked = tenant !== undefined && isReady(cluster) && (await markDeleted(tenant));
  await updateStatus(deployment, cluster, {}, [unmet(READY, 'Deleting', 'the cluster is being deleted')]);
  await removeKubeconfigSecret(deployment, cluster);
  // Before the purge, which erases the list of tunnels.
  if (tenant !== undefined)
    await closeStreams(deployment, tenant, 'the cluster was deleted').catch((error: unknown) => {
      if (marked || !(error instanceof UnavailableError)) throw error;
    });
  const ref = tenant?.ref ?? initialRef(cluster);
  await closeAccount(deployment, cluster, ref);
  await deployment.purge(ref, await lostForDeletion(deployment, cluster, ref)).catch((error: unknown) => {
    throw withRemedy(error, cluster);
  });
  if (cluster.spec.shards !== undefined) await purgeAllShards(deployment, cluster, ref);
  await forgetRestore(deployment, ref);
  await deployment.unpublish(ref);
  await (await import('../../snapshots/leftovers.ts')).retireSnapshots(deployment, cluster);
  return releaseFinalizers(deployment, cluster);
}

/** Stops all clients at one revision. A cluster without a quorum must still be deletable, and the purge stops them too. */
async function markDeleted(tenant: Tenant): Promise<boolean> {
  const stored = await tenant
    .updateSettings((current) => ({ ...current, state: 'deleted' }))
    .catch((error: unknown) => void logPlatformError('marking a cluster as deleted', error));
  return stored !== undefined;
}
