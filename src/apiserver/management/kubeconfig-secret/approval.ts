/**
 * Proof that admission has authorized `spec.kubeconfigSecret`. During a deploy, the previous release stores that field and
 * any annotation unchecked, so the controller acts only on a signed one.
 */
import { hex } from '../../../util/cache.ts';
import {
  type ClusterObject,
  kubeconfigSecretOf,
  OWNER_ANNOTATION,
  TENANCY_GROUP,
} from '../../tenants/cluster-resource.ts';
import type { Deployment } from '../../tenants/tenant.ts';

export const APPROVAL_ANNOTATION: string = `${TENANCY_GROUP}/kubeconfig-secret-approval`;

/** The key is generated with `system`, never rotates, and is part of a backup. */
export async function approvalOf({ system }: Deployment, cluster: ClusterObject): Promise<string> {
  const { name, annotations } = cluster.metadata;
  const encoder = new TextEncoder();
  const secret = encoder.encode((await system.settings())!.adminToken);
  const key = await crypto.subtle.importKey('raw', secret, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
  const approved = [APPROVAL_ANNOTATION, name, annotations?.[OWNER_ANNOTATION], kubeconfigSecretOf(cluster)];
  return hex(await crypto.subtle.sign('HMAC', key, encoder.encode(JSON.stringify(approved))));
}
