/** The owners in `system`, and what belongs to one. */
import { CLUSTERS_PATH, OWNER_LABEL, TENANCY_VERSION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Tree } from '../../../e2e/api.ts';
import type { Client } from '../client.ts';
import { RBAC } from '../resources.ts';
import { awaitCluster } from '../servers.ts';
import { addServiceAccount, bind } from '../setup.ts';
import { SERVICE_ACCOUNT_PREFIX } from '../users.ts';
import type { Owner } from './vocabulary.ts';

const QUOTAS = `/apis/${TENANCY_VERSION}/ownerquotas`;
const BINDINGS = `/apis/${RBAC}/v1/clusterrolebindings`;

export async function prepareSystem(system: Client): Promise<void> {
  await system.json('POST', '/api/v1/namespaces', { metadata: { name: 'users' } });
  await system.json('POST', `/apis/${RBAC}/v1/clusterroles`, {
    metadata: { name: 'creator' },
    rules: [{ apiGroups: ['*'], resources: ['clusters'], verbs: ['create'] }],
  });
}

/** `role` is bound in the owner's namespace. Without one, the cluster has no kubeconfig Secret. */
export async function addOwner(system: Client, name: string, role?: string): Promise<Owner> {
  const [user, metadata, apiVersion] = [SERVICE_ACCOUNT_PREFIX + name, { name }, TENANCY_VERSION];
  await addServiceAccount(system, user);
  await system.json('POST', '/api/v1/namespaces', { metadata });
  await system.json('POST', BINDINGS, {
    metadata,
    roleRef: { kind: 'ClusterRole', name: 'creator' },
    subjects: [{ kind: 'User', name: user }],
  });
  if (role) await bind(system, user, role, name);
  await system.json('POST', QUOTAS, { apiVersion, kind: 'OwnerQuota', metadata, spec: { owner: user, clusters: 5 } });
  const spec = role ? { kubeconfigSecret: { namespace: name, name } } : {};
  const cluster = await system.json('POST', CLUSTERS_PATH, { apiVersion, kind: 'Cluster', metadata, spec }, user);
  await awaitCluster(system, name);
  const { token } = await system.json('POST', `${CLUSTERS_PATH}/${name}/kubeconfig`, {}, user);
  return { name, user, id: cluster.metadata.labels[OWNER_LABEL], token };
}

/** Without what the controller updates by itself. */
function declared({ metadata: { resourceVersion: _version, managedFields: _fields, ...metadata }, spec }: Tree): Tree {
  return { metadata, spec };
}

/** Everything of an owner's that must not change, as JSON texts. `inside` is a client of its cluster. */
export async function belongingsOf(
  system: Client,
  inside: Client,
  { name, id, user }: Owner,
): Promise<Record<string, string>> {
  const read = async (path: string, client = system): Promise<Tree> => {
    const body = JSON.parse((await client.call('GET', path)).text);
    return body.items ?? body;
  };
  const concernsOwner = ({ metadata, spec }: Tree): boolean =>
    metadata.labels?.[OWNER_LABEL] === id ||
    [metadata.name, spec.from, spec.kubeconfigSecret?.namespace].includes(name) ||
    ['default', 'system'].includes(metadata.name);
  const parts = {
    clusters: (await read(CLUSTERS_PATH)).filter(concernsOwner).map(declared),
    quotas: (await read(QUOTAS)).filter(({ spec }: Tree) => [user, undefined].includes(spec.owner)),
    binding: await read(`${BINDINGS}/${name}`),
    namespace: await read(`/api/v1/namespaces/${name}`),
    secrets: await read(`/api/v1/namespaces/${name}/secrets`),
    credentials: await read(`${CLUSTERS_PATH}/${name}/credentials`),
    agents: await read(`${CLUSTERS_PATH}/${name}/nodes`),
    rotation: await read(`${CLUSTERS_PATH}/${name}/rotate`),
    contents: await read('/api/v1/namespaces/default/configmaps/private', inside),
  };
  return Object.fromEntries(Object.entries(parts).map(([part, value]) => [part, JSON.stringify(value)]));
}
