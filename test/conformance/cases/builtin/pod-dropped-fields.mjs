// Fields of disabled features and obsolete annotations are dropped on every path.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const patch = (name, at, body, project) => ({ name, method: 'PATCH', path: `${at}?fieldValidation=Ignore&fieldManager=m`, headers: merge, body, project: (b) => b.details ?? project(b) });
const create = (name, at, body, project) => ({ name, path: `${at}?fieldValidation=Ignore&fieldManager=m`, body, project: (b) => b.details ?? project(b) });
const [templates, claims] = ['podtemplates', 'persistentvolumeclaims'].map((resource) => `/api/v1/namespaces/{ns}/${resource}`);
const items = (name) => [{ key: 'k', path: name, user: -1 }];
const downward = { items: [{ path: 'n', fieldRef: { fieldPath: 'metadata.name' }, user: -1 }] };
const sources = [{ secret: { name: 's', items: items('s') } }, { configMap: { name: 'm', items: items('m') } }, { downwardAPI: downward }, { serviceAccountToken: { path: 't', user: -1 } }, { clusterTrustBundle: { name: 'b', path: 'b', user: -1 } }, { podCertificate: { signerName: 'example.com/s', keyType: 'ED25519', credentialBundlePath: 'c', user: -1 } }];
const probed = { livenessProbe: { httpGet: { port: 1, protocol: 'x' } }, readinessProbe: { grpc: { port: 1, mode: 'x' } } };
const volumeMounts = [{ name: 'e', mountPath: '/e', bindMountOptions: ['x'] }];
const spec = {
  evictionResponders: [{ name: 'x' }],
  containers: [container({ ...probed, volumeMounts })],
  volumes: [
    { name: 'e', emptyDir: { mode: -1 } },
    { name: 's', secret: { secretName: 's', defaultUser: -1, items: items('s') } },
    { name: 'm', configMap: { name: 'm', defaultUser: -1, items: items('m') } },
    { name: 'd', downwardAPI: { defaultUser: -1, ...downward } },
    { name: 'p', projected: { defaultUser: -1, sources } },
  ],
};
const annotations = { 'pod.beta.kubernetes.io/init-containers': '[]', 'pod.alpha.kubernetes.io/init-container-statuses': '[]' };
const annotated = (b) => ({ annotations: b.metadata.annotations, managed: b.metadata.managedFields.map((entry) => entry.fieldsV1['f:metadata']) });
const healthConditions = [{ status: 'x' }];
const node = (b) => ({ spec: b.spec, inUserNamespace: b.status.nodeInfo.runningInUserNamespace });
export default {
  steps: [
    account,
    create('pod', path, pod('p', spec), (b) => b.spec),
    patch('pod update', `${path}/p`, { spec }, (b) => b.metadata.generation),
    patch('ephemeral container', `${path}/p/ephemeralcontainers`, { spec: { ephemeralContainers: [container({ volumeMounts }, 'e')] } }, (b) => b.spec.ephemeralContainers),
    patch('volume resize', `${path}/p/resize`, { spec: { volumes: [{ name: 'e', emptyDir: { sizeLimit: '1Gi' } }] } }, (b) => b.spec.volumes.length),
    patch('pod status', `${path}/p/status`, { status: { volumeHealth: [{ name: 'x', healthConditions }], nodeAllocatableResourceClaimStatuses: [{ resourceClaimName: 'x' }] } }, (b) => b.status),
    create('annotated pod', path, pod('a', {}, { annotations }), annotated),
    patch('annotated by an update', `${path}/a`, { metadata: { annotations: { ...annotations, a: 'b' } } }, annotated),
    patch('annotated by a status update', `${path}/a/status`, { metadata: { annotations } }, annotated),
    { name: 'annotated by a binding', path: `${path}/a/binding`, body: { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'a', annotations }, target: { name: 'n' } } },
    { name: 'bound', path: `${path}/a`, project: annotated },
    create('template', templates, { apiVersion: 'v1', kind: 'PodTemplate', metadata: { name: 't', annotations }, template: { metadata: { annotations }, spec } }, (b) => [b.metadata.annotations, b.template]),
    patch('template update', `${templates}/t`, { template: { metadata: { annotations }, spec } }, (b) => b.metadata.generation),
    create('claim', claims, { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'c' }, spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }, status: { healthStatus: { healthConditions } } }, (b) => b.status),
    patch('claim status', `${claims}/c/status`, { status: { healthStatus: { healthConditions } } }, (b) => b.status),
    create('node', '/api/v1/nodes', { apiVersion: 'v1', kind: 'Node', metadata: { name: 'dropped-{u}' }, spec: { providerID: 'a', podPreemptionPolicy: {} }, status: { nodeInfo: { runningInUserNamespace: false } } }, node),
    patch('node update', '/api/v1/nodes/dropped-{u}', { spec: { podPreemptionPolicy: { disableResizePreemption: ['!'] } } }, node),
    patch('node status', '/api/v1/nodes/dropped-{u}/status', { spec: { podPreemptionPolicy: {} }, status: { nodeInfo: { runningInUserNamespace: true } } }, node),
    patch('the provider id is not dropped', '/api/v1/nodes/dropped-{u}', { spec: { providerID: null } }, node),
    { name: 'delete the node', quiet: true, method: 'DELETE', path: '/api/v1/nodes/dropped-{u}' },
  ],
};
