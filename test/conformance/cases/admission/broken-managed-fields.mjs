// A mutation that leaves invalid managedFields is undone with a warning. Its other changes, and valid entries, stay.
const base = '/apis/admissionregistration.k8s.io/v1';
const maps = '/api/v1/namespaces/{ns}/configmaps';
const apiVersion = 'admissionregistration.k8s.io/v1';
const expression = `[
  JSONPatch{op: "add", path: "/data/mutated", value: "yes"},
  JSONPatch{op: "replace", path: "/metadata/managedFields/0/" + object.data.field, value: object.data.value}
]`;
const map = (name, field, value) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { field, value } });
const seen = (b) => (b.kind === 'Status' ? b : { data: b.data, managers: b.metadata.managedFields?.map((m) => [m.manager, m.operation, m.apiVersion, m.fieldsType]) });
const create = (name, field, value) => ({ name, path: `${maps}?fieldManager=me`, body: map(name, field, value), project: seen });
export default {
  steps: [
    { name: 'policy', path: `${base}/mutatingadmissionpolicies`, body: { apiVersion, kind: 'MutatingAdmissionPolicy', metadata: { name: 'fields-{u}' }, spec: { reinvocationPolicy: 'Never', matchConstraints: { resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE', 'UPDATE'], resources: ['configmaps'] }] }, matchConditions: [{ name: 'asks', expression: 'has(object.data) && "field" in object.data' }], mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }] } }, pick: ['code', 'message'] },
    { name: 'binding', path: `${base}/mutatingadmissionpolicybindings`, body: { apiVersion, kind: 'MutatingAdmissionPolicyBinding', metadata: { name: 'fields-{u}' }, spec: { policyName: 'fields-{u}', matchResources: { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': '{ns}' } } } } }, pick: ['code', 'message'] },
    { name: 'in force', quiet: true, path: `${maps}?dryRun=All`, body: map('probe', 'manager', 'other'), project: (b) => b.data?.mutated, retries: 80, retryUntil: (a) => a.body === 'yes' },
    create('valid', 'manager', 'other'),
    create('operation', 'operation', 'Bad'),
    create('version', 'apiVersion', ''),
    create('type', 'fieldsType', 'FieldsV2'),
    { name: 'a patch', method: 'PATCH', path: `${maps}/operation?fieldManager=second`, headers: { 'content-type': 'application/merge-patch+json' }, body: { data: { more: '1' } }, project: (b) => seen(b).managers?.sort() ?? b },
    { name: 'an apply', method: 'PATCH', path: `${maps}/applied?fieldManager=me`, headers: { 'content-type': 'application/apply-patch+yaml' }, body: map('applied', 'operation', 'Bad'), project: seen },
  ],
  cleanup: [
    { method: 'DELETE', path: `${base}/mutatingadmissionpolicybindings/fields-{u}` },
    { method: 'DELETE', path: `${base}/mutatingadmissionpolicies/fields-{u}` },
  ],
};
