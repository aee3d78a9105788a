import { KUBELET_CLIENT } from '../../machinery/certificates/kubelet-client.ts';
import type { Attributes, Verdict } from '../policy/authorizer.ts';

/** The subresources of nodes in the ClusterRole `system:kubelet-api-admin`. */
const KUBELET_API: ReadonlySet<string> = new Set(['configz', 'healthz', 'log', 'metrics', 'pods', 'proxy', 'stats']);

/**
 * Allows a kubelet's review of the server's own call; undefined for any other. It applies to reviews only, so the key,
 * which travels to the egress service, has no permission at the API server.
 */
export function kubeletClientVerdict({ user, group, resource, subresource }: Attributes): Verdict | undefined {
  const isClient = user.name === KUBELET_CLIENT.user && user.groups.includes(KUBELET_CLIENT.group);
  if (!isClient || group !== '' || resource !== 'nodes' || !KUBELET_API.has(subresource)) return undefined;
  return { decision: 'allow', reason: 'the API server may call kubelets' };
}
