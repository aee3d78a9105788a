/** The end of a cluster's TTL. */
import { durationMilliseconds } from '../../config/authz/configuration.ts';
import { CLUSTERS_PATH, type ClusterObject } from '../../tenants/cluster-resource.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import type { RunResult } from '../operations.ts';
import { callSystem } from './objects.ts';

/** When the TTL ends, in ms since the epoch. Infinity without one. */
export const expiryOf = ({ metadata, spec }: ClusterObject): number =>
  Date.parse(metadata.creationTimestamp!) + (durationMilliseconds(spec.ttl ?? '') ?? Infinity);

export const isExpired = (deployment: Deployment, cluster: ClusterObject): boolean =>
  expiryOf(cluster) <= deployment.now().getTime();

/** The precondition lets a concurrent extension of the TTL win. */
export async function expire(deployment: Deployment, { metadata }: ClusterObject): Promise<RunResult> {
  const { name, uid, resourceVersion } = metadata;
  const options = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions: { uid, resourceVersion } };
  await callSystem(deployment, 'DELETE', `${CLUSTERS_PATH}/${name}`, options);
  return { dueAt: Infinity };
}
