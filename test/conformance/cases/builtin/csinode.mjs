// CSINode: duplicate drivers, immutable drivers, and the status subresource.
const path = '/apis/storage.k8s.io/v1/csinodes';
const merge = { 'content-type': 'application/merge-patch+json' };
const driver = (name, fields) => ({ name, nodeID: 'n', ...fields });
const node = (...drivers) => ({ metadata: { name: 'a-{u}' }, spec: { drivers } });
const pick = ['message', 'metadata.labels', 'spec', 'status'];
const patch = (name, body, subresource = '') => ({ name, method: 'PATCH', path: `${path}/a-{u}${subresource}`, headers: merge, body, pick });
const status = { storageHealth: [{ name: '_' }] };

export default {
  namespace: false,
  steps: [
    { name: 'duplicates', path, body: node(driver('a'), driver('a', { topologyKeys: ['_'] }), driver('b', { nodeID: '' }), driver('a')) },
    { name: 'create', path, body: { ...node(driver('a'), driver('b')), status }, pick },
    patch('duplicates in an update', node(driver('b', { nodeID: 'x' }), driver('a', { nodeID: 'y' }), driver('b', { nodeID: 'z' }))),
    patch('empty topology keys are no change', node(driver('a', { topologyKeys: [] }), driver('b'))),
    patch('a status update changes nothing else', { metadata: { labels: { a: 'b' } }, spec: { drivers: [] }, status }, '/status'),
    { name: 'read the status', path: `${path}/a-{u}/status`, pick },
  ],
  cleanup: [{ method: 'DELETE', path: `${path}/a-{u}` }],
};
