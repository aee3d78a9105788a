// Who owns an empty map, and empty or null bytes.
import { applyType, merge } from '../../widgets.mjs';

const shown = (o) => (o.code ? o.message : [o.metadata.labels, o.data, o.binaryData, o.metadata.managedFields?.map((m) => [m.manager, m.operation, m.fieldsV1['f:metadata'], m.fieldsV1['f:data'], m.fieldsV1['f:binaryData']]).sort()]);
const target = { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' }, maxReplicas: 3 };
const kinds = {
  v1: ['/apis/autoscaling/v1/namespaces/{ns}/horizontalpodautoscalers', { apiVersion: 'autoscaling/v1', kind: 'HorizontalPodAutoscaler', spec: target }],
  v2: ['/apis/autoscaling/v2/namespaces/{ns}/horizontalpodautoscalers', { apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', spec: target }],
  secret: ['/api/v1/namespaces/{ns}/secrets', { apiVersion: 'v1', kind: 'Secret' }],
  map: ['/api/v1/namespaces/{ns}/configmaps', { apiVersion: 'v1', kind: 'ConfigMap' }],
};
const write = (method, headers) => (kind, name, manager, metadata, rest = {}) => ({
  name: `${name}: ${manager} sends ${headers === applyType ? 'an apply' : method} of ${JSON.stringify({ ...metadata, ...rest })} as ${kind}`,
  method,
  path: `${kinds[kind][0]}/${name}?fieldManager=${manager}`,
  headers,
  body: { ...kinds[kind][1], metadata: { name, ...metadata }, ...rest },
  project: shown,
});
const [apply, put, patch] = [write('PATCH', applyType), write('PUT'), write('PATCH', merge)];
const pairs = [['v1', 'v1'], ['v2', 'v2'], ['v1', 'v2'], ['v2', 'v1'], ['map', 'map']];

export default {
  steps: [
    ...pairs.flatMap(([first, second]) => {
      const name = `${first}-${second}`;
      return [
        apply(first, name, 'c', { labels: {} }),
        apply(second, name, 'b', { labels: {} }),
        patch(second, name, 'a', { labels: { x: 'y' } }),
        apply(second, name, 'b', { labels: {} }),
        patch(second, name, 'a', { labels: null }),
        apply(second, name, 'b', { labels: {} }),
        apply(first, `${name}-2`, 'c', { labels: {}, annotations: {} }),
        apply(second, `${name}-2`, 'b', { labels: { x: 'y' } }),
        apply(second, `${name}-2`, 'b', { labels: {} }),
        apply(second, `${name}-2`, 'b', { labels: {}, annotations: {} }),
      ];
    }),
    ...[['secret', 'data'], ['map', 'binaryData'], ['map', 'data']].flatMap(([kind, field]) => {
      const name = `${kind}-${field.toLowerCase()}`;
      return [
        apply(kind, name, 'c', {}, { [field]: { a: '' } }),
        put(kind, name, 'b', {}, { [field]: { a: '' } }),
        put(kind, name, 'b', {}, { [field]: { a: null } }),
        put(kind, name, 'a', {}, { [field]: { a: null } }),
        put(kind, name, 'd', {}, { [field]: { a: '' } }),
        patch(kind, name, 'e', { labels: { x: 'y' } }),
        apply(kind, name, 'c', {}, { [field]: { a: '' } }),
      ];
    }),
  ],
};
