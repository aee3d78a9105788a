// An object that outlives its namespace can still be updated and deleted.
const namespace = '/api/v1/namespaces/{ns}', maps = `${namespace}/configmaps`;
const merge = { 'content-type': 'application/merge-patch+json' };
export default {
  since: '1.37',
  steps: [
    { name: 'object', path: maps, body: { metadata: { name: 'c', finalizers: ['example.com/keep'] } }, compare: 'status' },
    { name: 'delete the namespace', method: 'DELETE', path: namespace, compare: 'status' },
    { name: 'finalize it', method: 'PUT', path: `${namespace}/finalize`, body: { metadata: { name: '{ns}' }, spec: { finalizers: [] } }, compare: 'status' },
    { name: 'delete it again', quiet: true, method: 'DELETE', path: namespace },
    { name: 'it is gone', path: namespace },
    { name: 'create', path: maps, body: { metadata: { name: 'd' } }, retryUntil: (a) => a.status === 404 },
    { name: 'patch', method: 'PATCH', path: `${maps}/c`, headers: merge, body: { data: { a: '1' } }, pick: ['data'] },
    { name: 'update', method: 'PUT', path: `${maps}/c`, body: { metadata: { name: 'c' }, data: { a: '2' } }, pick: ['data'] },
    { name: 'delete', method: 'DELETE', path: `${maps}/c`, compare: 'status' },
  ],
};
