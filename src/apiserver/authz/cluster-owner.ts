/** In `system`, whoever may create Clusters may also manage the ones that they own. */
import type { RequestInfo } from '../../machinery/api/identity.ts';
import { StatusError } from '../../machinery/status/status.ts';
import type { Attributes, Verdict } from '../policy/authorizer.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import { TENANCY_GROUP } from '../tenants/cluster-resource.ts';
import { requireAllowed } from './index.ts';

const OWNER_VERBS: ReadonlySet<string> = new Set(['get', 'list', 'watch', 'create', 'update', 'patch', 'delete']);

const limited = new WeakSet<RequestPolicy>();

export const isClusterRequest = ({ group, version, resource, namespace }: RequestInfo): boolean =>
  group === TENANCY_GROUP && version === 'v1' && resource === 'clusters' && namespace === '';

/** Whether the request's handler must restrict it to the user's own clusters. */
export const isLimitedToOwned = (policy: RequestPolicy): boolean => limited.has(policy);

const isForbidden = (error: unknown): boolean => error instanceof StatusError && error.status.code === 403;

/** As `requireAllowed`, but falls back to ownership if no authorizer has an opinion. */
export async function authorizeClusterRequest(
  attributes: Attributes,
  policy: RequestPolicy,
  report: (verdict: Verdict) => void,
): Promise<void> {
  let denied = false;
  try {
    await requireAllowed(attributes, policy, (verdict) => {
      denied = verdict.decision === 'deny';
      report(verdict);
    });
  } catch (refusal) {
    const { verb, subresource, fieldSelector: _fields, labelSelector: _labels, ...rest } = attributes;
    if (denied || !isForbidden(refusal) || !OWNER_VERBS.has(verb) || subresource === 'status') throw refusal;
    await requireAllowed({ ...rest, verb: 'create', subresource: '', name: '' }, policy).catch((error: unknown) => {
      throw isForbidden(error) ? refusal : error;
    });
    limited.add(policy);
    report({ decision: 'allow', reason: 'limited to the clusters that the user owns' });
  }
}
