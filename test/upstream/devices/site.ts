/** Creates a scenario's objects in a cluster. */
import type { Tree } from '../../e2e/api.ts';
import type { Scenario, Step } from './scenario.ts';

export const DRA = '/apis/resource.k8s.io/v1';

/** Both reject if the API does. */
export interface Writer {
  create(collection: string, object: Tree): Promise<unknown>;
  mergePatch(path: string, patch: Tree): Promise<unknown>;
}

export const podsOf = (namespace: string): string => `/api/v1/namespaces/${namespace}/pods`;
export const claimsOf = (namespace: string): string => `${DRA}/namespaces/${namespace}/resourceclaims`;

export async function createSite(
  api: Writer,
  { name, nodes, classes, slices, rules }: Omit<Scenario, 'steps'>,
): Promise<void> {
  await api.create('/api/v1/namespaces', {
    metadata: { name, labels: { 'resource.kubernetes.io/admin-access': 'true' } },
  });
  await api.create(`/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'pods' } });
  for (const node of nodes) {
    await api.create('/api/v1/nodes', node);
    // Admission adds a not-ready taint.
    await api.mergePatch(`/api/v1/nodes/${node.metadata.name}`, { spec: { taints: null } });
  }
  for (const [resource, all] of Object.entries({
    deviceclasses: classes,
    resourceslices: slices,
    devicetaintrules: rules,
  }))
    for (const object of all) await api.create(`${DRA}/${resource}`, object);
}

export async function createStep(
  api: Writer,
  namespace: string,
  { claims, pod }: Omit<Step, 'isPinned'>,
): Promise<void> {
  for (const claim of claims) await api.create(claimsOf(namespace), claim);
  await api.create(podsOf(namespace), { ...pod, spec: { ...pod.spec, serviceAccountName: 'pods' } });
}
