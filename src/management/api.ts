/** What cluster `system` adds to the Kubernetes API. */
import { pluginsOf } from '../admission/plugins.ts';
import { isClusterRequest, isLimitedToOwned } from '../authz/cluster-owner.ts';
import type { RequestContext } from '../context/context.ts';
import type { Deployment } from '../tenants/tenant.ts';
import { clusterAdmission, definitionProtection } from './lifecycle/admission.ts';
import { limitToOwned } from './lifecycle/owners.ts';
import { isOperation, serveOperation } from './subresources.ts';

/** Wraps `serve`, the ordinary handler of an authorized resource request. */
export async function serveManagement(
  authorized: RequestContext,
  deployment: Deployment,
  serve: (ctx: RequestContext) => Promise<Response>,
): Promise<Response> {
  const ctx = isLimitedToOwned(authorized.policy) ? await limitToOwned(authorized) : authorized;
  const { info } = ctx;
  if (isClusterRequest(info) && info.parts.length === 3 && isOperation(info.subresource))
    return serveOperation(ctx, deployment);
  // Last, so that no webhook or policy can undo what they set.
  return serve({ ...ctx, plugins: [...pluginsOf(ctx), clusterAdmission(deployment), definitionProtection] });
}
