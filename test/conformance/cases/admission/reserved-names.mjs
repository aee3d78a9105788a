// Names that end in .static.k8s.io are reserved for configuration from manifests.
const api = '/apis/admissionregistration.k8s.io/v1';
const matchConstraints = { resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }] };
const bodies = {
  validatingwebhookconfigurations: {},
  mutatingwebhookconfigurations: {},
  validatingadmissionpolicies: { spec: { matchConstraints, validations: [{ expression: 'true' }] } },
  validatingadmissionpolicybindings: { spec: { policyName: 'p', validationActions: ['Deny'] } },
  mutatingadmissionpolicies: { spec: { matchConstraints, reinvocationPolicy: 'Never', mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }] } },
  mutatingadmissionpolicybindings: { spec: { policyName: 'p' } },
};
const create = (name, resource, body) => ({ name, path: `${api}/${resource}?dryRun=All`, body: { metadata: { name: 'a.static.k8s.io' }, ...body }, project: (b) => (b.code ? b : 'accepted') });
export default {
  namespace: false,
  steps: [
    ...Object.entries(bodies).map(([resource, body]) => create(resource, resource, body)),
    create('with another error', 'validatingadmissionpolicybindings', { spec: { policyName: 'P', validationActions: ['Deny'] } }),
  ],
};
