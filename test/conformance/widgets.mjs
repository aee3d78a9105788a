// What cases about definitions share: a definition of widgets in a group of the case's own, and objects of it.
export const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
export const group = '{u}.example.com';
export const path = `/apis/${group}/v1/namespaces/{ns}/widgets`;
export const merge = { 'content-type': 'application/merge-patch+json' };
export const applyType = { 'content-type': 'application/apply-patch+yaml' };
export const jsonp = { 'content-type': 'application/json-patch+json' };

/** What a refusal says, or that there was none: the code is compared anyway. */
const told = (body) => (body.code ? body.message : 'ok');

/** A definition: `spec` and `version` go over what is usual there, `schema` is that of version v1. */
export const crd = (spec = {}, version = {}, schema = { type: 'object' }, metadata = {}) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `widgets.${group}`, ...metadata },
  spec: {
    group,
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget' },
    versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema }, ...version }],
    ...spec,
  },
});

/** Steps that try a definition, or one whose objects have that schema as `spec`, without storing it. */
export const tryCrd = (name, body) => ({ name, path: `${crds}?dryRun=All`, body, project: told });
export const trySchema = (name, spec, more = {}) =>
  tryCrd(name, crd({}, {}, { type: 'object', properties: { spec }, ...more }));

/** Steps that define widgets and wait until they are served. */
export const define = (schema, version = {}, spec = {}) => [
  { name: 'define', path: crds, body: crd(spec, version, schema), project: told },
  { name: 'served', quiet: true, path, compare: 'status', retryUntil: (a) => a.status === 200 },
  { quiet: true, sleepMs: 300, path, compare: 'status' },
];
export const cleanup = [{ method: 'DELETE', path: `${crds}/widgets.${group}` }];

export const obj = (more, name = 'a') => ({ apiVersion: `${group}/v1`, kind: 'Widget', metadata: { name }, ...more });
/** A step that tries a widget without storing it. */
export const make = (name, more) => ({ name, path: `${path}?dryRun=All`, body: obj(more) });
