/** The end of a cluster's TTL. */
import { durationMilliseconds } from '../../../apiserver/config/authz/configuration.ts';
import { CLUSTERS_PATH, type ClusterObject, isDeletionProtected } from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import type { RunResult } from '../../operations.ts';
import { callSystem, retryOnConflict } from '../objects.ts';

/** In ms since the epoch. Infinity without a TTL. */
export const endOfTTL = ({ metadata, spec }: ClusterObject): number =>
  Date.parse(metadata.creationTimestamp!) + (durationMilliseconds(spec.ttl ?? '') ?? Infinity);

/** When the cluster is due for deletion. Infinity if never. */
export const expiryOf = (cluster: ClusterObject): number =>
  isDeletionProtected(cluster) ? Infinity : endOfTTL(cluster);

export const isExpired = (deployment: Deployment, cluster: ClusterObject): boolean =>
  expiryOf(cluster) <= deployment.now().getTime();

/** The precondition lets an extension win that was admitted in time. Admission rejects the owner's later writes. */
export async function expire(deployment: Deployment, cluster: ClusterObject): Promise<RunResult> {
  await retryOnConflict(deployment, cluster, async (current) => {
    const { name, uid, resourceVersion } = current.metadata;
    const options = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions: { uid, resourceVersion } };
    if (isExpired(deployment, current)) await callSystem(deployment, 'DELETE', `${CLUSTERS_PATH}/${name}`, options);
  });
  // Either change has queued another run.
  return { dueAt: Infinity };
}
