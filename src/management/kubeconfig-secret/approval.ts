/**
 * Proof that admission has authorized `spec.kubeconfigSecret`. During a deploy, the previous release stores that field and
 * any annotation unchecked, so the controller acts only on a signed one.
 */
import { type ClusterObject, kubeconfigSecretOf, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { signatureOf } from '../lifecycle/guards/signature.ts';
import { annotatedOwner } from '../lifecycle/objects.ts';

export const APPROVAL_ANNOTATION: string = `${TENANCY_GROUP}/kubeconfig-secret-approval`;

export const approvalOf = (deployment: Deployment, cluster: ClusterObject): Promise<string> =>
  signatureOf(deployment, [
    APPROVAL_ANNOTATION,
    cluster.metadata.name,
    annotatedOwner(cluster),
    kubeconfigSecretOf(cluster),
  ]);
