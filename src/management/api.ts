/** What cluster `system` adds to the Kubernetes API. */

import { isClusterRequest, isLimitedToOwned } from '../apiserver/authz/cluster-owner.ts';
import type { RequestContext } from '../apiserver/context/context.ts';
import { TENANCY_GROUP } from '../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../apiserver/tenants/tenant.ts';
import { ALL_CLUSTERS } from '../apiserver/tenants/usage.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { originalUidAdmission } from './backup/recreated.ts';
import { kubeconfigSecretAdmission, kubeconfigSecretLabels } from './kubeconfig-secret/admission.ts';
import { replaceRevokedKubeconfig } from './kubeconfig-secret/step.ts';
import { clusterAdmission, definitionProtection } from './lifecycle/guards/admission.ts';
import { isServer, limitToOwned } from './lifecycle/guards/owners.ts';
import { clusterRestraint } from './lifecycle/guards/restraint.ts';
import { statusIdentity } from './lifecycle/guards/status-identity.ts';
import { liftUnusedFence } from './lifecycle/guards/version.ts';
import { writePriority } from './lifecycle/guards/write-priority.ts';
import { installManagement } from './lifecycle/install.ts';
import { quotaAdmission, quotaDefinitionProtection } from './quotas/definition.ts';
import { quotaEnforcement } from './quotas/enforcement.ts';
import { storageShares } from './storage-shares.ts';
import { isOperation, serveOperation } from './subresources.ts';

/** Wraps `serve`, the ordinary handler of an authorized resource request. */
export async function serveManagement(
  authorized: RequestContext,
  deployment: Deployment,
  serve: (ctx: RequestContext) => Promise<Response>,
): Promise<Response> {
  // After an upgrade, an owner's request may come before the operator's.
  if (authorized.info.group === TENANCY_GROUP && !isServer(authorized.user))
    await installManagement(deployment).catch((error: unknown) => logPlatformError('upgrading "system"', error));
  const ctx = isLimitedToOwned(authorized.policy) ? await limitToOwned(authorized) : authorized;
  const { info } = ctx;
  if (isClusterRequest(info) && info.route === 'clusters/{name}/usage' && info.name === ALL_CLUSTERS)
    return (await import('./usage/report.ts')).serveUsage(ctx, deployment, isLimitedToOwned(ctx.policy));
  if (isClusterRequest(info) && isOperation(info)) {
    const response = await serveOperation(ctx, deployment);
    if (info.subresource === 'credentials' && info.verb === 'delete')
      await replaceRevokedKubeconfig(deployment, info.name);
    return response;
  }
  // Last, so that no webhook or policy can undo what they set.
  const own = [
    originalUidAdmission,
    statusIdentity,
    clusterRestraint(deployment),
    writePriority(deployment),
    clusterAdmission(deployment),
    kubeconfigSecretAdmission(deployment),
    kubeconfigSecretLabels,
    definitionProtection,
    storageShares(deployment),
    quotaAdmission,
    quotaDefinitionProtection,
    quotaEnforcement(deployment),
  ];
  return serve({ ...ctx, plugins: [...ctx.plugins, ...own] }).catch(async (error: unknown) => {
    await liftUnusedFence(ctx, deployment);
    throw error;
  });
}
