// DeviceTaintRules in v1, which unlike the older versions need a resourceVersion and are not returned on deletion.
const R = '/apis/resource.k8s.io/v1/devicetaintrules';
const merge = { 'content-type': 'application/merge-patch+json' };
const taint = { key: 'example.com/k', value: 'v', effect: 'NoSchedule' };
const rule = (spec, more) => ({ metadata: { name: 'r-{u}', labels: { case: '{u}' } }, spec, ...more });
const patch = (name, body, part = '') => ({ name, method: 'PATCH', path: `${R}/r-{u}${part}`, headers: merge, body });
const condition = (type) => ({ type, status: 'True', reason: 'Because', message: 'm', lastTransitionTime: '2026-01-01T00:00:00Z' });

export default {
  since: '1.37',
  namespace: false,
  steps: [
    { name: 'empty', path: R, body: { metadata: { name: 'Empty' } } },
    { name: 'invalid', path: R, body: rule({ deviceSelector: { driver: '_', pool: '/', device: 'A' }, taint: { key: 'a b', value: 'a b', effect: 'Other' } }) },
    { name: 'empty selector fields', path: R, body: rule({ deviceSelector: { driver: '', pool: '', device: '' }, taint }) },
    { name: 'watch', watch: `${R}?watch=1&labelSelector=case={u}`, events: 1, during: [{ path: R, body: rule({ deviceSelector: { driver: 'd.example.com' }, taint }, { status: { conditions: [condition('A')] } }) }] },
    patch('effect', { spec: { taint: { effect: 'None' } } }),
    patch('invalid effect', { spec: { taint: { effect: 'Other' } } }),
    patch('no effect', { spec: { taint: { effect: null } } }),
    { name: 'unconditional', method: 'PUT', path: `${R}/r-{u}`, body: rule({ taint }) },
    { name: 'unconditional status', method: 'PUT', path: `${R}/r-{u}/status`, body: rule({ taint }) },
    patch('status', { spec: { taint: { value: 'w' } }, status: { conditions: [condition('EvictionInProgress')] } }, '/status'),
    patch('invalid conditions', { status: { conditions: [{ type: 'a b' }, condition('A'), condition('A')] } }, '/status'),
    patch('too many conditions', { status: { conditions: [...'ABCDEFGHI'].map(condition) } }, '/status'),
    { name: 'protobuf', path: `${R}/r-{u}`, headers: { accept: 'application/vnd.kubernetes.protobuf' }, raw: true, project: (text) => text.match(/resource\.k8s\.io\/\w+/g) },
    { name: 'table', path: `${R}/r-{u}`, headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' }, project: ({ rows }) => rows[0].cells.slice(0, 4) },
    { name: 'delete', method: 'DELETE', path: `${R}/r-{u}` },
  ],
};
