/**
 * Proof that admission has authorized `spec.kubeconfigSecret`. During a deploy, the previous release stores that field and
 * any annotation unchecked, so the controller acts only on a signed one.
 */
import {
  type ClusterObject,
  kubeconfigSecretOf,
  OWNER_ANNOTATION,
  TENANCY_GROUP,
} from '../../tenants/cluster-resource.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { signatureOf } from '../lifecycle/signature.ts';

export const APPROVAL_ANNOTATION: string = `${TENANCY_GROUP}/kubeconfig-secret-approval`;

export function approvalOf(deployment: Deployment, cluster: ClusterObject): Promise<string> {
  const { name, annotations } = cluster.metadata;
  return signatureOf(deployment, [
    APPROVAL_ANNOTATION,
    name,
    annotations?.[OWNER_ANNOTATION],
    kubeconfigSecretOf(cluster),
  ]);
}
