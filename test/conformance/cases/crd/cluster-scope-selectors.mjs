// Only namespaced custom resources can be selected by namespace.
import { cleanup, crd, crds, group, obj } from '../../widgets.mjs';

const path = `/apis/${group}/v1/widgets`;
const names = (body) => body.items?.map((item) => item.metadata.name) ?? body;
const selectors = ['metadata.namespace=', 'metadata.namespace=default', 'metadata.namespace!=default', 'metadata.name=a,metadata.namespace='];
export default {
  namespace: false,
  steps: [
    { quiet: true, path: crds, body: crd({ scope: 'Cluster' }), compare: 'status' },
    { name: 'create', path, body: obj(), compare: 'status', retryUntil: (a) => a.status === 201 },
    ...selectors.flatMap((selector) => [
      { path: `${path}?fieldSelector=${selector}`, project: names },
      { watch: `${path}?watch=1&fieldSelector=${selector}`, events: 1 },
      { method: 'DELETE', path: `${path}?fieldSelector=${selector}`, project: names },
    ]),
    { path: `${path}?fieldSelector=metadata.name=a`, project: names },
    ...['/api/v1/nodes', '/api/v1/namespaces', '/api/v1/persistentvolumes', '/apis/rbac.authorization.k8s.io/v1/clusterroles', crds].map((builtin) => ({ path: `${builtin}?fieldSelector=metadata.namespace=x`, project: names })),
  ],
  cleanup,
};
