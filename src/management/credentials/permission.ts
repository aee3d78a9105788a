/** Who may take any identity in a cluster. */

import { question, type Wanted } from '../../apiserver/admission/permission.ts';
import { authorize, isSuperuser } from '../../apiserver/authz/index.ts';
import type { RequestContext } from '../../apiserver/context/context.ts';
import { type ClusterObject, OWNER_ANNOTATION, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import type { StatusError } from '../../machinery/status/status.ts';

const CREATE: Wanted = { verb: 'create', group: TENANCY_GROUP, version: 'v1', resource: 'clusters' };

/**
 * Decides as for a request to `clusters/NAME/kubeconfig`, where ownership counts if no authorizer has an opinion. With
 * `refusal`, it throws that instead of returning false, so that a write is checked again under a newer policy.
 */
export async function mayIssueCredentials(
  ctx: RequestContext,
  { metadata }: ClusterObject,
  refusal?: () => StatusError,
): Promise<boolean> {
  const { policy, user } = ctx;
  if (isSuperuser(user)) return true;
  const issue = { ...CREATE, subresource: 'kubeconfig', name: metadata.name };
  const isOwner = metadata.annotations?.[OWNER_ANNOTATION] === user.name;
  return policy.decide(async (bundle) => {
    let verdict = await authorize(question(ctx, issue), policy.data(bundle));
    if (verdict.decision === 'noOpinion' && verdict.error === undefined && isOwner)
      verdict = await authorize(question(ctx, CREATE), policy.data(bundle));
    if (verdict.decision !== 'allow' && refusal) throw refusal();
    return verdict.decision === 'allow';
  });
}
