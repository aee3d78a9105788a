/** APIs and features that are on by default, switched off. */
import { aggregatedDiscovery, autoscaler, container, openApiCounts, workload } from './enabled.ts';
import { spread } from './restricted.ts';
import { get, names, type Profile, patch, post } from './steps.ts';

const about = (paths: string[]): string[] =>
  paths.filter((path) => /batch|autoscaling|certificates|flagz|statusz/.test(path));
const resourceNames = ({ resources }: { resources: { name: string }[] }): string[] => resources.map(({ name }) => name);

const apis = [
  aggregatedDiscovery,
  openApiCounts,
  get('/apis', ({ groups }) =>
    groups.map(({ preferredVersion }: { preferredVersion: { groupVersion: string } }) => preferredVersion.groupVersion),
  ),
  get('/', ({ paths }) => about(paths)),
  get('/openapi/v3', ({ paths }) => about(Object.keys(paths))),
  get('/openapi/v3/apis/apps/v1', ({ paths, components }) =>
    [paths, components.schemas].map((all) => Object.keys(all).length),
  ),
  get('/apis/certificates.k8s.io/v1beta1/clustertrustbundles', names),
  get('/apis/autoscaling'),
  get('/apis/apps/v1', resourceNames),
  get('/api/v1', resourceNames),
  ...[
    '/apis/autoscaling/v1',
    '/apis/autoscaling/v1/horizontalpodautoscalers',
    '/apis/batch',
    '/apis/batch/v1',
    '/apis/batch/v1/namespaces/default/jobs',
    '/apis/apps/v1/daemonsets',
    '/apis/apps/v1/namespaces/default/daemonsets/a/status',
    '/api/v1/podtemplates',
    '/apis/certificates.k8s.io/v1alpha1/clustertrustbundles',
    '/openapi/v3/apis/batch/v1',
    '/flagz',
    '/statusz',
  ].map((path) => get(path)),
];

const PODS = '/api/v1/namespaces/default/pods';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const DRA = '/apis/resource.k8s.io/v1';
const env = [{ name: 'A', valueFrom: { fileKeyRef: { volumeName: 'v', path: 'p', key: 'k' } } }];
const health = [{ name: 'example.com/a', resources: [{ resourceID: 'r', health: 'Healthy', message: 'm' }] }];
const backend = { service: { name: '1st', port: { number: 80 } } };
const device = {
  name: 'a',
  taints: [{ key: 'k', effect: 'None' }],
  allowMultipleAllocations: true,
  capacity: { memory: { value: '2', requestPolicy: { default: '1' } } },
  nodeName: 'n',
  bindsToNode: true,
};
const exactly = { deviceClassName: 'gpu', tolerations: [{ key: 'k' }], capacity: { requests: { memory: '1' } } };

const features = [
  get(`${PODS}?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan`),
  post('/api/v1/namespaces/default/serviceaccounts', 'pods', { automountServiceAccountToken: false }, () => null),
  post(PODS, 'env', { spec: { serviceAccountName: 'pods', containers: [{ ...container, env }] } }),
  post(
    PODS,
    'p',
    {
      metadata: { name: 'p', annotations: { 'controller.kubernetes.io/pod-deletion-cost': 'x' } },
      spec: {
        serviceAccountName: 'pods',
        hostnameOverride: 'h',
        containers: [container],
        resources: { limits: { cpu: '1' } },
        topologySpreadConstraints: [spread],
      },
    },
    ({ spec }) => [spec.hostnameOverride, spec.resources, spec.topologySpreadConstraints],
  ),
  patch(
    `${PODS}/p/status`,
    { status: { containerStatuses: [{ name: 'c', allocatedResourcesStatus: health }] } },
    ({ status }) => status.containerStatuses,
  ),
  post(`${PODS}/p/binding`, 'p', { metadata: { name: 'p', labels: { a: 'b' } }, target: { name: 'n' } }),
  get(`${PODS}/p`, ({ metadata }) => metadata.labels),
  post(DEPLOYMENTS, 'd', { spec: workload }, () => null),
  patch(`${DEPLOYMENTS}/d/status`, { status: { replicas: 1, terminatingReplicas: 1 } }, ({ status }) => status),
  post('/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers', 'h', {
    spec: { ...autoscaler, behavior: { scaleUp: { tolerance: '1' } } },
  }),
  post('/api/v1/namespaces/default/services', '1st', { spec: { type: 'ExternalName', externalName: 'a' } }),
  post('/apis/networking.k8s.io/v1/namespaces/default/ingresses', 'i', { spec: { defaultBackend: backend } }),
  post(`${DRA}/resourceslices`, 's', {
    spec: { driver: 'example.com', nodeName: 'n', pool: { name: 'p', resourceSliceCount: 1 }, devices: [device] },
  }),
  post(`${DRA}/namespaces/default/resourceclaims`, 'c', {
    spec: { devices: { requests: [{ name: 'a', exactly, firstAvailable: [{ name: 'b', deviceClassName: 'gpu' }] }] } },
  }),
];

const GATES = [
  ...[
    'InPlacePodLevelResourcesVerticalScaling',
    'PodLevelResources',
    'MatchLabelKeysInPodTopologySpread',
    'MatchLabelKeysInPodTopologySpreadSelectorMerge',
  ],
  ...['ComponentFlagz', 'ComponentStatusz', 'DeploymentReplicaSetTerminatingReplicas', 'DRAConsumableCapacity'],
  ...['DRADeviceBindingConditions', 'DRADeviceTaints', 'DRAPartitionableDevices', 'DRAPrioritizedList', 'EnvFiles'],
  ...['HostnameOverride', 'HPAConfigurableTolerance', 'PodDeletionCost', 'PodTopologyLabelsAdmission', 'WatchList'],
  ...['RelaxedServiceNameValidation', 'ResourceHealthStatus', 'ResourceHealthStatusMessage'],
];

export const disabled: Profile = {
  flags: [
    '--runtime-config=certificates.k8s.io/v1beta1=true,autoscaling/v1=false',
    '--runtime-config=batch/v1=false,apps/v1/daemonsets=false,/v1/podtemplates=false',
    '--feature-gates=ClusterTrustBundle=true',
    `--feature-gates=${GATES.map((gate) => `${gate}=false`).join()}`,
  ],
  steps: [...apis, ...features],
};
