// Whether webhooks are called for token and access reviews, and the warnings about rules that name them.
const api = '/apis/admissionregistration.k8s.io/v1';
const rule = (apiGroups, resources) => ({ apiGroups, apiVersions: ['*'], operations: ['CREATE'], resources });
const groups = ['authorization.k8s.io', 'authentication.k8s.io'];
// The webhooks apply only to this label and to the user of this case. Their Service does not exist, so every call fails.
const labels = { case: '{u}' };
const hook = (name, rules) => ({ name: `${name}.example.com`, rules, matchConditions: [{ name: 'own', expression: 'request.userInfo.username == "user-{u}" || object.metadata.?labels.?case.orValue("") == "{u}"' }], sideEffects: 'None', admissionReviewVersions: ['v1'], clientConfig: { service: { namespace: '{ns}', name: 'none' } } });
const webhooks = [
  hook('a', [rule([''], ['configmaps']), rule([...groups, groups[0]], ['tokenreviews', 'selfsubjectreviews', 'selfsubjectaccessreviews', 'selfsubjectrulesreviews'])]),
  hook('b', [rule(['*'], ['tokenreviews']), rule([groups[1]], ['*']), rule([groups[1]], ['tokenreviews/*', 'tokenreviews'])]),
];
const outcome = (b) => (b.code ? b.message.replace(/(failed calling webhook).*/, '$1') : 'accepted');
const as = { user: 'user-{u}' };
const configMap = { path: '/api/v1/namespaces/{ns}/configmaps?dryRun=All', body: { metadata: { name: 'c', labels } }, project: outcome };
const kinds = ['validatingwebhookconfigurations', 'mutatingwebhookconfigurations'];
export default {
  steps: kinds.flatMap((kind) => [
    { name: `create ${kind}`, path: `${api}/${kind}`, body: { metadata: { name: 'w-{u}' }, webhooks }, compare: 'status' },
    { name: 'update', method: 'PATCH', path: `${api}/${kind}/w-{u}`, headers: { 'content-type': 'application/merge-patch+json' }, body: { metadata: { labels: { a: 'b' } } }, compare: 'status' },
    { name: 'in force', quiet: true, ...configMap, retryUntil: (a) => a.status === 500 },
    { name: 'who am I', as, path: '/apis/authentication.k8s.io/v1/selfsubjectreviews', body: {}, project: outcome },
    { name: 'can I', as, path: '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', body: { spec: { nonResourceAttributes: { path: '/', verb: 'get' } } }, project: outcome },
    { name: 'my rules', as, path: '/apis/authorization.k8s.io/v1/selfsubjectrulesreviews', body: { spec: { namespace: '{ns}' } }, project: outcome },
    { name: 'delete', method: 'DELETE', path: `${api}/${kind}/w-{u}`, compare: 'status' },
    { name: 'lifted', quiet: true, ...configMap, retryUntil: (a) => a.status === 201 },
  ]),
  cleanup: kinds.map((kind) => ({ method: 'DELETE', path: `${api}/${kind}/w-{u}` })),
};
