// Managed fields that name a version which the definition no longer has: apply fails until they are rewritten.
import { applyType, cleanup, crd, crds, group, jsonp, merge, path } from '../../widgets.mjs';

const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
const version = (name, storage, served = true) => ({ name, served, storage, schema, subresources: { status: {} } });
const old = path.replace('/v1/', '/v1beta1/');
const widget = (apiVersion, name, spec) => ({ apiVersion: `${group}/${apiVersion}`, kind: 'Widget', metadata: { name }, spec });
const shown = (o) => (o.code ? o.message : [o.spec, o.metadata.managedFields?.map((m) => [m.manager, m.operation, m.apiVersion, m.fieldsV1])]);
const apply = (title, name, query, spec = { a: 2 }) => ({ name: title, method: 'PATCH', path: `${path}/${name}?${query}`, headers: applyType, body: widget('v1', name, spec), project: shown });
const patch = (title, name, body, headers = merge) => ({ name: title, method: 'PATCH', path: `${path}/${name}?fieldManager=patcher`, headers, body, project: shown });
const versions = (name, list) => ({ name, method: 'PATCH', path: `${crds}/widgets.${group}`, headers: merge, body: { spec: { versions: list } }, pick: ['code', 'message'] });

export default {
  steps: [
    { name: 'define', path: crds, body: crd({ versions: [version('v1', true), version('v1beta1', false)] }), pick: ['code', 'message'] },
    { name: 'served', quiet: true, path: old, compare: 'status', retryUntil: (a) => a.status === 200 },
    ...['applied', 'patched', 'rewritten', 'cleared', 'unserved', 'untouched'].map((name) => ({ name: `apply ${name} in the old version`, method: 'PATCH', path: `${old}/${name}?fieldManager=flux`, headers: applyType, body: widget('v1beta1', name, { a: 1 }), project: shown })),
    { name: 'create in the old version', path: `${old}?fieldManager=creator`, body: widget('v1beta1', 'created', { a: 1 }), project: shown },
    versions('stop serving it', [version('v1', true), version('v1beta1', false, false)]),
    { name: 'not served', quiet: true, path: old, compare: 'status', retryUntil: (a) => a.status === 404 },
    apply('a version that is not served is still known', 'unserved', 'fieldManager=flux'),
    versions('remove it', [version('v1', true)]),
    { quiet: true, sleepMs: 1000, path, compare: 'status' },
    apply('the same manager', 'applied', 'fieldManager=flux'),
    apply('another manager', 'applied', 'fieldManager=other', { b: 1 }),
    apply('with force', 'applied', 'fieldManager=flux&force=true'),
    apply('a dry run', 'applied', 'fieldManager=flux&dryRun=All'),
    apply('no change', 'applied', 'fieldManager=flux', { a: 1 }),
    { ...apply('the status', 'applied', 'fieldManager=other'), path: `${path}/applied/status?fieldManager=other`, body: { ...widget('v1', 'applied'), status: { a: 1 } } },
    apply('after an update in the old version', 'created', 'fieldManager=flux'),
    patch('a patch', 'patched', { spec: { b: 1 } }),
    apply('after the patch', 'patched', 'fieldManager=flux'),
    patch('a patch that changes nothing', 'untouched', {}),
    { ...patch('a patch of the status', 'applied', { status: { a: 1 } }), path: `${path}/applied/status?fieldManager=patcher` },
    patch('rewrite the version', 'rewritten', [{ op: 'replace', path: '/metadata/managedFields/0/apiVersion', value: `${group}/v1` }], jsonp),
    apply('after the rewrite', 'rewritten', 'fieldManager=flux'),
    patch('clear the managers', 'cleared', { metadata: { managedFields: [{}] } }),
    apply('after clearing', 'cleared', 'fieldManager=flux&force=true'),
    patch('name another group', 'unserved', [{ op: 'replace', path: '/metadata/managedFields/0/apiVersion', value: 'other.example.com/v1' }], jsonp),
    apply('after another group', 'unserved', 'fieldManager=flux', { a: 3 }),
  ],
  cleanup,
};
