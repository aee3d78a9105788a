// The PodCertificateRequests that a node may create and read.
import { fixedKey, stubRequest } from '../../x509.mjs';

const N = '/api/v1/namespaces/{ns}';
const R = '/apis/certificates.k8s.io/v1/namespaces/{ns}/podcertificaterequests';
const RBAC = '/apis/rbac.authorization.k8s.io/v1/namespaces/{ns}';
const as = { user: 'system:node:n-{u}', groups: ['system:nodes'] };
const brief = (body) => (body.kind === 'Status' ? body : body.kind);
const volumes = [{ name: 'v', projected: { sources: [{ podCertificate: { signerName: 'example.com/s', keyType: 'ED25519', keyPath: 'k' } }] } }];
const pod = (name, spec, metadata) => ({ name: `pod ${name}`, path: `${N}/pods`, compare: 'status', save: { [name]: 'metadata.uid' }, body: { metadata: { name, ...metadata }, spec: { nodeName: 'n-{u}', containers: [{ name: 'c', image: 'i' }], ...spec } } });
const spec = { signerName: 'example.com/s', podName: 'mine', podUID: '{mine}', serviceAccountName: 'default', serviceAccountUID: '{account}', nodeName: 'n-{u}', nodeUID: '{node}', stubPKCS10Request: stubRequest(fixedKey(1)).toString('base64') };
const create = (name, changes, more) => ({ name, path: R, as, body: { metadata: { name }, spec: { ...spec, ...changes } }, project: brief, ...more });
const request = (name, method, path, more) => ({ name, method, path: R + path, as, project: brief, ...more });
const succeeds = { retryUntil: ({ status }) => status < 300 };
const grant = (name, rule) => [
  { name: `role ${name}`, path: `${RBAC}/roles`, body: { metadata: { name }, rules: [{ apiGroups: ['certificates.k8s.io'], ...rule }] }, compare: 'status' },
  { name: `binding ${name}`, path: `${RBAC}/rolebindings`, body: { metadata: { name }, roleRef: { kind: 'Role', name }, subjects: [{ kind: 'User', name: as.user }] }, compare: 'status' },
];

export default {
  since: '1.37',
  steps: [
    create('no-node', { nodeUID: 'x' }),
    { name: 'account', path: `${N}/serviceaccounts`, body: { metadata: { name: 'default' } }, save: { account: 'metadata.uid' }, compare: 'status' },
    { name: 'node', path: '/api/v1/nodes', body: { metadata: { name: 'n-{u}' } }, save: { node: 'metadata.uid' }, compare: 'status' },
    pod('other', { nodeName: 'o-{u}' }),
    pod('mirror', {}, { annotations: { 'kubernetes.io/config.mirror': 'h' } }),
    pod('mine', { volumes }),
    create('own', {}, succeeds),
    create('other-node', { nodeName: 'o-{u}' }),
    create('node-uid', { nodeUID: 'x' }),
    create('no-pod', { podName: 'missing' }),
    create('pod-uid', { podUID: 'x' }),
    create('other-pod', { podName: 'other', podUID: '{other}' }),
    create('mirror-pod', { podName: 'mirror', podUID: '{mirror}' }),
    create('other-account', { serviceAccountName: 'other' }),
    create('account-uid', { serviceAccountUID: 'x' }),
    create('other-signer', { signerName: 'example.com/t' }),
    ...grant('signer', { resources: ['example.com:t'], resourceNames: ['default'], verbs: ['request-serviceaccounts-podcertificate-signer'] }),
    create('authorized-signer', { signerName: 'example.com/t' }, succeeds),
    create('foreign', { nodeName: 'o-{u}' }, { as: undefined }),
    request('get', 'GET', '/own', succeeds),
    request('get of another node', 'GET', '/foreign'),
    request('get the status', 'GET', '/own/status'),
    request('list', 'GET', ''),
    request('list its own', 'GET', '?fieldSelector=spec.nodeName=n-{u}'),
    request('list of another node', 'GET', '?fieldSelector=spec.nodeName=o-{u}'),
    request('delete', 'DELETE', '/own'),
    ...grant('delete', { resources: ['podcertificaterequests'], verbs: ['delete'] }),
    request('delete with a role', 'DELETE', '/own', { retryUntil: ({ body }) => !body.message?.includes('cannot delete') }),
    { name: 'delete the account', method: 'DELETE', path: `${N}/serviceaccounts/default`, compare: 'status' },
    create('no-account', { maxExpirationSeconds: 1 }, { retryUntil: ({ status }) => status === 500 }),
  ],
  cleanup: [{ method: 'DELETE', path: '/api/v1/nodes/n-{u}' }],
};
