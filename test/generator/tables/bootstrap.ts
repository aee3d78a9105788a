/** The objects that a new kube-apiserver creates by itself. */
import { mapValues, sortBy } from '../json.ts';
import type { Client } from '../server/client.ts';
import { type ApiObject, requireSettled } from '../server/objects.ts';
import { eventually } from '../server/wait.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const COLLECTIONS = {
  apiservices: '/apis/apiregistration.k8s.io/v1',
  clusterrolebindings: RBAC,
  clusterroles: RBAC,
  configmaps: '/api/v1/namespaces/kube-system',
  flowschemas: '/apis/flowcontrol.apiserver.k8s.io/v1',
  ipaddresses: '/apis/networking.k8s.io/v1',
  namespaces: '/api/v1',
  priorityclasses: '/apis/scheduling.k8s.io/v1',
  prioritylevelconfigurations: '/apis/flowcontrol.apiserver.k8s.io/v1',
  rolebindings: RBAC,
  roles: RBAC,
  servicecidrs: '/apis/networking.k8s.io/v1',
  services: '/api/v1',
};

/** Controllers create these, and `/readyz` does not wait for them. */
const LATE_OBJECTS = [
  '/api/v1/namespaces/default/services/kubernetes',
  '/api/v1/namespaces/kube-node-lease',
  '/api/v1/namespaces/kube-public',
  '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication',
  '/api/v1/namespaces/kube-system/configmaps/kube-apiserver-legacy-service-account-token-tracking',
];

interface ClusterRole extends ApiObject {
  aggregationRule?: { clusterRoleSelectors: { matchLabels: Record<string, string> }[] };
}

/** Removes prose, and whatever differs between servers. */
function normalize(object: ApiObject): ApiObject {
  for (const key of ['uid', 'resourceVersion', 'creationTimestamp', 'managedFields']) delete object.metadata[key];
  for (const condition of object.status?.conditions ?? [])
    for (const key of ['lastTransitionTime', 'message']) delete condition[key];
  if (object.kind === 'PriorityClass') delete object.description;
  if (object.kind === 'ConfigMap') object.data = mapValues(object.data as Record<string, string>, () => '<value>');
  return object;
}

async function list(client: Client, path: string): Promise<ApiObject[]> {
  const { apiVersion, kind, items } = await client.get<{ apiVersion: string; kind: string; items: ApiObject[] }>(path);
  const objects = items.map((item) => normalize({ ...item, apiVersion, kind: kind.slice(0, -'List'.length) }));
  objects.forEach(requireSettled);
  return sortBy(objects, ({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}

/** For each aggregated role, the roles whose rules kube-controller-manager would copy into it. */
function aggregatedFrom(roles: ClusterRole[]): Record<string, string[]> {
  const sources: Record<string, string[]> = {};
  for (const { metadata, aggregationRule } of roles) {
    if (aggregationRule === undefined) continue;
    const isSelected = ({ metadata: { labels } }: ClusterRole): boolean =>
      aggregationRule.clusterRoleSelectors.some(({ matchLabels }) =>
        Object.entries(matchLabels).every(([key, value]) => labels?.[key] === value),
      );
    sources[metadata.name] = roles.filter(isSelected).map((role) => role.metadata.name);
  }
  return sources;
}

export function bootstrapTable(client: Client): Promise<unknown> {
  return eventually(async () => {
    for (const path of LATE_OBJECTS) await client.get(path);
    const objects: Record<string, ApiObject[]> = {};
    for (const [name, root] of Object.entries(COLLECTIONS)) objects[name] = await list(client, `${root}/${name}`);
    return { ...objects, aggregatedFrom: aggregatedFrom(objects.clusterroles!) };
  });
}
