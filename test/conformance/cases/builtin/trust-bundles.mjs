// ClusterTrustBundles, and who may attest for a signer.
import { certificate, fixedKey, pem } from '../../x509.mjs';

const B = '/apis/certificates.k8s.io/v1/clustertrustbundles';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const merge = { 'content-type': 'application/merge-patch+json' };
const anchor = (seed, ca = true) => certificate(fixedKey(seed), Date.UTC(2026, 0), Date.UTC(2036, 0), { ca });
const SIGNED = 'example.com:s-{u}:a';
const bundle = (name, spec) => ({ metadata: { name, labels: { case: '{u}' } }, spec: { trustBundle: anchor(1), ...spec } });
const signed = bundle(SIGNED, { signerName: 'example.com/s-{u}' });
const patch = (name, body, more) => ({ name, method: 'PATCH', path: `${B}/${SIGNED}`, headers: merge, body, ...more });
const as = { user: 'u-{u}' };
const grant = (name, rule) => [
  { name: `role ${name}`, path: `${RBAC}/clusterroles`, body: { metadata: { name: `${name}-{u}` }, rules: [{ apiGroups: ['certificates.k8s.io'], ...rule }] }, compare: 'status' },
  { name: `binding ${name}`, path: `${RBAC}/clusterrolebindings`, body: { metadata: { name: `${name}-{u}` }, roleRef: { kind: 'ClusterRole', name: `${name}-{u}` }, subjects: [{ kind: 'User', name: as.user }] }, compare: 'status' },
];
const allowed = ({ status }) => status !== 403;

export default {
  since: '1.37',
  namespace: false,
  steps: [
    { name: 'empty', path: B, body: { metadata: { name: 'a:b' } } },
    { name: 'name without the signer', path: B, body: bundle('a', { signerName: 'example.com/s' }) },
    { name: 'bad anchors', path: B, body: bundle('a', { trustBundle: anchor(1, false) + pem('KEY', 'abc') + pem('CERTIFICATE', 'abc') }) },
    { name: 'anchor with headers', path: B, body: bundle('a', { trustBundle: anchor(1).replace('\n', '\na: b\n\n') }) },
    { name: 'repeated anchor', path: B, body: bundle('a', { trustBundle: anchor(1) + anchor(2) + anchor(1) }) },
    ...grant('write', { resources: ['clustertrustbundles'], verbs: ['create', 'patch'] }),
    { name: 'no signer', path: B, body: bundle('plain-{u}'), as, retryUntil: allowed },
    { name: 'may not attest', path: B, body: signed, as },
    { name: 'watch a signer', watch: `${B}?watch=1&fieldSelector=spec.signerName=example.com/s-{u}`, events: 1, during: [{ path: B, body: signed }] },
    patch('finalizers need no attestation', { metadata: { finalizers: ['example.com/f'] } }, { as }),
    patch('labels need one', { metadata: { labels: { a: 'b' } } }, { as }),
    ...grant('attest', { resources: ['signers'], resourceNames: ['example.com/s-{u}'], verbs: ['attest'] }),
    patch('attested', { metadata: { finalizers: null }, spec: { trustBundle: anchor(2) } }, { as, retryUntil: allowed }),
    patch('other signer', { spec: { signerName: 'example.com/other' } }),
    patch('signer removed', { spec: { signerName: null, trustBundle: '' } }),
    { name: 'unconditional', method: 'PUT', path: `${B}/${SIGNED}`, body: signed },
    { name: 'apply', method: 'PATCH', path: `${B}/${SIGNED}?fieldManager=m`, headers: { 'content-type': 'application/apply-patch+yaml' }, body: { apiVersion: 'certificates.k8s.io/v1', kind: 'ClusterTrustBundle', ...signed } },
    { name: 'list', path: `${B}?labelSelector=case={u}&fieldSelector=spec.signerName=` },
    { name: 'protobuf', path: `${B}?labelSelector=case={u}`, headers: { accept: 'application/vnd.kubernetes.protobuf' }, raw: true, project: (text) => text.match(/certificates\.k8s\.io\/\w+/g) },
    { name: 'table', path: `${B}?labelSelector=case={u}`, headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' }, project: ({ rows }) => rows.map(({ cells }) => cells) },
    { name: 'delete', method: 'DELETE', path: `${B}/${SIGNED}` },
  ],
  cleanup: [
    { method: 'DELETE', path: `${B}?labelSelector=case={u}` },
    ...['clusterroles', 'clusterrolebindings'].flatMap((kind) => ['write', 'attest'].map((name) => ({ method: 'DELETE', path: `${RBAC}/${kind}/${name}-{u}` }))),
  ],
};
