// The option to delete an object that cannot be read from storage, given for objects that can.
import { cleanup, crds, define, group, obj, path as widgets } from '../../widgets.mjs';

const OPTION = 'ignoreStoreReadErrorWithClusterBreakingPotential';
const ns = '/api/v1/namespaces/{ns}';
const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/{ns}';
const told = (b) => (b.code >= 400 ? b : b.kind);
const create = (path, name, more) => ({ name: `create ${name}`, quiet: true, path, body: { metadata: { name }, ...more }, compare: 'status' });
const remove = (name, path, options = {}, more = {}) => ({ name, method: 'DELETE', path, body: { [OPTION]: true, ...options }, project: told, ...more });
const dry = { dryRun: ['All'] };
const grant = (user, verbs) => [
  create(`${rbac}/roles`, user, { rules: [{ apiGroups: [''], resources: ['configmaps'], verbs }] }),
  create(`${rbac}/rolebindings`, user, { roleRef: { kind: 'Role', name: user }, subjects: [{ kind: 'User', name: user }] }),
  { name: `${user} may`, quiet: true, method: 'DELETE', path: `${ns}/configmaps/none`, as: { user }, compare: 'status', retryUntil: (a) => a.status === 404 },
];
const conflicts = { propagationPolicy: 'Background', orphanDependents: false, gracePeriodSeconds: 0, preconditions: {} };
export default {
  steps: [
    create(`${ns}/configmaps`, 'a'),
    ...grant('ann', ['delete']),
    ...grant('bob', ['delete', 'unsafe-delete-ignore-read-errors']),
    remove('dry run', `${ns}/configmaps/a`, dry),
    remove('false', `${ns}/configmaps/a`, { ...dry, [OPTION]: false, gracePeriodSeconds: 0 }),
    ...Object.entries(conflicts).map(([key, value]) => remove(`with ${key}`, `${ns}/configmaps/a`, { ...dry, [key]: value })),
    remove('with all', `${ns}/configmaps/a`, { ...conflicts, dryRun: ['x'] }),
    ...['true', 'false', '', '0', 'x'].map((value) => ({ method: 'DELETE', path: `${ns}/configmaps/a?dryRun=All&${OPTION}=${value}`, project: told })),
    { method: 'DELETE', path: `${ns}/configmaps/a?dryRun=All&${OPTION}=true&gracePeriodSeconds=1`, project: told },
    remove('without the verb', `${ns}/configmaps/a`, dry, { as: { user: 'ann' } }),
    remove('missing, without the verb', `${ns}/configmaps/none`, dry, { as: { user: 'ann' } }),
    remove('with the verb', `${ns}/configmaps/a`, dry, { as: { user: 'bob' } }),
    remove('missing', `${ns}/configmaps/none`),
    remove('a collection', `${ns}/configmaps`, dry),
    remove('a collection, with a policy', `${ns}/configmaps`, { ...dry, propagationPolicy: 'Orphan' }),
    remove('readable', `${ns}/configmaps/a`),
    remove('a role', `${rbac}/roles/ann`, dry),
    remove('a missing role binding', `${rbac}/rolebindings/none`, dry),
    remove('a namespace', ns, dry),
    ...[`${ns}/services`, `${ns}/pods`, '/apis/batch/v1/namespaces/{ns}/jobs', '/apis/scheduling.k8s.io/v1/priorityclasses', '/apis/apiregistration.k8s.io/v1/apiservices', '/apis/rbac.authorization.k8s.io/v1/clusterroles', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings'].map((path) => remove(`missing in ${path}`, `${path}/none`)),
    ...define({ type: 'object' }),
    { quiet: true, path: widgets, body: obj(), compare: 'status' },
    remove('a custom resource', `${widgets}/a`, dry),
    remove('a definition', `${crds}/widgets.${group}`, dry),
  ],
  cleanup,
};
