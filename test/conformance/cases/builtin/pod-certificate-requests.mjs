// PodCertificateRequests: their keys, their immutable spec, and the one change of their status.
import { generateKeyPairSync } from 'node:crypto';
import { certificate, fixedKey, pem, stubRequest } from '../../x509.mjs';

const R = '/apis/certificates.k8s.io/v1/namespaces/{ns}/podcertificaterequests';
const merge = { 'content-type': 'application/merge-patch+json' };
const generate = (type, options) => generateKeyPairSync(type, options).privateKey;
const key = fixedKey(1);
const keys = { p256: generate('ec', { namedCurve: 'P-256' }), p521: generate('ec', { namedCurve: 'P-521' }), rsa: generate('rsa', { modulusLength: 3072 }) };
const stub = (...of) => ({ stubPKCS10Request: stubRequest(...of).toString('base64') });
const spec = { signerName: 'example.com/s', podName: 'p', podUID: 'pu', serviceAccountName: 'a', serviceAccountUID: 'au', nodeName: 'n', nodeUID: 'nu', ...stub(key) };
const outcome = (body) => (body.kind === 'Status' ? JSON.parse(JSON.stringify(body).replace(/(BEGIN CERTIFICATE-----)[^-]{99,}/g, '$1')) : body.status?.conditions);
const create = (name, changes) => ({ name, path: R, body: { metadata: { name }, spec: { ...spec, ...changes } }, project: outcome });

const MINUTE = 60_000;
const now = Math.floor(Date.now() / 1000) * 1000;
const stamp = (minutes) => new Date(now + minutes * MINUTE).toISOString().replace('.000', '');
const leaf = (from, to, options, of = key) => certificate(of, now + from * MINUTE, now + to * MINUTE, options);
const condition = (type, more) => ({ type, status: 'True', reason: 'Because', message: '', lastTransitionTime: '2026-01-01T00:00:00Z', ...more });
const issued = { conditions: [condition('Issued')], certificateChain: leaf(0, 120), notBefore: stamp(0), beginRefreshAt: stamp(60), notAfter: stamp(120) };
const setStatus = (name, status, target = 'r', more) => ({ name, method: 'PATCH', path: `${R}/${target}/status`, headers: merge, body: { status }, project: outcome, ...more });
const issue = (name, changes, ...rest) => setStatus(name, { ...issued, ...changes }, ...rest);

const signer = { user: 'signer-{u}' };
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const grant = (name, rules) => [
  { name: `role ${name}`, path: `${RBAC}/clusterroles`, body: { metadata: { name: `${name}-{u}` }, rules }, compare: 'status' },
  { name: `binding ${name}`, path: `${RBAC}/clusterrolebindings`, body: { metadata: { name: `${name}-{u}` }, roleRef: { kind: 'ClusterRole', name: `${name}-{u}` }, subjects: [{ kind: 'User', name: signer.user }] }, compare: 'status' },
];
const names = (list) => list.items?.map(({ metadata }) => metadata.name) ?? list;

