// StorageVersionMigrations, without their controller.
const M = '/apis/storagemigration.k8s.io/v1/storageversionmigrations';
const merge = { 'content-type': 'application/merge-patch+json' };
const create = (name, resource, more) => ({ name, path: M, body: { metadata: { name: 'm-{u}', labels: { case: '{u}' } }, spec: { resource }, ...more } });
const patch = (name, body, part = '') => ({ name, method: 'PATCH', path: `${M}/m-{u}${part}`, headers: merge, body });
const condition = (type, status = 'True') => ({ type, status, reason: 'Because', message: 'm', lastTransitionTime: '2026-01-01T00:00:00Z' });
const conditions = (name, ...list) => patch(name, { status: { conditions: list } }, '/status');
const table = (name) => ({ name, path: `${M}?labelSelector=case={u}`, headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' }, project: ({ rows }) => rows.map(({ cells }) => cells) });

export default {
  since: '1.37',
  namespace: false,
  steps: [
    { name: 'empty', path: M, body: { metadata: { name: 'Empty' } } },
    create('invalid names', { group: `A${'a'.repeat(253)}`, resource: `1${'a'.repeat(63)}` }),
    create('create', { group: 'apps', resource: 'deployments' }, { status: { resourceVersion: '5' } }),
    table('unknown'),
    patch('change the spec', { spec: { resource: { group: null, resource: 'A' } } }),
    patch('bad finalizer', { metadata: { name: 'm-{u}', generateName: 'A', finalizers: ['a b'] } }),
    patch('status through the object', { status: { resourceVersion: '5' } }),
    { name: 'unconditional', method: 'PUT', path: `${M}/m-{u}`, body: { metadata: { name: 'm-{u}' }, spec: { resource: { resource: 'pods' } } } },
    patch('malformed version', { status: { resourceVersion: '05', conditions: [{ type: 'Running' }] } }, '/status'),
    patch('version', { metadata: { labels: { a: 'b' } }, spec: { resource: { resource: 'pods' } }, status: { resourceVersion: '5' } }, '/status'),
    patch('other version', { status: { resourceVersion: '6' } }, '/status'),
    patch('no version', { status: { resourceVersion: null } }, '/status'),
    conditions('running', condition('Running'), condition('Failed', 'False')),
    table('table while running'),
    conditions('both', condition('Succeeded'), condition('Failed')),
    conditions('succeeded', condition('Running'), condition('Succeeded')),
    table('table after success'),
    conditions('success taken back', condition('Succeeded', 'False')),
    conditions('emptied'),
    patch('removed', { status: { conditions: null } }, '/status'),
    { name: 'delete', method: 'DELETE', path: `${M}/m-{u}` },
    create('core group', { resource: 'pods' }),
    conditions('failed', condition('Failed')),
    table('table after failure'),
    conditions('failure taken back', condition('Succeeded')),
  ],
  cleanup: [{ method: 'DELETE', path: `${M}/m-{u}` }],
};
