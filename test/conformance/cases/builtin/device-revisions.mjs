// Devices: declarative rules, capacity ranges, allocated tolerations, and selecting slices by pool.
const api = '/apis/resource.k8s.io/v1';
const claims = `${api}/namespaces/{ns}/resourceclaims`;
const slices = `${api}/resourceslices`;
const merge = { 'content-type': 'application/merge-patch+json' };
const request = { name: 'a', exactly: { deviceClassName: 'a', tolerations: [{ key: 'a' }] } };
const claim = (devices) => ({ metadata: { name: 'a' }, spec: { devices } });
const slice = (device) => ({
  metadata: { name: 'a-{u}' },
  spec: { driver: 'a.example.com', nodeName: 'n', pool: { name: 'p-{u}', resourceSliceCount: 1 }, devices: [{ name: 'a', ...device }] },
});
const range = (name, standard, validRange) => ({
  name,
  path: slices,
  body: slice({ allowMultipleAllocations: true, capacity: { a: { value: '10', requestPolicy: { default: standard, validRange } } } }),
});
const result = { request: 'a', driver: 'a.example.com', pool: 'p', device: 'a' };
const allocate = (name, fields, query = '?dryRun=All') => ({
  name,
  method: 'PATCH',
  path: `${claims}/a/status${query}`,
  headers: merge,
  body: { status: { allocation: { devices: { results: [{ ...result, ...fields }] } } } },
  pick: ['message', 'status'],
});
const names = (list) => list.items?.map(({ metadata }) => metadata.name) ?? list.message;

export default {
  steps: [
    { name: 'a duplicate request', path: claims, body: claim({ requests: [request, request] }) },
    { name: 'attribute names', path: claims, body: claim({ requests: [request], constraints: [{ matchAttribute: 'a' }, { matchAttribute: 'A_/' }, { distinctAttribute: '/1' }] }) },
    { name: 'an extended resource', path: `${api}/deviceclasses`, body: { metadata: { name: 'a-{u}' }, spec: { extendedResourceName: 'requests.kubernetes.io/a' } } },
    { name: 'create a claim', path: claims, body: claim({ requests: [request] }), compare: 'status' },
    allocate('a pool and a share', { pool: 'a//B', shareID: 'x' }),
    allocate('a toleration', { tolerations: [{ key: 'a', operator: 'Exists', value: 'b', effect: 'Never' }] }),
    allocate('a field of a disabled feature', { skipNodeOperations: ['x'] }),
    allocate('allocate', {}, ''),
    allocate('allocate again', { device: 'b' }),
    { name: 'two values', path: slices, body: slice({ attributes: { a: { int: 1, bool: true } } }) },
    range('a default below the range', '1', { min: '2' }),
    range('a default above the range', '5', { min: '2', max: '4' }),
    range('a negative step', '5', { min: '2', step: '-2' }),
    range('a negative minimum', '2', { min: '-1', step: '2' }),
    { name: 'create a slice', path: slices, body: slice({}), compare: 'status' },
    { name: 'select its pool', path: `${slices}?fieldSelector=spec.pool.name=p-{u}`, project: names },
    { name: 'select another pool', path: `${slices}?fieldSelector=spec.pool.name=q-{u}`, project: names },
  ],
  cleanup: [{ method: 'DELETE', path: `${slices}/a-{u}` }],
};
