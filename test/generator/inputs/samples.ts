/**
 * One minimal valid object of each stored kind. They reveal storage keys, the behaviour of field selectors, and what
 * the server adds. The generator names any kind that a release serves and this list lacks.
 */
import type { JsonObject } from '../json.ts';
import type { ApiObject } from '../server/objects.ts';

export const NAMESPACE = 'default';

const ADMISSION = 'admissionregistration.k8s.io/v1';
const NETWORKING = 'networking.k8s.io/v1';
const RBAC = 'rbac.authorization.k8s.io/v1';

const sample = (apiVersion: string, kind: string, fields: JsonObject = {}, name = 'sample'): ApiObject => ({
  ...fields,
  apiVersion,
  kind,
  metadata: { name },
});

const labels = { app: 'sample' };
const containers = [{ name: 'c', image: 'example.test/i:1' }];
const template = { metadata: { labels }, spec: { containers } };
const jobTemplate = { spec: { containers, restartPolicy: 'Never' } };
/** These match no resource, so that the sample webhooks and policies affect no request. */
const rules = [{ apiGroups: ['example.test'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['nothings'] }];
const matchConstraints = { resourceRules: rules };
const webhook = {
  name: 'w.example.test',
  admissionReviewVersions: ['v1'],
  sideEffects: 'None',
  failurePolicy: 'Ignore',
  clientConfig: { service: { name: 's', namespace: NAMESPACE } },
  rules,
};

/** An instance of the sample CustomResourceDefinition. */
export const CUSTOM_RESOURCE = {
  collection: `/apis/example.test/v1/namespaces/${NAMESPACE}/widgets`,
  manifest: sample('example.test/v1', 'Widget', { spec: { size: 3 } }),
};

interface Credentials {
  /** A CA certificate in PEM. */
  authority: string;
  /** A certificate request in its two encodings, each in base64. */
  requestPem: string;
  requestDer: string;
}

/** In the order of creation. Each is sent in its group's preferred version. */
export const manifests = ({ authority, requestPem, requestDer }: Credentials): ApiObject[] => [
  sample('v1', 'Namespace'),
  sample('v1', 'ConfigMap', { data: { a: '1' } }),
  sample('v1', 'Endpoints', { subsets: [{ addresses: [{ ip: '192.0.2.1' }], ports: [{ port: 80 }] }] }),
  sample('v1', 'Event', {
    involvedObject: { kind: 'Pod', namespace: NAMESPACE, name: 'sample' },
    reason: 'R',
    message: 'm',
    type: 'Normal',
  }),
  sample('v1', 'LimitRange', { spec: { limits: [{ type: 'PersistentVolumeClaim', max: { storage: '100Gi' } }] } }),
  sample('v1', 'Node'),
  sample('v1', 'PersistentVolume', {
    spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/sample' } },
  }),
  sample('v1', 'PersistentVolumeClaim', {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  }),
  sample('v1', 'ServiceAccount', {}, 'default'),
  sample('v1', 'Pod', { spec: { containers } }),
  sample('v1', 'PodTemplate', { template }),
  sample('v1', 'ReplicationController', { spec: { replicas: 0, selector: labels, template } }),
  sample('v1', 'ResourceQuota', { spec: { hard: { pods: '1000' } } }),
  sample('v1', 'Secret', { stringData: { a: '1' } }),
  // Before the Service, which could otherwise be allocated this address.
  sample(
    NETWORKING,
    'IPAddress',
    { spec: { parentRef: { resource: 'services', namespace: NAMESPACE, name: 's' } } },
    '10.0.0.77',
  ),
  sample('v1', 'Service', { spec: { selector: labels, ports: [{ port: 80 }] } }),
  sample(ADMISSION, 'MutatingAdmissionPolicy', {
    spec: {
      matchConstraints,
      reinvocationPolicy: 'Never',
      failurePolicy: 'Ignore',
      mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }],
    },
  }),
  sample(ADMISSION, 'MutatingAdmissionPolicyBinding', { spec: { policyName: 'sample' } }),
  sample(ADMISSION, 'MutatingWebhookConfiguration', { webhooks: [webhook] }),
  sample(ADMISSION, 'ValidatingAdmissionPolicy', {
    spec: { matchConstraints, failurePolicy: 'Ignore', validations: [{ expression: 'true' }] },
  }),
  sample(ADMISSION, 'ValidatingAdmissionPolicyBinding', {
    spec: { policyName: 'sample', validationActions: ['Audit'] },
  }),
  sample(ADMISSION, 'ValidatingWebhookConfiguration', { webhooks: [webhook] }),
  sample(
    'apiextensions.k8s.io/v1',
    'CustomResourceDefinition',
    {
      spec: {
        group: 'example.test',
        scope: 'Namespaced',
        names: { plural: 'widgets', kind: 'Widget' },
        versions: [
          {
            name: 'v1',
            served: true,
            storage: true,
            schema: {
              openAPIV3Schema: {
                type: 'object',
                properties: { spec: { type: 'object', properties: { size: { type: 'integer' } } } },
              },
            },
            selectableFields: [{ jsonPath: '.spec.size' }],
          },
        ],
      },
    },
    'widgets.example.test',
  ),
  sample(
    'apiregistration.k8s.io/v1',
    'APIService',
    {
      spec: {
        group: 'other.example.test',
        version: 'v1',
        groupPriorityMinimum: 10,
        versionPriority: 10,
        insecureSkipTLSVerify: true,
        service: { name: 's', namespace: NAMESPACE },
      },
    },
    'v1.other.example.test',
  ),
  sample('apps/v1', 'ControllerRevision', { revision: 1, data: {} }),
  sample('apps/v1', 'DaemonSet', { spec: { selector: { matchLabels: labels }, template } }),
  sample('apps/v1', 'Deployment', { spec: { replicas: 0, selector: { matchLabels: labels }, template } }),
  sample('apps/v1', 'ReplicaSet', { spec: { replicas: 0, selector: { matchLabels: labels }, template } }),
  sample('apps/v1', 'StatefulSet', {
    spec: { replicas: 0, serviceName: 's', selector: { matchLabels: labels }, template },
  }),
  sample('autoscaling/v2', 'HorizontalPodAutoscaler', {
    spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'sample' } },
  }),
  sample('batch/v1', 'CronJob', { spec: { schedule: '0 0 1 1 *', jobTemplate: { spec: { template: jobTemplate } } } }),
  sample('batch/v1', 'Job', { spec: { template: jobTemplate } }),
  sample('certificates.k8s.io/v1', 'CertificateSigningRequest', {
    spec: { request: requestPem, signerName: 'example.test/s', usages: ['client auth'] },
  }),
  sample(
    'certificates.k8s.io/v1beta1',
    'ClusterTrustBundle',
    { spec: { signerName: 'example.test/s', trustBundle: authority } },
    'example.test:s:sample',
  ),
  sample('certificates.k8s.io/v1', 'PodCertificateRequest', {
    spec: {
      signerName: 'example.test/s',
      podName: 'sample',
      podUID: 'p',
      serviceAccountName: 'default',
      serviceAccountUID: 's',
      nodeName: 'sample',
      nodeUID: 'n',
      stubPKCS10Request: requestDer,
    },
  }),
  sample('coordination.k8s.io/v1', 'Lease', { spec: { holderIdentity: 'h', leaseDurationSeconds: 10 } }),
  sample('coordination.k8s.io/v1beta1', 'LeaseCandidate', {
    spec: {
      leaseName: 'sample',
      binaryVersion: '1.0.0',
      emulationVersion: '1.0.0',
      strategy: 'OldestEmulationVersion',
    },
  }),
  sample('discovery.k8s.io/v1', 'EndpointSlice', {
    addressType: 'IPv4',
    endpoints: [{ addresses: ['192.0.2.2'] }],
    ports: [{ port: 80 }],
  }),
  sample(
    'events.k8s.io/v1',
    'Event',
    {
      eventTime: '2026-01-02T03:04:05.000000Z',
      action: 'A',
      reason: 'R',
      type: 'Normal',
      reportingController: 'example.test/c',
      reportingInstance: 'i',
      regarding: { kind: 'Pod', namespace: NAMESPACE, name: 'sample' },
    },
    'sample-new',
  ),
  sample('flowcontrol.apiserver.k8s.io/v1', 'FlowSchema', {
    spec: { matchingPrecedence: 9999, priorityLevelConfiguration: { name: 'catch-all' } },
  }),
  sample('flowcontrol.apiserver.k8s.io/v1', 'PriorityLevelConfiguration', {
    spec: { type: 'Limited', limited: { nominalConcurrencyShares: 1, limitResponse: { type: 'Reject' } } },
  }),
  sample(NETWORKING, 'IngressClass', { spec: { controller: 'example.test/c' } }),
  sample(NETWORKING, 'Ingress', { spec: { defaultBackend: { service: { name: 's', port: { number: 80 } } } } }),
  sample(NETWORKING, 'NetworkPolicy', { spec: { podSelector: {} } }),
  sample(NETWORKING, 'ServiceCIDR', { spec: { cidrs: ['10.99.0.0/24'] } }),
  sample('node.k8s.io/v1', 'RuntimeClass', { handler: 'h' }),
  sample('policy/v1', 'PodDisruptionBudget', { spec: { minAvailable: 1, selector: { matchLabels: labels } } }),
  sample(RBAC, 'ClusterRole', { rules: [] }),
  sample(RBAC, 'ClusterRoleBinding', {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'sample' },
    subjects: [],
  }),
  sample(RBAC, 'Role', { rules: [] }),
  sample(RBAC, 'RoleBinding', {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'sample' },
    subjects: [],
  }),
  sample('resource.k8s.io/v1', 'DeviceClass', { spec: {} }),
  sample('resource.k8s.io/v1beta2', 'DeviceTaintRule', {
    spec: { taint: { key: 'example.test/t', effect: 'NoSchedule' } },
  }),
  sample('resource.k8s.io/v1', 'ResourceClaim', {
    spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'sample' } }] } },
  }),
  sample('resource.k8s.io/v1', 'ResourceClaimTemplate', {
    spec: { spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'sample' } }] } } },
  }),
  sample('resource.k8s.io/v1', 'ResourceSlice', {
    spec: { driver: 'd.example.test', nodeName: 'sample', pool: { name: 'p', generation: 1, resourceSliceCount: 1 } },
  }),
  sample('scheduling.k8s.io/v1', 'PriorityClass', { value: 5 }),
  sample('storage.k8s.io/v1', 'CSIDriver', { spec: {} }),
  sample('storage.k8s.io/v1', 'CSINode', { spec: { drivers: [] } }),
  sample('storage.k8s.io/v1', 'CSIStorageCapacity', { storageClassName: 'sample', capacity: '1Gi' }),
  sample('storage.k8s.io/v1', 'StorageClass', { provisioner: 'example.test/p' }),
  sample('storage.k8s.io/v1', 'VolumeAttachment', {
    spec: { attacher: 'example.test', nodeName: 'sample', source: { persistentVolumeName: 'sample' } },
  }),
  sample('storage.k8s.io/v1', 'VolumeAttributesClass', { driverName: 'd.example.test', parameters: { a: '1' } }),
  sample('storagemigration.k8s.io/v1', 'StorageVersionMigration', {
    spec: { resource: { group: 'example.test', resource: 'widgets' } },
  }),
];
