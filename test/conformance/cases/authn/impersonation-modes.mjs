// A refused impersonation is worded for the mode that last succeeded for the requestor, or else for the first that applies.
const g = 'rbac.authorization.k8s.io', rbac = `/apis/${g}/v1`, K = 'authentication.k8s.io';
const U = 'Impersonate-User';
const accounts = ['editor', 'legacy', 'both', 'broken'];
const subjects = (name) => [{ kind: 'ServiceAccount', name, namespace: '{ns}' }];
const post = (name, path, body) => ({ name, path, body, compare: 'status' });
const grant = (name, rules) => [
  post(`role ${name}`, `${rbac}/clusterroles`, { metadata: { name: `${name}-{u}` }, rules }),
  post(`binding ${name}`, `${rbac}/clusterrolebindings`, { metadata: { name: `${name}-{u}` }, roleRef: { apiGroup: g, kind: 'ClusterRole', name: `${name}-{u}` }, subjects: subjects(name) }),
];
const as = (account, name, headers) => ({ name: `${account}: ${name}`, path: `/apis/${K}/v1/selfsubjectreviews`, body: {}, anonymous: true, headers: { authorization: `Bearer {${account}}`, ...headers }, project: (b) => (b.kind === 'Status' ? b : b.status) });
const refused = {
  user: { [U]: 'eve' },
  node: { [U]: 'system:node:other' },
  'node with a group': { [U]: 'system:node:other', 'Impersonate-Group': 'system:nodes' },
  'foreign account': { [U]: 'system:serviceaccount:other:x' },
  'foreign account with a uid': { [U]: 'system:serviceaccount:other:x', 'Impersonate-Uid': '1' },
  'account in an invalid namespace': { [U]: 'system:serviceaccount:a.b:x' },
  'invalid node': { [U]: 'system:node:a..b' },
  'user with a group': { [U]: 'ann', 'Impersonate-Group': 'system:masters' },
  'user with an upper-case extra': { [U]: 'ann', 'Impersonate-Extra-example.com%2f%41': 'v' },
};
const refusals = (account, when) => Object.entries(refused).map(([name, headers]) => as(account, `${name} ${when}`, headers));
const review = (account, resourceAttributes) => ({ name: `rights of ${account}`, quiet: true, path: '/apis/authorization.k8s.io/v1/subjectaccessreviews', body: { spec: { user: `system:serviceaccount:{ns}:${account}`, resourceAttributes } }, project: (b) => b.status, retryUntil: (a) => a.body.allowed });
const legacyUser = (name) => ({ apiGroups: [''], resources: ['users'], resourceNames: [name], verbs: ['impersonate'] });
export default {
  steps: [
    ...accounts.flatMap((name) => [post(`account ${name}`, '/api/v1/namespaces/{ns}/serviceaccounts', { metadata: { name } }), { ...post(`token ${name}`, `/api/v1/namespaces/{ns}/serviceaccounts/${name}/token`, { spec: {} }), save: { [name]: 'status.token' } }]),
    post('binding broken', `${rbac}/clusterrolebindings`, { metadata: { name: 'broken-{u}' }, roleRef: { apiGroup: g, kind: 'ClusterRole', name: 'none' }, subjects: subjects('broken') }),
    post('role editor', `${rbac}/namespaces/{ns}/roles`, { metadata: { name: 'editor' }, rules: [{ apiGroups: [''], resources: ['serviceaccounts'], verbs: ['impersonate'] }] }),
    post('binding editor', `${rbac}/namespaces/{ns}/rolebindings`, { metadata: { name: 'editor' }, roleRef: { apiGroup: g, kind: 'Role', name: 'editor' }, subjects: subjects('editor') }),
    ...grant('legacy', [legacyUser('ann')]),
    ...grant('both', [legacyUser('bob'), legacyUser('system:node:n'), { apiGroups: [K], resources: ['users', 'nodes'], resourceNames: ['ann', 'n'], verbs: ['impersonate:user-info', 'impersonate:arbitrary-node'] }, { apiGroups: [K], resources: ['selfsubjectreviews'], verbs: ['impersonate-on:user-info:create', 'impersonate-on:arbitrary-node:create'] }]),
    review('editor', { verb: 'impersonate', resource: 'serviceaccounts', namespace: '{ns}' }),
    review('both', { verb: 'impersonate', resource: 'users', name: 'bob' }),
    ...accounts.flatMap((account) => refusals(account, 'at first')),
    as('editor', 'own account', { [U]: 'system:serviceaccount:{ns}:x' }),
    ...refusals('editor', 'after legacy'),
    as('legacy', 'ann', { [U]: 'ann' }),
    ...refusals('legacy', 'after legacy'),
    as('both', 'a node, which both modes allow', { [U]: 'system:node:n' }),
    as('both', 'bob', { [U]: 'bob' }),
    ...refusals('both', 'after legacy'),
    as('both', 'a node after legacy', { [U]: 'system:node:n' }),
    as('both', 'ann', { [U]: 'ann' }),
    ...refusals('both', 'after constrained'),
  ],
  cleanup: ['legacy', 'both', 'broken'].flatMap((name) => ['clusterrolebindings', 'clusterroles'].map((kind) => ({ method: 'DELETE', path: `${rbac}/${kind}/${name}-{u}` }))),
};
