// Fields that 1.37 added, in every kind of write. To 1.36 they are unknown; 1.37 keeps them or drops them by a feature gate.
import { applyType, jsonp, merge } from '../../widgets.mjs';

const ns = 'namespaces/{ns}';
const podSpec = { containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', emptyDir: {} }] };
const templates = [`/api/v1/${ns}/podtemplates`, { apiVersion: 'v1', kind: 'PodTemplate', template: { spec: podSpec } }];
const nodes = ['/api/v1/nodes', { apiVersion: 'v1', kind: 'Node', spec: { unschedulable: true }, status: { nodeInfo: { machineID: 'm' } } }];
const csiNodes = ['/apis/storage.k8s.io/v1/csinodes', { apiVersion: 'storage.k8s.io/v1', kind: 'CSINode', spec: { drivers: [] } }];
const autoscalers = [`/apis/autoscaling/v2/${ns}/horizontalpodautoscalers`, { apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' } }, status: { desiredReplicas: 1, conditions: [{ type: 'AbleToScale', status: 'True' }] } }];
/** Name, resource, pointer, value and subresource. */
const fields = [
  ['number', templates, '/template/spec/volumes/0/emptyDir/mode', 448],
  ['list', templates, '/template/spec/evictionResponders', [{ name: 'example.com/a', priority: 1 }]],
  ['mistyped', templates, '/template/spec/volumes/0/emptyDir/mode', 'text'],
  ['struct', nodes, '/spec/podPreemptionPolicy', {}],
  ['flag', nodes, '/status/nodeInfo/runningInUserNamespace', true, '/status'],
  ['status', csiNodes, '/status', {}],
  ['condition', autoscalers, '/status/conditions/0/observedGeneration', 1, '/status'],
];
const at = (object, keys) => keys.reduce((inner, key) => inner?.[key], object);
const told = (body) => body.message.replace(/Invalid value: "(\{|map\[).*[}\]]": /, 'Invalid value: OBJECT: ');

function steps([label, [path, base], pointer, value, subresource = '']) {
  const keys = pointer.split('/').slice(1);
  const name = `${label}-{u}`;
  const plain = { ...base, metadata: { name } };
  const whole = structuredClone(plain);
  at(whole, keys.slice(0, -1))[keys.at(-1)] = value;
  const project = (b) => (b.kind === 'Status' ? told(b) : [at(b, keys) ?? 'absent', JSON.stringify(b.metadata.managedFields ?? []).includes(`"f:${keys.at(-1)}"`)]);
  const own = `${path}/${name}${subresource}`;
  const writes = {
    create: { path, body: { ...whole, metadata: { name: `new-${name}` } } },
    update: { method: 'PUT', path: own, body: { ...whole, metadata: { name, resourceVersion: '{rv}' } } },
    apply: { method: 'PATCH', path: own, headers: applyType, body: whole, query: '&force=true' },
    merge: { method: 'PATCH', path: own, headers: merge, body: whole },
    strategic: { method: 'PATCH', path: own, headers: { 'content-type': 'application/strategic-merge-patch+json' }, body: whole },
    json: { method: 'PATCH', path: own, headers: jsonp, body: [{ op: 'add', path: pointer, value }] },
  };
  return [
    { name: `${label}: setup`, quiet: true, path, body: plain, compare: 'status' },
    { name: `${label}: status`, quiet: true, method: 'PATCH', path: own, headers: merge, body: plain, save: { rv: 'metadata.resourceVersion' }, compare: 'status' },
    ...Object.entries(writes).flatMap(([verb, { query = '', ...write }]) =>
      ['Strict', 'Warn'].map((validation) => ({ ...write, name: `${label}: ${verb}, ${validation}`, path: `${write.path}?dryRun=All&fieldManager=m&fieldValidation=${validation}${query}`, project })),
    ),
  ];
}

const varint = (n) => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >> 7)]);
const number = (field, n) => Buffer.from([...varint(field << 3), ...varint(n)]);
function bytes(field, ...parts) {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([...varint((field << 3) | 2), ...varint(content.length)]), content]);
}
const protobuf = (name, path, kind, project, ...fields) => ({
  name: `protobuf: ${name}`,
  path: `${path}?dryRun=All&fieldValidation=Strict`,
  headers: { 'content-type': 'application/vnd.kubernetes.protobuf' },
  body: Buffer.concat([Buffer.from('k8s\0'), bytes(1, bytes(1, 'v1'), bytes(2, kind)), bytes(2, bytes(1, bytes(1, 'protobuf')), ...fields)]),
  project: (b) => b.message ?? project(b),
});
const template = (name, mode, ...more) =>
  protobuf(name, templates[0], 'PodTemplate', ({ template: { spec } }) => [spec.volumes, spec.evictionResponders], bytes(2, bytes(2, bytes(1, bytes(1, 'v'), bytes(2, bytes(2, mode))), bytes(2, bytes(1, 'c'), bytes(2, 'i')), ...more)));

const admission = '/apis/admissionregistration.k8s.io/v1';
const mutations = {
  json: { patchType: 'JSONPatch', jsonPatch: { expression: '[JSONPatch{op: "add", path: "/status/nodeInfo/runningInUserNamespace", value: true}]' } },
  apply: { patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{status: Object.status{nodeInfo: Object.status.nodeInfo{runningInUserNamespace: true}}}' } },
};
const mark = { patchType: 'JSONPatch', jsonPatch: { expression: '[JSONPatch{op: "add", path: "/metadata/labels/seen", value: "yes"}]' } };
function mutated([type, mutation]) {
  const metadata = { name: `${type}-{u}` };
  const labels = { policy: metadata.name };
  const matchConstraints = { objectSelector: { matchLabels: labels }, resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['nodes'] }] };
  return [
    { name: `${type} policy`, path: `${admission}/mutatingadmissionpolicies`, body: { metadata, spec: { reinvocationPolicy: 'Never', matchConstraints, mutations: [mutation, mark] } }, compare: 'status' },
    { name: `${type} binding`, path: `${admission}/mutatingadmissionpolicybindings`, body: { metadata, spec: { policyName: metadata.name } }, compare: 'status' },
    { name: `${type} mutation`, path: `${nodes[0]}?dryRun=All`, body: { ...nodes[1], metadata: { name: 'n-{u}', labels } }, project: (b) => b.message ?? [b.metadata.labels.seen, b.status.nodeInfo.runningInUserNamespace], retryUntil: (a) => a.status !== 201 || a.body[0] === 'yes' },
  ];
}

export default {
  steps: [
    ...fields.flatMap(steps),
    template('a number and a list', number(3, 448), bytes(44, bytes(1, 'example.com/a'))),
    template('another wire type', bytes(3, 'text')),
    protobuf('a flag', nodes[0], 'Node', (b) => b.status.nodeInfo, bytes(3, bytes(7, number(12, 1)))),
    ...Object.entries(mutations).flatMap(mutated),
  ],
  cleanup: [
    ...fields.map(([label, [path]]) => `${path}/${label}-{u}`),
    ...Object.keys(mutations).flatMap((type) => ['mutatingadmissionpolicybindings', 'mutatingadmissionpolicies'].map((resource) => `${admission}/${resource}/${type}-{u}`)),
  ].map((path) => ({ method: 'DELETE', path })),
};
