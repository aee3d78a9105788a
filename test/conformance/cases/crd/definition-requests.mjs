// Definitions as a table, their warnings about sets on an update, and the preconditions of their deletion.
import { cleanup, crd, crds, group, merge } from '../../widgets.mjs';

const own = `${crds}/widgets.${group}`;
const set = (items) => ({ type: 'array', 'x-kubernetes-list-type': 'set', items });
const ofObjects = set({ type: 'object', 'x-kubernetes-map-type': 'atomic' });
const ofLists = set({ type: 'array', items: { type: 'string' } });
const version = (name, properties, more) => ({ name, served: true, storage: false, schema: { openAPIV3Schema: { type: 'object', properties } }, ...more });
const versions = (properties) => [version('v2', {}), version('v1', properties, { storage: true }), version('v10', {}), version('v3', {}, { served: false })];
const update = (name, properties) => ({ name, method: 'PATCH', path: `${own}?dryRun=All`, headers: merge, body: { spec: { versions: versions(properties) } }, project: (b) => b.message ?? b.kind });
const table = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };
const cells = (b) => b.message ?? [b.columnDefinitions.map(({ name, type, format, priority }) => [name, type, format, priority]), b.rows.map((row) => row.cells)];
const remove = (name, preconditions) => ({ name, method: 'DELETE', path: own, body: { preconditions }, project: (b) => [b.message.replace(/meta: .*/, 'meta: OWN'), b.details] });
export default {
  namespace: false,
  steps: [
    { name: 'create', path: crds, body: crd({ names: { plural: 'widgets', kind: 'Widget', shortNames: ['w{u}', 'a{u}'] }, versions: versions({ a: ofObjects }) }), compare: 'status' },
    { name: 'established', quiet: true, path: own, project: (b) => b.status.conditions?.some((c) => c.type === 'Established' && c.status === 'True'), retryUntil: (a) => a.body },
    update('a known warning', { a: ofObjects, b: ofObjects }),
    update('a new warning', { a: ofObjects, b: { type: 'object', additionalProperties: { type: 'array', items: ofLists } }, c: { type: 'string', format: 'odd' } }),
    { name: 'both warnings', path: `${crds}?dryRun=All`, body: crd({ names: { plural: 'others', kind: 'Other' }, versions: versions({ a: ofObjects, b: ofLists }) }, {}, {}, { name: `others.${group}` }), compare: 'status' },
    { name: 'table', path: own, headers: table, project: cells },
    { name: 'table of a list', path: `${crds}?fieldSelector=metadata.name=widgets.${group}`, headers: table, project: cells },
    { name: 'table of the status', path: `${own}/status`, headers: table, project: cells },
    remove('another uid', { uid: 'other' }),
    remove('another version', { resourceVersion: '1' }),
  ],
  cleanup,
};
