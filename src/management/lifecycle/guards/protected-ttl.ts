/**
 * A cluster with both deletion protection and a TTL, which only an earlier release can have stored. It is never deleted. If
 * its owner's quota has a `maxTTL`, it is suspended in the operator's name instead.
 */
import {
  CLUSTERS_PATH,
  isDeletionProtected,
  SUSPENDED_BY_ANNOTATION,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { conditionOf } from '../../../apiserver/tenants/conditions.ts';
import type { ReconcileStep } from '../../operations.ts';
import { hasMaxTTL } from '../../quotas/enforcement.ts';
import { callSystem, ownerOf } from '../objects.ts';
import { endOfTTL } from '../runs/expiry.ts';

const TYPE = 'TTLBlocked';

export const protectedTTLStep: ReconcileStep = async ({ deployment, cluster }) => {
  const { metadata, spec } = cluster;
  if (!isDeletionProtected(cluster) || spec.ttl === undefined) {
    const resolved = { type: TYPE, status: 'False', reason: 'Resolved', message: '' } as const;
    return conditionOf(cluster, TYPE) === undefined ? {} : { conditions: [resolved] };
  }
  const message = `deletion protection keeps the cluster beyond its TTL of ${spec.ttl}: run "gunwale cluster update ${metadata.name} --no-ttl" to keep it, or with --no-deletion-protection to let it expire. Under a quota with maxTTL it is suspended when the TTL ends`;
  const conditions = [{ type: TYPE, status: 'True', reason: 'DeletionProtection', message } as const];
  const [end, owner] = [endOfTTL(cluster), ownerOf(cluster)];
  if (end > deployment.now().getTime()) return { conditions, dueAt: end };
  const isFrozen = metadata.annotations?.[SUSPENDED_BY_ANNOTATION] !== undefined;
  if (!isFrozen && owner !== undefined && (await hasMaxTTL(deployment.system.keyspace(), owner))) {
    const patch = { metadata: { uid: metadata.uid }, spec: { suspended: true } };
    await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${metadata.name}`, patch);
  }
  return { conditions };
};