export default {
  since: '1.37',
  steps: [
    { name: 'create', path: R, body: { metadata: { name: 'r' }, spec: { ...spec, unverifiedUserAnnotations: { 'Example.com/B': 'b', 'example.com/a': 'a' } }, status: { certificateChain: 'x' } } },
    { name: 'empty', path: R, body: { metadata: { name: 'Empty' } } },
    create('names', { signerName: 'a', podName: 'P', serviceAccountName: 'A_', nodeName: '-', podUID: 'u'.repeat(129), serviceAccountUID: 'u'.repeat(129), nodeUID: 'u'.repeat(129) }),
    ...Object.entries({ plain: { Plain: '' }, invalid: { 'a/b/c': '' }, nameless: { '': '' }, large: { 'a.io/b': 'x'.repeat(262_144) } }).map(([name, unverifiedUserAnnotations]) => create(`annotation-${name}`, { unverifiedUserAnnotations })),
    create('short', { maxExpirationSeconds: 3599 }),
    create('long', { maxExpirationSeconds: 7_862_401 }),
    create('long-builtin', { signerName: 'a.kubernetes.io/s', maxExpirationSeconds: 86_401 }),
    create('garbage', { stubPKCS10Request: 'YWJj' }),
    create('as-pem', { stubPKCS10Request: btoa(pem('CERTIFICATE REQUEST', stubRequest(key))) }),
    create('trailing', { stubPKCS10Request: Buffer.concat([stubRequest(key), Buffer.from([0])]).toString('base64') }),
    create('huge', { stubPKCS10Request: Buffer.alloc(10_241).toString('base64') }),
    create('wrong-signature', stub(key, { signer: fixedKey(2) })),
    create('wrong-algorithm', stub(keys.p256, { algorithm: 'rsa' })),
    create('p224', stub(generate('ec', { namedCurve: 'P-224' }))),
    create('secp256k1', stub(generate('ec', { namedCurve: 'secp256k1' }))),
    create('ed448', stub(generate('ed448'))),
    create('rsa2048', stub(generate('rsa', { modulusLength: 2048 }))),
    create('pss', stub(keys.rsa, { algorithm: 'pss' })),
    create('deprecated-key', { stubPKCS10Request: undefined, pkixPublicKey: 'YWJj', proofOfPossession: 'YWJj' }),
    ...Object.entries(keys).flatMap(([name, of]) => [
      create(name, { ...stub(of), nodeName: name }),
      issue(`${name} to another key`, {}, name),
      issue(`${name} issued`, { certificateChain: leaf(0, 120, {}, of) }, name),
    ]),

    { name: 'change the spec', method: 'PATCH', path: `${R}/r`, headers: merge, body: { spec: { podName: 'q' } } },
    { name: 'status through the object', method: 'PATCH', path: `${R}/r`, headers: merge, body: { metadata: { labels: { a: 'b' } }, status: { certificateChain: 'x' } } },
    { name: 'spec through the status', method: 'PATCH', path: `${R}/r/status`, headers: merge, body: { metadata: { labels: { a: 'c' } }, spec: { podName: 'q' } } },
    { name: 'bad finalizer', method: 'PATCH', path: `${R}/r`, headers: merge, body: { metadata: { finalizers: ['a b'] } } },
    { name: 'unconditional', method: 'PUT', path: `${R}/r`, body: { metadata: { name: 'r' }, spec } },
    setStatus('unknown condition', { conditions: [condition('Ready'), condition('Denied', { status: 'False' }), condition('Failed')] }),
    setStatus('bare condition', { conditions: [{ type: 'Denied' }] }),
    setStatus('repeated condition', { conditions: [condition('Denied'), condition('Denied')] }),
    issue('no condition', { conditions: [] }),
    issue('denied with a certificate', { conditions: [condition('Denied')] }),
    ...Object.entries({
      'no chain': '',
      'huge chain': 'x'.repeat(102_401),
      'key as leaf': pem('PRIVATE KEY', 'abc'),
      'broken leaf': pem('CERTIFICATE', 'abc'),
      'bad names': leaf(0, 120, { dns: ['', 'a..b', '.a', 'a.', 'good.example', 'a, DNS:..'], emails: ['nobody', 'a@example.com'] }),
      'key as intermediate': leaf(0, 120) + pem('PRIVATE KEY', 'abc'),
      'broken intermediate': leaf(0, 120) + pem('CERTIFICATE', 'abc'),
    }).map(([name, certificateChain]) => issue(name, { certificateChain })),
    issue('no times', { notBefore: null, notAfter: null, beginRefreshAt: null }),
    issue('other notBefore', { notBefore: stamp(1) }),
    issue('old', { certificateChain: leaf(-10, 120), notBefore: stamp(-10) }),
    issue('other notAfter', { notAfter: stamp(121) }),
    issue('short life', { certificateChain: leaf(0, 59), notAfter: stamp(59) }),
    issue('long life', { certificateChain: leaf(0, 1441), notAfter: stamp(1441) }),
    issue('early refresh', { beginRefreshAt: stamp(9) }),
    issue('late refresh', { beginRefreshAt: stamp(111) }),

    ...grant('status', [{ apiGroups: ['certificates.k8s.io'], resources: ['podcertificaterequests/status'], verbs: ['patch'] }]),
    setStatus('no change needs no signer', {}, 'r', { as: signer, retryUntil: ({ status }) => status !== 403 }),
    issue('invalid before forbidden', { notBefore: null }, 'r', { as: signer }),
    issue('not the signer', {}, 'r', { as: signer }),
    ...grant('sign', [{ apiGroups: ['certificates.k8s.io'], resources: ['signers'], resourceNames: ['example.com/*'], verbs: ['sign'] }]),
    issue('issued', { certificateChain: leaf(0, 120) + leaf(0, 999, { ca: true }, keys.p256) }, 'r', { as: signer, retryUntil: ({ status }) => status !== 422 }),
    setStatus('after issuing', { beginRefreshAt: stamp(61) }),
    setStatus('failed', { conditions: [condition('Failed')] }, 'pss'),
    issue('after failing', {}, 'pss'),
    create('pending', { signerName: 'example.com/other', podName: 'q' }),

    { name: 'table', path: R, headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' }, project: ({ rows }) => rows.map(({ cells }) => cells) },
    ...['spec.nodeName=p256', 'spec.podName!=p', 'spec.signerName=example.com/other', 'metadata.namespace=x', 'spec.podUID=pu'].map((selector) => ({ name: selector, path: `${R}?fieldSelector=${selector}`, project: names })),
    { name: 'watch a node', watch: `${R}?watch=1&fieldSelector=spec.nodeName=rsa`, events: 2, during: [{ method: 'DELETE', path: `${R}/rsa` }], project: ({ type, object }) => [type, object.metadata.name] },
  ],
  cleanup: ['clusterroles', 'clusterrolebindings'].flatMap((kind) => ['status', 'sign'].map((name) => ({ method: 'DELETE', path: `${RBAC}/${kind}/${name}-{u}` }))),
};
