/** What a deleted cluster's object keeps when it is created again, and what must differ. */

import { durationMilliseconds } from '../../apiserver/config/authz/configuration.ts';
import {
  CLUSTER_FINALIZER,
  type ClusterObject,
  LOST_REPLICAS_ANNOTATION,
  ORIGINAL_UID_ANNOTATION,
  OWNER_LABEL,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import { formatLimits, type OwnerQuota, QUOTAS_PREFIX } from '../../apiserver/tenants/owner-quota.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { APPROVAL_ANNOTATION, approvalOf } from '../kubeconfig-secret/approval.ts';
import { OPERATOR } from '../lifecycle/objects.ts';
import { expiryOf } from '../lifecycle/runs/expiry.ts';
import { limitOf } from '../quotas/amounts.ts';
import { exceeded } from '../quotas/ceilings.ts';
import { markedLimits, OPERATOR_LIMITS } from '../quotas/operator-limits.ts';
import { ownedBy } from '../quotas/records.ts';

/** What a cluster gets whose TTL has ended: enough to finish the restore and set another. */
const GRACE = { ttl: '1h', ms: 3_600_000 };

export async function recreatedObject(
  deployment: Deployment,
  saved: ClusterObject,
  originalUid: string,
): Promise<{ object: ClusterObject; warnings: string[] }> {
  const { name, labels = {}, finalizers = [], ownerReferences = [] } = saved.metadata;
  const { [LOST_REPLICAS_ANNOTATION]: _lost, ...annotations } = saved.metadata.annotations ?? {};
  const object: ClusterObject = {
    apiVersion: TENANCY_VERSION,
    kind: 'Cluster',
    metadata: {
      name,
      labels,
      annotations: { ...annotations, [ORIGINAL_UID_ANNOTATION]: originalUid },
      finalizers: [...new Set([...finalizers, CLUSTER_FINALIZER])],
    },
    spec: { ...saved.spec },
  };
  const owners = [labels[OWNER_LABEL] ?? '', ''];
  const quotas = await Array.fromAsync(ownedBy<OwnerQuota>(deployment.system.keyspace(), QUOTAS_PREFIX, owners));
  const warnings = [
    ...restartTtl(object, expiryOf(saved) <= deployment.now().getTime(), quotas),
    ...quotas.flatMap((quota) => applyRetained(object, quota)),
    ...(await dropUnapprovedSecret(deployment, object)),
  ];
  if (ownerReferences.length > 0)
    warnings.push('its ownerReferences are left out, because the garbage collector might delete it again.');
  return { object, warnings };
}

/** A TTL counts from the object's creation. */
function restartTtl({ metadata: { name }, spec }: ClusterObject, hasEnded: boolean, quotas: OwnerQuota[]): string[] {
  const { ttl } = spec;
  if (ttl === undefined) return [];
  const allowed = Math.min(GRACE.ms, ...quotas.map((quota) => limitOf(quota.spec, 'maxTTL') ?? Infinity));
  if (hasEnded && (durationMilliseconds(ttl) ?? Infinity) < allowed)
    spec.ttl = allowed === GRACE.ms ? GRACE.ttl : `${Math.floor(allowed / 1000)}s`;
  const past = hasEnded ? `its TTL of ${ttl} has ended` : `its TTL of ${ttl} starts again`;
  return [`${past}: it is deleted ${spec.ttl} from now. Change that with "gunwale cluster update ${name} --ttl".`];
}

/** The operator may have restricted the cluster after the backup. Its deletion left that in a quota. */
function applyRetained({ metadata, spec }: ClusterObject, quota: OwnerQuota): string[] {
  if (!quota.spec.retainedFrom?.includes(metadata.name)) return [];
  const annotations = metadata.annotations!;
  const warnings: string[] = [];
  const lower = exceeded(spec.limits, quota.spec.limits);
  if (Object.keys(lower).length > 0) {
    spec.limits = { ...spec.limits, ...lower };
    const marked = markedLimits({ metadata } as ClusterObject);
    annotations[OPERATOR_LIMITS] = [...new Set([...marked, ...Object.keys(lower)])].join();
    warnings.push(`its limits have ${formatLimits(lower)} from quota ${quota.metadata.name}.`);
  }
  if (quota.spec.clusters === 0) {
    spec.suspended = true;
    annotations[SUSPENDED_BY_ANNOTATION] = OPERATOR;
    warnings.push(`it is suspended, because quota ${quota.metadata.name} retains the operator's suspension.`);
  }
  return warnings;
}

/** Admission approves whatever the server writes. */
async function dropUnapprovedSecret(deployment: Deployment, object: ClusterObject): Promise<string[]> {
  const { metadata, spec } = object;
  if (spec.kubeconfigSecret === undefined) return [];
  if (metadata.annotations![APPROVAL_ANNOTATION] === (await approvalOf(deployment, object))) return [];
  delete spec.kubeconfigSecret;
  return ['spec.kubeconfigSecret is left out, because this deployment has not authorized it: set it again.'];
}
