// What remains of managed fields when an update cannot be tracked, or brings entries with odd keys.
import { merge } from '../../widgets.mjs';

const path = '/api/v1/namespaces/{ns}/serviceaccounts';
const owners = (o) => o.message ?? o.metadata.managedFields?.map((m) => [m.manager, m.fieldsV1]).sort() ?? 'none';
const entry = (fieldsV1) => ({ manager: 'given', operation: 'Update', apiVersion: 'v1', fieldsType: 'FieldsV1', fieldsV1 });
const patch = (name, body, query = '&dryRun=All') => ({ name, method: 'PATCH', path: `${path}/a?fieldManager=patcher${query}`, headers: merge, body, project: owners });
const withKey = (key) => patch(`key ${key}`, { metadata: { managedFields: [entry({ 'f:secrets': { [key]: {} } })] } });
export default {
  steps: [
    { name: 'create', path: `${path}?fieldManager=maker`, body: { metadata: { name: 'a' }, secrets: [{ name: 'x' }] }, project: owners },
    ...['k:{"name":"x"}', 'k:{"name":"x"} ', 'k:{"name":"x"', 'v:"x"', 'v:"x" ', 'v:1'].map(withKey),
    { name: 'create with entries', path: `${path}?fieldManager=maker`, body: { metadata: { name: 'b', managedFields: [entry({ 'f:secrets': {} })] }, secrets: [{}] }, project: owners },
    patch('unkeyed, with entries', { metadata: { managedFields: [entry({ 'f:secrets': {} })] }, secrets: [{}] }),
    patch('unkeyed, with a reset', { metadata: { managedFields: [{}] }, secrets: [{}] }),
    patch('unkeyed', { secrets: [{}] }, ''),
    patch('still unkeyed', { metadata: { labels: { a: 'b' } } }, ''),
    { name: 'apply', method: 'PATCH', path: `${path}/a?fieldManager=applier`, headers: { 'content-type': 'application/apply-patch+yaml' }, body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'a' } }, project: owners },
    patch('keyed again', { secrets: [{ name: 'y' }] }, ''),
    patch('afterwards', { metadata: { labels: { c: 'd' } } }, ''),
  ],
};
