/** The users of the comparison. Each has one role, with one rule. */
import { ANONYMOUS, type User } from './generator.ts';
import { RESOURCES } from './resources.ts';

interface BoundUser extends User {
  rule: object;
}

export const SERVICE_ACCOUNT_PREFIX = 'system:serviceaccount:users:';

const READ = ['get', 'list', 'watch'];
const VERBS = [...READ, 'create', 'update', 'patch', 'delete', 'deletecollection', 'proxy'];
/** Whoever could delete all ClusterRoleBindings would take away the other users' roles. */
const WRITABLE = RESOURCES.filter(({ kind }) => kind !== 'ClusterRoleBinding');
const OBJECTS = WRITABLE.map(({ plural }) => plural);
const SUBRESOURCES = RESOURCES.flatMap(({ plural, subresources = {} }) =>
  Object.keys(subresources).map((name) => `${plural}/${name}`),
);
const SCOPES = { 'in-a': { namespace: 'a' }, 'named-a': { resourceNames: ['a'] }, anywhere: {} };

function bound(title: string, scope: keyof typeof SCOPES, grant: Omit<User, 'name'>): BoundUser {
  const user: User = { name: `${title}-${scope}`, ...grant, ...SCOPES[scope] };
  const { verbs = ['*'], resources = ['*'], resourceNames } = user;
  return { ...user, rule: { apiGroups: ['*'], verbs, resources, resourceNames } };
}

export const BOUND_USERS: readonly BoundUser[] = [
  ...(['in-a', 'named-a', 'anywhere'] as const).flatMap((scope) => [
    ...VERBS.flatMap((verb) => [
      bound(`${verb}-objects`, scope, { verbs: [verb], resources: OBJECTS }),
      bound(`${verb}-subresources`, scope, { verbs: [verb], resources: SUBRESOURCES }),
    ]),
    bound(`${SERVICE_ACCOUNT_PREFIX}read`, scope, { verbs: READ }),
  ]),
  ...WRITABLE.map(({ plural }) => bound(plural, 'in-a', { resources: [plural] })),
  ...[...OBJECTS, ...SUBRESOURCES].map((name) => bound(name.replace('/', '-'), 'anywhere', { resources: [name] })),
  bound('all', 'in-a', {}),
  bound('all', 'named-a', {}),
  bound(`${SERVICE_ACCOUNT_PREFIX}all`, 'in-a', {}),
  { name: 'all-paths', resources: [''], rule: { nonResourceURLs: ['*'], verbs: ['*'] } },
  { name: 'health-paths', resources: [''], rule: { nonResourceURLs: ['/healthz/*'], verbs: ['get'] } },
];

export const NODE = 'system:node:a';
export const USERS: readonly User[] = [
  ...BOUND_USERS,
  {
    name: NODE,
    resources: [
      'nodes',
      'nodes/status',
      'pods',
      'pods/status',
      'pods/eviction',
      'secrets',
      'services',
      'serviceaccounts',
      'serviceaccounts/token',
      'csinodes',
    ],
  },
  { name: ANONYMOUS, resources: [''] },
];

export const tokenOf = (user: string): string => `token-${user.replaceAll(':', '-')}`;
export const STATIC_USERS: readonly string[] = [NODE, ...BOUND_USERS.map(({ name }) => name)].filter(
  (name) => !name.startsWith(SERVICE_ACCOUNT_PREFIX),
);
