// JSON patch operations whose path or source is the whole document, for a built-in and a custom resource.
import { cleanup, define, group, jsonp, obj, path as widgets } from '../../widgets.mjs';

const maps = '/api/v1/namespaces/{ns}/configmaps';
const shown = (b) => (b.code ? [b.reason, b.message.replace(/Invalid value: "\{.*\}": /, 'Invalid value: OBJECT: '), b.details?.causes?.length] : [b.kind, b.data, b.metadata.labels]);
function steps(path, type) {
  const whole = (metadata, more) => ({ ...type, metadata: { name: 'a', ...metadata }, data: { k: 'new' }, ...more });
  const patch = (name, ...body) => ({ name: `${type.kind}: ${name}`, method: 'PATCH', path: `${path}/a?dryRun=All`, headers: jsonp, body, project: shown });
  const replace = (value) => ({ op: 'replace', path: '', value });
  return [
    { quiet: true, path, body: whole({}, { data: { k: 'v' } }), save: { rv: 'metadata.resourceVersion' }, compare: 'status' },
    ...['add', 'replace', 'test'].flatMap((op) => [
      patch(`${op} an object`, { op, path: '', value: whole({ resourceVersion: '{rv}' }) }),
      ...[{}, [], [1], 'text', 5, true, null].map((value) => patch(`${op} ${JSON.stringify(value)}`, { op, path: '', value })),
      patch(`${op} without a path`, { op, value: whole() }),
      patch(`${op} at a slash`, { op, path: '/', value: 'x' }),
    ]),
    patch('add without a value', { op: 'add', path: '' }),
    patch('remove', { op: 'remove', path: '' }),
    ...['move', 'copy'].flatMap((op) => [['', '/data'], ['/data', ''], ['', '']].map(([from, to]) => patch(`${op} from "${from}" to "${to}"`, { op, from, path: to }))),
    patch('no version', replace(whole())),
    patch('an old version', replace(whole({ resourceVersion: '1' }))),
    patch('another name', replace(whole({ name: 'b', resourceVersion: '{rv}' }))),
    patch('another uid', replace(whole({ uid: 'other', resourceVersion: '{rv}' }))),
    patch('no metadata', replace({ ...type })),
    patch('no kind', replace({ apiVersion: type.apiVersion, metadata: { name: 'a' } })),
    patch('no apiVersion', replace({ kind: type.kind, metadata: { name: 'a', resourceVersion: '{rv}' } })),
    patch('no type', replace({ data: { k: 'new' }, metadata: { name: 'a' } })),
    patch('an empty apiVersion', replace(whole({}, { apiVersion: '' }))),
    patch('an empty kind', replace(whole({}, { kind: '' }))),
    patch('another kind', replace(whole({ resourceVersion: '{rv}' }, { kind: 'Secret', data: {} }))),
    patch('another version', replace(whole({ resourceVersion: '{rv}' }, { apiVersion: 'v9' }))),
    patch('then add', replace(whole({ resourceVersion: '{rv}' })), { op: 'add', path: '/data/more', value: 'x' }),
    patch('then test', replace(whole({ resourceVersion: '{rv}' })), { op: 'test', path: '', value: whole({ resourceVersion: '{rv}' }) }),
    patch('through a list', replace([]), { op: 'add', path: '/-', value: 1 }, { op: 'test', path: '', value: [1] }, replace(whole({ resourceVersion: '{rv}' }))),
    patch('a pointer without a slash', { op: 'add', path: 'data', value: {} }),
    patch('a pointer with text before its slash', { op: 'add', path: 'x/data', value: { k: 'new' } }),
  ];
}
export default {
  steps: [
    ...steps(maps, { apiVersion: 'v1', kind: 'ConfigMap' }),
    ...define({ type: 'object', properties: { data: { type: 'object', additionalProperties: { type: 'string' } } } }),
    ...steps(widgets, { apiVersion: `${group}/v1`, kind: obj().kind }),
  ],
  cleanup,
};
