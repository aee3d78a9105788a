import { question, type Wanted } from '../../admission/permission.ts';
import { authorize, isSuperuser } from '../../authz/index.ts';
import type { RequestContext } from '../../context/context.ts';
import { type ClusterObject, OWNER_LABEL, TENANCY_GROUP } from '../../tenants/cluster-resource.ts';
import { ownerId } from '../lifecycle/owners.ts';

const CREATE: Wanted = { verb: 'create', group: TENANCY_GROUP, version: 'v1', resource: 'clusters' };

/** Whether the user may `POST kubeconfig` on the cluster, by a grant or as its owner. */
export async function mayIssueCredentials(ctx: RequestContext, { metadata }: ClusterObject): Promise<boolean> {
  const { policy, user } = ctx;
  if (policy === undefined || isSuperuser(user)) return true;
  return policy.decide(async (bundle) => {
    const ask = async (wanted: Wanted): Promise<string> =>
      (await authorize(question(ctx, wanted), policy.data(bundle))).decision;
    const decision = await ask({ ...CREATE, subresource: 'kubeconfig', name: metadata.name });
    if (decision === 'allow' || decision === 'deny') return decision === 'allow';
    return metadata.labels?.[OWNER_LABEL] === (await ownerId(user.name)) && (await ask(CREATE)) === 'allow';
  });
}
