// The parts of CEL that differ between releases, as policies see them: syntax, functions, and typed objects as values.
const api = '/apis/admissionregistration.k8s.io/v1';
const policies = `${api}/validatingadmissionpolicies`, bindings = `${api}/validatingadmissionpolicybindings`;
const pods = '/api/v1/namespaces/{ns}/pods';
const matchConstraints = { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': '{ns}' } }, resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }] };
const outcome = (b) => (b.code ? b.message : 'accepted');

const compiled = [
  '[1].includes(1)', 'object.spec.includes(1)', 'duration(size(object.kind)) == duration("1ns")', 'duration(object.x) == duration("1ns")',
  'object.`a-b` == 1', 'has(object.`a.b`)', 'object.?`a/b`.hasValue()', 'object.`a b` == 1', 'object.`a$b` == 1', '`object` == 1', 'object.`size`() == 1', 'object.`in` == 1',
  'request.`userInfo`.username == ""', 'request.`no-such` == ""', 'Foo{`a-b`: 1} == 1',
  '[1].all(object, .object.x == 1)', '[1].all(request, .request.name == "")', '[1].all(request, request.name == "")', '[1].all(x, .x == 1)', '[1].all(authorizer, authorizer.requestResource == 1)', '[1].all(int, int == 1)',
  'type(1) == dyn', 'type(optional.none()) == optional_type', 'list', 'map', 'type', 'null_type', 'google.protobuf.Duration', 'int{} == 1', '.nothing == 1', '.nothing() == 1',
  '1 +\n  + ', '"a" == \n "b" $',
];
const evaluated = [
  // Functions
  'lists.range(-1) == []', 'lists.range(1000001).size() > 0', 'lists.range(0) == []', '[[1]].flatten(-1) == [1]',
  '"abc".indexOf("", 9) == 3', '"abc".indexOf("", 9) == 9', '"abc".indexOf("", -1) == -1', '"abc".lastIndexOf("", 9) == 3', '"abc".lastIndexOf("", -1) == -1', '"abc".lastIndexOf("") == 3', '"äb".indexOf("", 3) == 2',
  'timestamp("2020-01-01T00:00:00Z").getHours("+01:60") == 2', 'timestamp("2020-01-01T00:00:00Z").getHours("+01:59") == 1',
  'dyn(1).orValue(2) == 1', 'dyn(dyn(1).or(optional.of(2))) == 1',
  '[1].all(object, dyn(.object) == 1)', '[{"name": 1}].all(request, request.name == 1)',
  '[quantity("1")].all(q, q.add(1).add(q) == quantity("3"))',
  // Costs
  'lists.range(3000).all(i, !object.metadata.annotations.long.startsWith("b"))', 'lists.range(3000).all(i, !"b".endsWith(object.metadata.annotations.long))', 'lists.range(3000).all(i, !matches(object.metadata.annotations.long, "^b"))', 'lists.range(3000).all(i, !object.metadata.annotations.long.matches("^b"))',
  // Typed objects
  'object.spec.containers[0].resources == object.spec.containers[1].resources', 'object.spec.containers[0].resources.limits == object.spec.containers[1].resources.limits', 'object.spec.containers[0].resources.limits.memory == object.spec.containers[1].resources.limits.memory',
  'object.spec.containers[0].resources != object.spec.containers[2].resources', 'object.spec.containers.map(c, c.resources).distinct().size() == 2',
  'object.spec.containers[0].ports[0] == {"containerPort": dyn(80), "protocol": dyn("TCP")}', '{"containerPort": dyn(80), "protocol": dyn("TCP")} == object.spec.containers[0].ports[0]', 'object.spec.containers[0].args == ["a", "b"]',
  'object.metadata == 1', 'object.metadata != 1', '1 == object.metadata', 'object.metadata.labels == "a"', 'object.metadata.labels != "a"', 'object.spec.containers == "a"', 'object.spec.containers != "a"', 'object.spec.containers == {}', 'object.metadata.labels == []', 'object.metadata != null', 'object.spec.containers != null', 'object != oldObject', 'object.spec.containers == [1, 2, 3]', '1 in object.spec.containers',
  'object.spec.containers[0].ports[0] == {"containerPort": [80], "protocol": [1]}', 'dyn(request.userInfo) == 1', 'dyn(namespaceObject.metadata.labels) == 1',
  'object.spec.containers[5].name == ""', 'object.spec.containers[-1].name == ""', 'object.spec.containers[0u].name == "a"', 'object.spec.containers[0.0].name == "a"', 'object.spec.containers[0.5].name == "a"', 'object.spec.containers["a"].name == "a"', 'object.spec.containers.name == "a"', '!object.spec.containers[?5].hasValue()', 'object.spec.containers[?0].name.value() == "a"',
  '1 in object.metadata.labels', '1 in object.metadata', 'object.metadata.labels[1] == ""', 'object.metadata[1] == ""', 'object.metadata[true] == ""', 'object.metadata.labels[?1].hasValue()', '"app" in object.metadata.labels', '"name" in object.metadata', 'object.metadata.labels.none == ""', 'object.spec.none == ""', 'object.metadata.name.first == ""', 'has(object.metadata.name.first)', 'has(object.spec.containers.first)',
  'type(object) == map', 'type(object.spec.containers) == list', 'size(object.spec.containers[0].ports[0]) == 2', 'object.metadata.labels.all(k, v, k == "app" && v == "x")', 'object.spec.containers[0].ports[0].all(k, k in ["containerPort", "protocol"])', 'object.spec.containers[0].args.all(i, v, i < 2)', 'object.metadata.labels.transformMap(k, v, v + "y") == {"app": "xy"}',
  'object.spec.containers[0].args + ["c"] == ["a", "b", "c"]', 'object.spec.containers[0].args.join("-") == "a-b"', '"%s".format([object.spec.containers[0].args]) == "[\\"a\\", \\"b\\"]"', '"%s".format([object.metadata.labels]) == "{\\"app\\":\\"x\\"}"', 'object.spec.containers[0].args.reverse() == ["b", "a"]', 'sets.contains(object.spec.containers[0].args, ["a"])', 'object.spec.containers[0].args.indexOf("b") == 1',
  'optional.ofNonZeroValue(object.spec.securityContext).hasValue()', 'optional.ofNonZeroValue(object.spec.containers[2].resources).hasValue()', 'object.?spec.?containers[?0].?resources.?limits.?memory.orValue("") == "1Ki"',
  'has(oldObject.spec)', 'oldObject.spec == 1', 'oldObject.?spec.hasValue()', 'oldObject[0] == 1', 'object.spec.containers[true] == 1', 'has(object.status.startTime)', 'has(object.spec.hostNetwork)', 'has(object.metadata.deletionTimestamp)', 'type(object.metadata.creationTimestamp) == string', 'object.kind == "Pod" && object.apiVersion == "v1"', 'object.spec.serviceAccount == "default"', 'object.spec.containers[0].readinessProbe.tcpSocket.port == 80',
  'request.options.kind == "CreateOptions"', 'request.options.dryRun == ["All"]', 'has(request.subResource)', '"uid" in dyn(request)', '"object" in dyn(request)', 'dyn(request).oldObject == null', '"kind" in dyn(namespaceObject)', 'namespaceObject.status.phase == "Active"',
  'params.data.a == "1"', 'has(params.kind)', 'params.binaryData.b == "AQI="', 'params.data == 1',
];

const container = (name, more) => ({ name, image: 'i', ...more });
const pod = (name) => ({
  metadata: { name, labels: { app: 'x' }, annotations: { long: 'a'.repeat(5000) } },
  spec: { containers: [
    container('a', { args: ['a', 'b'], ports: [{ containerPort: 80 }], readinessProbe: { tcpSocket: { port: 80 } }, resources: { limits: { memory: '1Ki' } } }),
    container('b', { resources: { limits: { memory: '1024' } } }),
    container('c'),
  ] },
});
const validations = ['false', ...evaluated].map((expression, i) => ({ expression: `object.metadata.name != "p${i}" ? true : (${expression})`, message: 'false' }));
const verdict = (b) => (b.code ? b.message.replace(/^.*?denied request: (expression '.*' resulted in )?/s, '') : 'true');
export default {
  steps: [
    ...compiled.map((expression) => ({ name: `compile ${expression}`, path: `${policies}?dryRun=All`, body: { metadata: { name: 'p' }, spec: { matchConstraints, validations: [{ expression }] } }, project: outcome })),
    { name: 'compile a long source', path: `${policies}?dryRun=All`, body: { metadata: { name: 'p' }, spec: { matchConstraints, validations: [{ expression: `"${'a'.repeat(100_000)}" == ""` }] } }, project: (b) => b.message.replace(/^.*compilation failed/, '') },
    { name: 'account', path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { metadata: { name: 'default' } }, compare: 'status' },
    { name: 'params', path: '/api/v1/namespaces/{ns}/configmaps', body: { metadata: { name: 'params' }, data: { a: '1' }, binaryData: { b: 'AQI=' } }, compare: 'status' },
    { name: 'policy', path: policies, body: { metadata: { name: 'p-{u}' }, spec: { paramKind: { apiVersion: 'v1', kind: 'ConfigMap' }, matchConstraints, validations } }, project: outcome },
    { name: 'binding', path: bindings, body: { metadata: { name: 'p-{u}' }, spec: { policyName: 'p-{u}', validationActions: ['Deny'], paramRef: { name: 'params', parameterNotFoundAction: 'Allow' } } }, compare: 'status' },
    { name: 'in force', quiet: true, path: `${pods}?dryRun=All`, body: pod('p0'), project: verdict, retries: 80, retryUntil: (a) => a.body === 'false' },
    ...evaluated.map((expression, i) => ({ name: expression, path: `${pods}?dryRun=All`, body: pod(`p${i + 1}`), project: verdict })),
  ],
  // The policy stays, unbound: kube-apiserver stops seeing ConfigMap parameters once it has lost its last such policy.
  cleanup: [{ method: 'DELETE', path: `${bindings}/p-{u}` }],
};
