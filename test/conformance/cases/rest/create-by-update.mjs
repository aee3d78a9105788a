// An update or apply of a missing object: a uid is a precondition that fails, and other system metadata is ignored or kept.
const rbac = 'rbac.authorization.k8s.io/v1';
const uid = '11111111-2222-3333-4444-555555555555';
const kinds = {
  roles: [`/apis/${rbac}/namespaces/{ns}`, { apiVersion: rbac, kind: 'Role' }],
  rolebindings: [`/apis/${rbac}/namespaces/{ns}`, { apiVersion: rbac, kind: 'RoleBinding', roleRef: { kind: 'Role', name: 'r' } }],
  leases: ['/apis/coordination.k8s.io/v1/namespaces/{ns}', { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' }],
  endpoints: ['/api/v1/namespaces/{ns}', { apiVersion: 'v1', kind: 'Endpoints' }],
  limitranges: ['/api/v1/namespaces/{ns}', { apiVersion: 'v1', kind: 'LimitRange' }],
  services: ['/api/v1/namespaces/{ns}', { apiVersion: 'v1', kind: 'Service', spec: { clusterIP: 'None' } }],
  configmaps: ['/api/v1/namespaces/{ns}', { apiVersion: 'v1', kind: 'ConfigMap' }],
};
const shown = ({ code, message, details, metadata: m }) =>
  code ? { message, details } : { deleting: m.deletionTimestamp !== undefined, grace: m.deletionGracePeriodSeconds, generation: m.generation, selfLink: m.selfLink, old: m.creationTimestamp.startsWith('2001') };
const system = { creationTimestamp: '2001-01-01T00:00:00Z', deletionTimestamp: '2001-01-01T00:00:00Z', deletionGracePeriodSeconds: 5, selfLink: '/x', generation: 7 };
const write = (resource, method, name, metadata, query = '') => ({
  name: `${method} ${resource} ${name}`,
  method,
  path: `${kinds[resource][0]}/${resource}/${name}?fieldManager=m${query}`,
  headers: { 'content-type': method === 'PUT' ? 'application/json' : 'application/apply-patch+yaml' },
  body: { ...kinds[resource][1], metadata: { name, ...metadata } },
  project: shown,
});
export default {
  steps: [
    ...Object.keys(kinds).flatMap((resource) => [
      write(resource, 'PUT', 'uid', { uid }),
      write(resource, 'PUT', 'dry-uid', { uid }, '&dryRun=All'),
      write(resource, 'PATCH', 'uid', { uid }),
      write(resource, 'PUT', 'version', { resourceVersion: '5' }),
      write(resource, 'PUT', 'system', system),
      write(resource, 'PUT', 'dry-system', system, '&dryRun=All'),
      write(resource, 'PATCH', 'applied-system', system),
    ]),
    { name: 'a cluster role', method: 'PUT', path: `/apis/${rbac}/clusterroles/r-{u}`, body: { apiVersion: rbac, kind: 'ClusterRole', metadata: { name: 'r-{u}', uid } } },
    { name: 'a status', method: 'PUT', path: '/api/v1/namespaces/{ns}/services/none/status', body: { ...kinds.services[1], metadata: { name: 'none', uid } } },
    { name: 'a scale', method: 'PUT', path: '/apis/apps/v1/namespaces/{ns}/deployments/none/scale', body: { apiVersion: 'autoscaling/v1', kind: 'Scale', metadata: { name: 'none', uid } } },
  ],
};
