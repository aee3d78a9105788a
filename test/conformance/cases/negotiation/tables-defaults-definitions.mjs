// Tables of StorageClasses with several defaults, and of CustomResourceDefinitions.
const headers = { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' };
const S = '/apis/storage.k8s.io/v1/storageclasses';
const D = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const names = ({ rows }) => rows.map(({ cells }) => cells[0]);
const storageClass = (name, isDefault) => ({ name, path: S, compare: 'status', body: { metadata: { name: `${name}-{u}`, labels: { case: '{u}' }, annotations: { 'storageclass.kubernetes.io/is-default-class': isDefault } }, provisioner: 'example.com/p' } });
const version = (name, served, storage) => ({ name, served, storage, schema: { openAPIV3Schema: { type: 'object' } } });
const NAME = 'things.{u}.example.com';

export default {
  namespace: false,
  steps: [
    // `b` wins whether it is newer than `c` or as old.
    storageClass('c', 'true'),
    storageClass('b', 'true'),
    storageClass('a', 'false'),
    { name: 'list', path: `${S}?labelSelector=case={u}`, headers, project: names },
    { name: 'list of one', path: `${S}?fieldSelector=metadata.name=c-{u}`, headers, project: names },
    { name: 'one', path: `${S}/b-{u}`, headers, project: names },
    { name: 'watch', watch: `${S}?watch=1&fieldSelector=metadata.name=b-{u}`, headers, events: 1, project: ({ object }) => names(object) },
    { name: 'definition', path: D, compare: 'status', body: { metadata: { name: NAME }, spec: { group: '{u}.example.com', scope: 'Namespaced', names: { plural: 'things', kind: 'Thing', shortNames: ['th', 'tg'] }, versions: [version('v2', true, false), version('v1', true, true), version('v3', false, false)] } } },
    { name: 'established', path: `/apis/{u}.example.com/v1/things`, compare: 'status', retryUntil: ({ status }) => status === 200 },
    { name: 'definition table', path: `${D}/${NAME}`, headers, project: ({ columnDefinitions, rows }) => [columnDefinitions.map(({ description, ...column }) => column), rows[0].cells] },
    { name: 'no definitions', path: `${D}?labelSelector=case={u}`, headers, pick: ['rows'] },
  ],
  cleanup: [{ method: 'DELETE', path: `${S}?labelSelector=case={u}` }, { method: 'DELETE', path: `${D}/${NAME}` }],
};
