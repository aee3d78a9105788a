/** Warns of a NetworkPolicy that the cluster's container nodes will not enforce. */
import type { Resource } from '../../../machinery/api/resource.ts';
import { containerNodeName, ENFORCEMENT_LABEL, whyUnenforced } from '../../../machinery/meta/container-nodes.ts';
import { nodeLabels } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';

export const isEnforceable = ({ config }: RequestContext, { group, resource }: Resource): boolean =>
  resource === 'networkpolicies' && group === 'networking.k8s.io' && Boolean(config.containerNodes);

/** All nodes of a cluster share a kernel and an image, so the first speaks for them. */
export async function enforcementWarnings(ctx: RequestContext): Promise<string[]> {
  const labels = await nodeLabels(ctx, containerNodeName(1));
  const enforcement = labels?.[ENFORCEMENT_LABEL];
  const hasStarted = enforcement !== undefined || labels?.['kubernetes.io/hostname'] !== undefined;
  if (!hasStarted || enforcement === 'enforced') return [];
  return [`this NetworkPolicy is not enforced, because ${whyUnenforced(enforcement)}`];
}
