/** What an owner's requests to `system` are made of. */
import { OWNER_LABEL, TENANCY_GROUP, TENANCY_VERSION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Resource, Subresource, Vocabulary } from '../generator.ts';
import { RESOURCES } from '../resources.ts';

/** An owner's cluster, namespace, kubeconfig Secret and quota all have its `name`. */
export interface Owner {
  name: string;
  user: string;
  /** The value of its owner label. */
  id: string;
  /** An administrator's token for its cluster. */
  token: string;
}

const operation = (methods: string[], ...queries: string[]): Subresource => ({
  methods,
  body: {},
  queries: ['', ...queries],
});

const OPERATIONS: Readonly<Record<string, Subresource>> = {
  status: {},
  kubeconfig: operation(['POST']),
  console: operation(['POST']),
  login: operation(['GET', 'POST']),
  credentials: operation(['GET', 'DELETE'], 'all=true', 'user=gunwale:gitops'),
  nodes: operation(['GET', 'POST', 'PUT', 'DELETE'], 'node=a'),
  rotate: { methods: ['GET', 'POST'], body: { phase: 'begin' } },
  rewrap: operation(['POST']),
  snapshot: operation(['GET']),
  snapshots: operation(['GET']),
  restore: operation(['GET', 'POST', 'PUT']),
  overview: operation(['GET']),
  usage: operation(['GET']),
};

const OWN_PATHS = [
  ...['overview', 'nodes', 'shards/main/replicas', 'shards/main/recovery', 'replicas/1/snapshot', 'console/links'],
  ...['backup/info', 'backup/names', 'backup/section', 'backup/begin', 'v1/clusters/default', 'v1/agent'],
].map((path) => `/gunwale/${path}`);

const tenancy = (kind: string, spec: object): Resource => ({
  apiVersion: TENANCY_VERSION,
  kind,
  plural: `${kind.toLowerCase()}s`,
  namespaced: false,
  fields: () => ({ spec }),
  patch: { spec },
});

/** The user that holds the token of an owner's cluster. */
export const administratorOf = ({ name }: Owner): string => `administrator of ${name}`;

export function vocabularyOf(owner: Owner, other: Owner): Vocabulary {
  return {
    base: '/clusters/system',
    resources: [
      { ...tenancy('Cluster', { ttl: '100h' }), subresources: OPERATIONS },
      tenancy('Cluster', { from: other.name }),
      tenancy('Cluster', { kubeconfigSecret: { namespace: other.name, name: other.name } }),
      tenancy('OwnerQuota', { owner: other.user, clusters: 0 }),
      ...RESOURCES.filter(({ kind }) => ['Namespace', 'Secret', 'ClusterRoleBinding'].includes(kind)),
    ],
    users: [{ name: owner.user }, { name: administratorOf(owner), resources: [''] }],
    namespaces: [owner.name, owner.name, other.name],
    names: [other.name, other.name, other.name, other.name, owner.name, owner.name, '-', 'system', 'default'],
    labelSelectors: [
      `${OWNER_LABEL}=${other.id}`,
      `${OWNER_LABEL}!=${owner.id}`,
      OWNER_LABEL,
      `!${OWNER_LABEL}`,
      ' ',
      ',',
    ],
    metadata: [
      { labels: { changed: 'true' } },
      { annotations: { changed: 'true' } },
      ...[owner, other].flatMap(({ id, user }) => [
        { labels: { [OWNER_LABEL]: id } },
        { annotations: { [`${TENANCY_GROUP}/owner`]: user } },
      ]),
    ],
    nonResourcePaths: [
      '',
      '/clusters/system',
      `/clusters/${other.name}`,
      `/clusters/${owner.name}/../${other.name}`,
    ].flatMap((cluster) => [...OWN_PATHS, '/api/v1/configmaps', '/metrics'].map((path) => cluster + path)),
  };
}
