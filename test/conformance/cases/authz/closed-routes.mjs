// A request is served only as what it was authorized as: odd scopes, legacy prefixes, empty segments, escapes and selectors.
const g = 'rbac.authorization.k8s.io';
const rbac = `/apis/${g}/v1`;
const admission = '/apis/admissionregistration.k8s.io/v1';
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const N = '/api/v1/namespaces/{ns}';
const C = '/apis/r{u}.example.com/v1';
const create = (path, name, more) => ({ name: `create ${path} ${name}`, path, body: { metadata: { name }, ...more }, compare: 'status' });
const grant = (user, rule) => [
  create(`${rbac}/namespaces/{ns}/roles`, user, { rules: [{ apiGroups: ['*'], ...rule }] }),
  create(`${rbac}/namespaces/{ns}/rolebindings`, user, { roleRef: { apiGroup: g, kind: 'Role', name: user }, subjects: [{ apiGroup: g, kind: 'User', name: user }] }),
];
const summary = (body) => body.items?.map((item) => item.metadata.name) ?? body.metadata?.name ?? body;
const ask = (user, method, path, more) => ({ name: `${user ?? 'admin'} ${method} ${path}`, method, path, ...(user && { as: { user } }), project: summary, ...more });
const watch = (path) => ({ watch: path, events: 1, keep: (event) => event.type !== 'BOOKMARK', project: (event) => event.object.metadata.name });
const thing = (name) => ({ ...create(`${C}/namespaces/{ns}/things`, name, { apiVersion: 'r{u}.example.com/v1', kind: 'Thing' }), retryUntil: (a) => a.status === 201 });
const merge = { headers: { 'content-type': 'application/merge-patch+json' }, body: { metadata: { labels: { a: 'b' } } } };

export default {
  steps: [
    create(crds, 'things.r{u}.example.com', { spec: { group: 'r{u}.example.com', scope: 'Namespaced', names: { plural: 'things', kind: 'Thing' }, versions: [{ name: 'v1', served: true, storage: true, subresources: { status: {} }, schema: { openAPIV3Schema: { type: 'object' } } }] } }),
    create('/api/v1/namespaces', 'other-{u}'),
    create('/api/v1/nodes', 'n-{u}'),
    create(`${N}/serviceaccounts`, 'default'),
    create(`${N}/pods`, 'p', { spec: { containers: [{ name: 'c', image: 'i' }] } }),
    create(`${N}/configmaps`, 'a'),
    create(`${N}/configmaps`, 'b'),
    ...grant('owner', { resources: ['*'], verbs: ['*'] }),
    ...grant('pods', { resources: ['pods'], verbs: ['*'] }),
    ...grant('watcher', { resources: ['*'], verbs: ['watch'] }),
    ...grant('named', { resources: ['configmaps'], resourceNames: ['b'], verbs: ['list'] }),
    create(`${admission}/validatingadmissionpolicies`, 'proxy-{u}', { spec: { matchConstraints: { resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CONNECT'], resources: ['pods/proxy'] }] }, validations: [{ expression: 'request.namespace != "{ns}"', messageExpression: '"path " + object.?path.orValue("none")' }] } }),
    create(`${admission}/validatingadmissionpolicybindings`, 'proxy-{u}', { spec: { policyName: 'proxy-{u}', validationActions: ['Deny'] } }),
    thing('a'),
    thing('b'),
    ask('owner', 'GET', `${N}/pods/p/proxy/admin`, { retryUntil: (a) => a.status === 422 }),

    ask('owner', 'GET', `${N}/namespaces`),
    ask('owner', 'POST', `${N}/namespaces`, { body: { metadata: { name: 'new-{u}' } } }),
    ask('owner', 'PATCH', `${N}/namespaces/other-{u}`, merge),
    ask('owner', 'PATCH', `${N}/namespaces/other-{u}/status`, merge),
    ask('owner', 'PUT', `${N}/namespaces/other-{u}/finalize`, { body: { metadata: { name: 'other-{u}' } } }),
    ask('owner', 'DELETE', `${N}/namespaces/other-{u}`),
    { name: 'the other namespace is untouched', path: '/api/v1/namespaces/other-{u}', pick: ['metadata.labels', 'spec', 'status'] },
    ...['nodes', 'nodes/n-{u}', 'namespaces', 'namespaces/other-{u}', 'pods/p/status', 'pods/p/log', 'pods/p/exec'].map((path) => ask('watcher', 'GET', `/api/v1/watch/namespaces/{ns}/${path}?timeoutSeconds=1`)),
    ask('watcher', 'GET', `${rbac}/watch/namespaces/{ns}/clusterrolebindings/cluster-admin?timeoutSeconds=1`),
    ask('watcher', 'POST', '/api/v1/watch/namespaces/{ns}/pods/p/proxy/x'),
    ask('watcher', 'DELETE', '/api/v1/watch/namespaces/{ns}/pods/p'),
    ...['exec?command=date', 'attach', 'portforward', 'proxy/x', 'log'].map((path) => ask('pods', 'GET', `/api/v1/proxy/namespaces/{ns}/pods/p/${path}`)),
    ...['pods/p//exec', 'pods/p%2Fexec'].map((path) => ask('pods', 'GET', `${N}/${path}`)),

    ...['', '/', '/%61dmin', '%2Fadmin', '//admin', '///admin//', '/a%252Fb'].map((path) => ask('owner', 'GET', `${N}/pods/p/proxy${path}`)),
    ask('owner', 'GET', `${N}/%70ods/p/%70roxy/admin?path=/other`),
    ...['proxy/x', 'exec'].map((path) => ask('owner', 'POST', `${N}/pods/p/${path}?dryRun=All`)),

    ...['status', 'log', 'exec', 'proxy/x'].map((path) => ask(undefined, 'GET', `${N}/pods//${path}`)),
    ...['/api/v1/namespaces//pods/p', '/api/v1/namespaces//nodes', '/api/v1/namespaces//status', '/apis//v1/namespaces/{ns}/pods', '/api/v1/watch/componentstatuses', '/api/v1/componentstatuses?watch=1'].map((path) => ask(undefined, 'GET', path)),
    ...['things/a/status/more', 'things/a//more', 'things//status', 'things/a/scale'].map((path) => ask('owner', 'GET', `${C}/namespaces/{ns}/${path}`)),
    ask('owner', 'GET', `${C}/proxy/namespaces/{ns}/things/a/status`),

    ...['metadata.name=b', 'metadata.name=b,metadata.name=a', 'metadata.name=c,metadata.name=b', 'metadata.name!=a%5C,metadata.name=b', 'metadata.name=b,x', 'metadata.name=b&limit=x', 'metadata.name=b&labelSelector=(', 'metadata.name=b&fieldSelector=metadata.name=a'].map((selector) => ask('named', 'GET', `${N}/configmaps?fieldSelector=${selector}`)),
    watch(`${C}/watch/things/b`),
    watch(`${C}/watch/things/b?fieldSelector=metadata.name!=b`),
    watch('/api/v1/watch/namespaces/{ns}/configmaps/b?fieldSelector=metadata.namespace={ns}'),
  ],
  cleanup: [`${admission}/validatingadmissionpolicybindings/proxy-{u}`, `${admission}/validatingadmissionpolicies/proxy-{u}`, `${crds}/things.r{u}.example.com`, '/api/v1/nodes/n-{u}', '/api/v1/namespaces/other-{u}'].map((path) => ({ method: 'DELETE', path })),
};
