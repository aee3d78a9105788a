// Projected volumes with pod certificates and trust bundles, which 1.36 drops.
const N = '/api/v1/namespaces/{ns}';
const good = { signerName: 'example.com/s', keyType: 'ED25519', credentialBundlePath: 'bundle.pem' };
const pod = (name, ...sources) => ({
  name,
  path: `${N}/pods?dryRun=All`,
  body: { metadata: { name: 'p' }, spec: { automountServiceAccountToken: false, containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', projected: { sources } }] } },
  project: (body) => (body.kind === 'Status' ? body : body.spec.volumes),
});
const source = (changes) => ({ podCertificate: { ...good, ...changes } });

export default {
  steps: [
    { name: 'account', path: `${N}/serviceaccounts`, body: { metadata: { name: 'default' } }, compare: 'status' },
    pod('valid', source({ keyPath: 'key.pem', certificateChainPath: 'chain.pem', maxExpirationSeconds: 7_862_400, userAnnotations: { 'example.com/a': 'b' } })),
    pod('empty', { podCertificate: {} }),
    pod('key type', source({ keyType: 'RSA2048', signerName: 'a' })),
    pod('annotation', source({ userAnnotations: { Plain: '' } })),
    pod('short', source({ maxExpirationSeconds: 0 })),
    pod('long', source({ maxExpirationSeconds: 7_862_401 })),
    pod('long for a built-in signer', source({ signerName: 'kubernetes.io/s', maxExpirationSeconds: 86_401 })),
    pod('paths', source({ credentialBundlePath: '/a', keyPath: '/a', certificateChainPath: '..a' })),
    pod('path of another source', { configMap: { name: 'c', items: [{ key: 'k', path: 'bundle.pem' }] } }, source()),
    pod('two types', { ...source(), secret: { name: 's' } }),
    pod('trust bundle', { clusterTrustBundle: { signerName: 'example.com/s', labelSelector: {}, path: 'ca.pem' } }, source()),
    pod('invalid trust bundles', { clusterTrustBundle: {} }, { clusterTrustBundle: { name: 'a', signerName: 'b', path: 'a' } }, { clusterTrustBundle: { name: 'A', labelSelector: {}, path: 'a' } }),
  ],
};
