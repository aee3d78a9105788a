// TokenRequests with attestations, or bound to a webhook configuration, while that feature is unknown or off.
const account = '/api/v1/namespaces/{ns}/serviceaccounts';
const webhook = { apiVersion: 'admissionregistration.k8s.io/v1', kind: 'ValidatingWebhookConfiguration', name: 'w' };
const groups = (...admissionReviewAPIGroups) => ({ admissionReviewAPIGroups });
const specs = {
  'attestations alone': { attestations: groups('apps') },
  'attestations and a short life': { attestations: { b: ['1'], a: [] }, expirationSeconds: 1 },
  'empty attestations': { attestations: {} },
  'bound, without attestations': { boundObjectRef: webhook },
  'bound, with empty attestations': { boundObjectRef: webhook, attestations: {} },
  bound: { boundObjectRef: webhook, attestations: groups('apps') },
  'bound to a mutating one': { boundObjectRef: { ...webhook, kind: 'MutatingWebhookConfiguration' }, attestations: groups('*') },
  'bound in another version': { boundObjectRef: { ...webhook, apiVersion: 'admissionregistration.k8s.io/v1beta1' } },
  'two audiences and a short life': { boundObjectRef: webhook, audiences: ['a', 'b'], expirationSeconds: 1, attestations: groups('apps') },
  'two attestations': { boundObjectRef: webhook, attestations: { ...groups('apps'), other: ['x'] } },
  'unknown attestation': { boundObjectRef: webhook, attestations: { other: ['x'] } },
  'no group': { boundObjectRef: webhook, attestations: groups() },
  'two groups': { boundObjectRef: webhook, attestations: groups('a', 'b') },
  'empty group': { boundObjectRef: webhook, attestations: groups('') },
  'invalid group': { boundObjectRef: webhook, attestations: groups('A_') },
};
export default {
  steps: [
    { name: 'account', path: account, body: { metadata: { name: 'robot' } }, compare: 'status' },
    ...Object.entries(specs).map(([name, spec]) => ({ name, path: `${account}/robot/token`, body: { spec: { audiences: ['a'], ...spec } }, project: (b) => (b.code ? b : b.spec) })),
  ],
};
