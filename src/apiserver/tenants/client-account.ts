/** How a cluster's clients are grouped when they share an allowance. */
import type { UserInfo } from '../../machinery/api/identity.ts';
import type { Account } from '../../util/fair-shares.ts';

const ADMINISTRATOR_GROUPS: ReadonlySet<string> = new Set(['system:masters', 'kubeadm:cluster-admins']);
const COMPONENTS: ReadonlySet<string> = new Set([
  'system:kube-controller-manager',
  'system:kube-scheduler',
  'system:kube-proxy',
]);

export const serviceAccountNamespace = (userName: string): string | undefined =>
  userName.startsWith('system:serviceaccount:') ? userName.split(':', 3)[2] : undefined;

/** Pass the authenticated user, not an impersonated one. Identities that users can create are grouped together. */
export function accountOf({ name, groups }: Pick<UserInfo, 'name' | 'groups'>): Account {
  if (groups.some((group) => ADMINISTRATOR_GROUPS.has(group))) return ['administrators', name];
  if (name.startsWith('system:node:') && groups.includes('system:nodes')) return ['nodes', name];
  const namespace = serviceAccountNamespace(name);
  if (namespace === 'kube-system' || COMPONENTS.has(name)) return ['control plane', name];
  if (namespace !== undefined) return ['users', 'service accounts', namespace, name];
  return ['users', name.startsWith('system:bootstrap:') ? 'bootstrap tokens' : 'people', name];
}
