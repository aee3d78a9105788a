// Rules that 1.37 enforces declaratively: their wording, their place among other errors, and what stops them.
const merge = { 'content-type': 'application/merge-patch+json' };
const inNamespace = (api, resource) => `${api}/namespaces/{ns}/${resource}`;
const create = (name, path, body) => ({ name, path, body: { metadata: { name: 'a-{u}' }, ...body } });
const patch = (name, path, body) => ({ name, method: 'PATCH', path: `${path}/a-{u}`, headers: merge, body });
const setUp = (path, body) => ({ ...create(`create ${path}`, path, body), compare: 'status' });
const remove = (path) => ({ method: 'DELETE', path: `${path}/a-{u}` });

const slices = inNamespace('/apis/discovery.k8s.io/v1', 'endpointslices');
const controllers = inNamespace('/api/v1', 'replicationcontrollers');
const bindings = inNamespace('/apis/rbac.authorization.k8s.io/v1', 'rolebindings');
const budgets = inNamespace('/apis/policy/v1', 'poddisruptionbudgets');
const runtimes = '/apis/node.k8s.io/v1/runtimeclasses';
const levels = '/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations';
const attachments = '/apis/storage.k8s.io/v1/volumeattachments';
const template = { metadata: { labels: { a: 'b' } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
const attachment = { attacher: 'a.example.com', nodeName: 'n', source: { persistentVolumeName: 'v' } };
const condition = { type: 'A', status: 'True', reason: 'A', message: '', lastTransitionTime: '2020-01-01T00:00:00Z' };
const owner = { apiVersion: 'v1', kind: 'Pod', name: 'a', uid: 'a' };
const owners = [owner, { ...owner, apiVersion: '', uid: '' }, { ...owner, apiVersion: 'a/b/c', uid: 'b' }, { ...owner, kind: 'Event', uid: 'c' }];
const legacy = { key: 'pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match', operator: 'Exists' };

export default {
  steps: [
    create('come last', slices, { addressType: 'IPv5', endpoints: [{ addresses: [], hostname: 'A' }, { addresses: Array(101).fill('10.0.0.1') }] }),
    setUp(slices, { addressType: 'IPv4', endpoints: [] }),
    patch('an immutable field stops its other rules', slices, { addressType: 'IPv5' }),
    create('a controller', controllers, { metadata: { name: 'A_' }, spec: { replicas: -1, minReadySeconds: -1, selector: { a: 'c' }, template } }),
    create('a long handler', runtimes, { handler: 'x'.repeat(64) }),
    setUp(runtimes, { handler: 'a' }),
    patch('a changed handler', runtimes, { handler: 'B' }),
    patch('an update validates the whole class', runtimes, { overhead: { podFixed: { cpu: '-1' } }, scheduling: { tolerations: [{ operator: 'Equal' }] } }),
    create('a member that the type forbids', levels, { spec: { type: 'Limited', exempt: {}, limited: { limitResponse: { type: 'Reject', queuing: {} } } } }),
    create('a member that the type requires', levels, { spec: { type: 'Limited' } }),
    create('an attacher', attachments, { spec: { ...attachment, attacher: `${'X'.repeat(63)}_` } }),
    setUp(attachments, { spec: attachment }),
    patch('a changed attachment', attachments, { spec: { attacher: '' } }),
    { ...patch('a long attach error', attachments, { status: { attachError: { message: 'x'.repeat(1025) } } }), path: `${attachments}/a-{u}/status` },
    setUp(bindings, { roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'a' } }),
    patch('an alpha rule stops the rules below it', bindings, { roleRef: { name: '' }, subjects: [{ kind: 'User', name: '' }] }),
    patch('an error that is found three times', bindings, { metadata: { finalizers: ['a_'] } }),
    create('owner references', inNamespace('/api/v1', 'configmaps'), { metadata: { name: 'a', ownerReferences: owners } }),
    { ...create('the legacy label of a budget', budgets, { spec: { selector: { matchLabels: { a: 'b' }, matchExpressions: [legacy] } } }), pick: ['spec'] },
    { ...patch('conditions', budgets, { status: { conditions: [condition, condition, { ...condition, type: '', status: '' }] } }), path: `${budgets}/a-{u}/status` },
  ],
  cleanup: [remove(runtimes), remove(attachments)],
};
