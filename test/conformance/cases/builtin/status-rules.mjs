// The rules of each built-in status subresource, except those of pods and certificate requests. Steps of one object build on each other.
const headers = { 'content-type': 'application/merge-patch+json' };
const project = (b) => (b.kind === 'Status' ? (b.details?.causes?.map((c) => `${c.field}: ${c.message}`).sort() ?? b.message) : 'accepted');
const cleanup = [];
function object(path, spec, statuses, name = `o${cleanup.length}-{u}`) {
  const resource = path.split('/').at(-1);
  cleanup.push({ method: 'DELETE', path: `${path}/${name}` });
  return [
    { name: `create ${resource}`, path, body: { metadata: { name }, spec }, project },
    ...statuses.map(({ annotations, ...status }) => ({ name: `${resource} ${JSON.stringify(annotations ?? status).slice(0, 90)}`, method: 'PATCH', path: `${path}/${name}/status`, headers, body: { metadata: { annotations }, status }, project })),
  ];
}
const at = (group, resource) => `${group ? `/apis/${group}` : '/api'}/v1/namespaces/{ns}/${resource}`;
const all = (value, names) => Object.fromEntries(names.split(' ').map((name) => [name, value]));
const labels = { a: 'b' };
const containers = [{ name: 'c', image: 'i' }];
const workload = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } };
const counts = (names) => [all(-1, `replicas observedGeneration readyReplicas availableReplicas ${names}`), { ...all(1, `readyReplicas ${names}`), availableReplicas: 2 }];
const collisions = [-1, 0, null, 2, 1].map((collisionCount) => ({ collisionCount }));
const [early, late] = ['2020-01-01T00:00:00Z', '2021-01-01T00:00:00Z'];
const good = { type: 'A', status: 'True', reason: 'R', lastTransitionTime: early };
const conditions = [[{}], [good, good], [{ ...good, type: 'a b', status: 'Maybe', reason: 'a b', observedGeneration: -1 }], [{ ...good, reason: 'R'.repeat(1025), message: 'é'.repeat(16385) }], [good]].map((conditions) => ({ conditions }));
const flowConditions = [[{}], [good, good]].map((conditions) => ({ conditions }));
const are = (...types) => ({ conditions: types.map((type) => ({ type, status: 'True' })) });
const job = { template: { spec: { containers, restartPolicy: 'Never' } } };
const ingress = (...ingress) => ({ loadBalancer: { ingress } });
const addresses = [ingress({ ip: 'x' }, { ip: '010.0.0.1' }, { ip: '::ffff:1.2.3.4' }), ingress({ hostname: 'A_' }, { hostname: '1.2.3.4' }, { hostname: '01.2.3.4' })];
const annotated = (key, values) => values.map((value) => ({ annotations: { [`scheduler.alpha.kubernetes.io/${key}`]: typeof value === 'string' ? value : JSON.stringify(value) } }));
const device = { driver: 'd.example.com', pool: 'p', device: 'd' };
const allocated = (more, config) => ({ allocation: { devices: { results: [{ request: 'r', ...device, ...more }], config } } });
const consumer = { resource: 'pods', name: 'p', uid: 'u' };
const steps = [
  ...object(at('apps', 'deployments'), workload, [...counts('updatedReplicas unavailableReplicas terminatingReplicas'), ...collisions]),
  ...object(at('apps', 'statefulsets'), workload, [...counts('updatedReplicas currentReplicas'), ...collisions]),
  ...object(at('apps', 'replicasets'), workload, counts('fullyLabeledReplicas terminatingReplicas')),
  ...object(at('', 'replicationcontrollers'), { ...workload, selector: labels }, counts('fullyLabeledReplicas')),
  ...object(at('apps', 'daemonsets'), workload, [all(-1, 'currentNumberScheduled numberMisscheduled desiredNumberScheduled numberReady observedGeneration updatedNumberScheduled numberAvailable numberUnavailable'), ...collisions]),
  ...object(at('batch', 'jobs'), job, [
    all(-1, 'active succeeded failed ready terminating'), { uncountedTerminatedPods: { succeeded: ['', 'a', 'a'], failed: ['', 'a'] } }, are('Complete', 'Failed'), are('Complete', 'Failed', 'FailureTarget', 'SuccessCriteriaMet'),
    { startTime: late, completionTime: early }, { ...are('Failed'), active: 1, ready: 2, terminating: 1, uncountedTerminatedPods: { failed: ['a'] } }, { completedIndexes: '0', failedIndexes: '0' },
    { ...are('Complete', 'SuccessCriteriaMet'), startTime: early, completionTime: early, succeeded: 1, failed: 1 }, { ...are(), startTime: late, completionTime: late, succeeded: 0, failed: 0 },
  ]),
  ...object(at('batch', 'jobs'), { ...job, completionMode: 'Indexed', completions: 3, backoffLimitPerIndex: 1, successPolicy: { rules: [{ succeededCount: 1 }] } }, [{ completedIndexes: '3', failedIndexes: '1,0' }, { completedIndexes: 'x', failedIndexes: '0-1-2' }, are('Complete'), { ...are('Failed', 'FailureTarget'), startTime: early }, are()]),
  ...object(at('autoscaling', 'horizontalpodautoscalers'), { maxReplicas: 1, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' } }, [all(-1, 'currentReplicas desiredReplicas')]),
  ...object(at('policy', 'poddisruptionbudgets'), {}, [all(-1, 'disruptionsAllowed currentHealthy desiredHealthy expectedPods'), ...conditions]),
  ...object(at('networking.k8s.io', 'ingresses'), { defaultBackend: { service: { name: 's', port: { number: 80 } } } }, addresses),
  ...object(at('', 'services'), { ports: [{ port: 80 }] }, [ingress({ ip: '1.2.3.4' }), ...flowConditions]),
  ...object(at('', 'services'), { type: 'LoadBalancer', ports: [{ port: 80 }] }, [...addresses, ingress({ ipMode: 'VIP' }, { ip: '1.2.3.4', ipMode: 'X' })]),
  ...object(at('', 'persistentvolumeclaims'), { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }, [{ allocatedResources: { 'a b/c': '1', 'kubernetes.io/x': '1' } }, { allocatedResourceStatuses: { 'a b/c': '' } }]),
  ...object(at('', 'resourcequotas'), {}, [all({ pods: '500m', cpu: '-1', other: '1', 'a b/c': '1' }, 'hard used')]),
  ...object('/api/v1/namespaces', {}, [{ phase: 'Terminating' }]),
  ...object('/api/v1/nodes', {}, [
    all({ pods: '500m', cpu: '-1' }, 'capacity allocatable'), { addresses: Array(2).fill({ type: 'Hostname', address: 'a' }) }, { declaredFeatures: ['B', 'B', 'A', 'a'] }, { config: { active: {} } },
    ...annotated('taints', ['x', {}, [7], [{ key: 7 }], [{ key: 'a b', effect: 'X' }], [null], [{ Key: 'a', Effect: 'NoSchedule' }], null]),
    ...annotated('preferAvoidPods', ['x', [], { preferAvoidPods: 7 }, { preferAvoidPods: [{}] }, ...[false, true].map((controller) => ({ preferAvoidPods: [{ podSignature: { podController: { controller } } }] }))]),
  ]),
  ...object('/apis/storage.k8s.io/v1/volumeattachments', { attacher: 'a', nodeName: 'n', source: { persistentVolumeName: 'v' } }, [{ attachmentMetadata: { a: 'é'.repeat(128 << 10) } }, all({ errorCode: -1, message: 'é'.repeat(513) }, 'attachError detachError')]),
  ...object('/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas', { priorityLevelConfiguration: { name: 'catch-all' } }, flowConditions),
  ...object('/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations', { type: 'Limited', limited: { limitResponse: { type: 'Reject' } } }, flowConditions),
  ...object('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies', { matchConstraints: { resourceRules: [{ ...all(['x'], 'apiGroups apiVersions resources'), operations: ['CREATE'] }] }, validations: [{ expression: 'true' }] }, [...flowConditions, { typeChecking: { expressionWarnings: [{ fieldRef: ' ' }, ...['a[', 'a[x]', '"a', 'a[?(', 'a....b', 'spec.validations[0].expression'].map((fieldRef) => ({ fieldRef, warning: 'w' }))] } }]),
  ...object('/apis/apiregistration.k8s.io/v1/apiservices', { group: 'a{u}.example.com', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1 }, [{ conditions: [{ type: 'A', status: 'Maybe' }] }], 'v1.a{u}.example.com'),
  ...object('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', { group: 'c{u}.example.com', scope: 'Cluster', names: { plural: 'xs', kind: 'X' }, versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }] }, [{ acceptedNames: { ...all('a_', 'plural singular kind listKind'), ...all(['a_'], 'shortNames categories') } }], 'xs.c{u}.example.com'),
  ...object(at('resource.k8s.io', 'resourceclaims'), { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'c' } }] } }, [
    { reservedFor: [{}, consumer, consumer] }, { devices: [device, device] }, allocated({ ...all('A_', 'request driver pool device shareID') }), allocated({}, [{ requests: ['x', 'x'] }, { source: 'X' }]),
    allocated({ bindingConditions: ['a', 'a'] }), allocated({ bindingFailureConditions: ['a b'] }), allocated(all(['a'], 'bindingConditions bindingFailureConditions')), { allocation: { nodeSelector: {} } }, allocated(),
    { devices: [{ networkData: { interfaceName: 'é'.repeat(129), hardwareAddress: 'é'.repeat(65), ips: ['x', '1.2.3.4/8', '1.2.3.4/8', '2001:DB8::1/64'] }, ...device }] }, { devices: [{ data: [], conditions: [...'ABCDEFGHI'].map((type) => ({ ...good, type })), ...device }] },
  ]),
];
export default { steps, cleanup };
