/** APIs and features that are off by default. */
import { AGGREGATED, apply, get, names, type Profile, patch, post, remove, type Step, table } from './steps.ts';

export const CA = `-----BEGIN CERTIFICATE-----
MIHrMIGeoAMCAQICFAR30D+gUO9WdDUeyGTzA9XSeQebMAUGAytlcDAMMQowCAYD
VQQDDAFhMCAXDTI2MTIyNTE4MzMxNloYDzIxMjYxMjAxMTgzMzE2WjAMMQowCAYD
VQQDDAFhMCowBQYDK2VwAyEA1N5AzeEnpPqtvWQsl70OAt7glLmCevJbVgRrYUoC
DmWjEDAOMAwGA1UdEwQFMAMBAf8wBQYDK2VwA0EAlvhQ8QypaeAbVi03qiYMfiRw
FDH1ClJLX7wBnD6jYa28/4U2DC1j7Fk4OFusMkZYoeeCKHtd4p1NPCFmb8F3CQ==
-----END CERTIFICATE-----
`;
const LEAF = `-----BEGIN CERTIFICATE-----
MIHoMIGboAMCAQICFFYEw3xAeI6Z6bXikBfAMnaOWHe4MAUGAytlcDAMMQowCAYD
VQQDDAFhMCAXDTI2MTIyNTE4MzMxNloYDzIxMjYxMjAxMTgzMzE2WjAMMQowCAYD
VQQDDAFhMCowBQYDK2VwAyEAg3R8dSSHDoitEq9xoQekFbw4Eqm0DKVzxjS6J+40
ONqjDTALMAkGA1UdEwQCMAAwBQYDK2VwA0EAA9XOwYadQ7cY+0IWR3lYy8RpYZXe
HsdI/AueAltOtklqdFlBhVarYmPTiXOqdoSkp4wkhD6koGtsARPKFj8gAg==
-----END CERTIFICATE-----
`;

const BUNDLES = '/apis/certificates.k8s.io/v1beta1/clustertrustbundles';
const bundle = (name: string, trustBundle: string, signerName?: string): Step =>
  post(BUNDLES, name, { spec: { trustBundle, signerName } });

const trustBundles = [
  bundle('plain', CA),
  bundle('example.com:s:one', `comment\n${CA}`, 'example.com/s'),
  bundle('a:b', CA),
  bundle('other', CA, 'example.com/s'),
  bundle('nodot:x', CA, 'nodot'),
  bundle('empty', ''),
  bundle('leaf', CA + LEAF),
  bundle('twice', CA + CA),
  bundle('key', CA.replaceAll('CERTIFICATE', 'PUBLIC KEY')),
  bundle('headers', CA.replace('\n', '\nA: b\n\n')),
  bundle('garbage', '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n'),
  patch(`${BUNDLES}/plain`, { spec: { signerName: 'example.com/s' } }),
  patch(`${BUNDLES}/plain`, { spec: { trustBundle: LEAF } }),
  get(`${BUNDLES}?fieldSelector=spec.signerName=example.com/s`, names),
  get(`${BUNDLES}?fieldSelector=spec.signerName=`, names),
  get(`${BUNDLES}?fieldSelector=metadata.namespace=a`),
  table(BUNDLES),
  get(`${BUNDLES.replace('beta', 'alpha')}/plain`),
  apply(`${BUNDLES}/applied`, 'a', {
    apiVersion: 'certificates.k8s.io/v1beta1',
    kind: 'ClusterTrustBundle',
    metadata: { name: 'applied' },
    spec: { trustBundle: CA },
  }),
  remove(`${BUNDLES}/applied`),
];

const CANDIDATES = '/apis/coordination.k8s.io/v1beta1/namespaces/default/leasecandidates';
const candidate = {
  leaseName: 'l',
  binaryVersion: '1.36.0',
  emulationVersion: '1.35.0',
  strategy: 'OldestEmulationVersion',
};

const leaseCandidates = [
  post(CANDIDATES, 'A_b', { spec: candidate }),
  post(CANDIDATES, 'empty', { spec: {} }),
  post(CANDIDATES, 'older', { spec: { ...candidate, binaryVersion: '1.35.0-rc.1', strategy: 'Other' } }),
  post(CANDIDATES, 'short', { spec: { ...candidate, emulationVersion: '1.35' } }),
  patch(`${CANDIDATES}/A_b`, { spec: { leaseName: 'm', strategy: 'a/b/c' } }),
  table(CANDIDATES.replace('v1beta1', 'v1alpha2')),
];

const dra = (version: string, resource: string): string =>
  `/apis/resource.k8s.io/${version}/${resource.startsWith('resourceclaim') ? 'namespaces/default/' : ''}${resource}`;
const requests = [
  { name: 'a', deviceClassName: 'gpu', tolerations: [{ key: 'k' }] },
  { name: 'b', firstAvailable: [{ name: 'c', deviceClassName: 'gpu' }] },
];
const slice = { driver: 'example.com', nodeName: 'n', pool: { name: 'p', generation: 1, resourceSliceCount: 1 } };
const claimOf = (version: string, labels: object, request: object): object => ({
  apiVersion: `resource.k8s.io/${version}`,
  kind: 'ResourceClaim',
  metadata: { name: 'applied', labels },
  spec: { devices: { requests: [{ name: 'a', ...request }] } },
});
const RULES = dra('v1beta2', 'devicetaintrules');

const devices = [
  post(dra('v1beta1', 'resourceclaims'), 'c', { spec: { devices: { requests } } }),
  get(`${dra('v1', 'resourceclaims')}/c`),
  get(dra('v1beta2', 'resourceclaims'), ({ items }) => items[0].spec),
  patch(`${dra('v1beta1', 'resourceclaims')}/c`, { metadata: { labels: { a: 'b' } } }),
  table(dra('v1beta1', 'resourceclaims')),
  post(dra('v1beta1', 'resourceclaims'), 'bad', { spec: { devices: { requests: [{ ...requests[0], count: -1 }] } } }),
  post(dra('v1beta1', 'resourceclaims'), 'admin', {
    spec: { devices: { requests: [{ ...requests[0], adminAccess: true }] } },
  }),
  post(dra('v1beta1', 'resourceclaimtemplates'), 't', { spec: { spec: { devices: { requests } } } }),
  post(dra('v1beta1', 'resourceclaimtemplates'), 'admin', {
    spec: { spec: { devices: { requests: [{ ...requests[0], adminAccess: true }] } } },
  }),
  apply(`${dra('v1beta1', 'resourceclaims')}/applied`, 'a', claimOf('v1beta1', { a: '1' }, { deviceClassName: 'gpu' })),
  apply(
    `${dra('v1', 'resourceclaims')}/applied`,
    'b',
    claimOf('v1', { a: '2' }, { exactly: { deviceClassName: 'gpu', allocationMode: 'ExactCount', count: 1 } }),
  ),
  post(dra('v1beta1', 'resourceslices'), 's', {
    spec: {
      ...slice,
      devices: [
        { name: 'a', basic: { attributes: { m: { int: 1, ints: [1] } }, taints: [{ key: 'k', effect: 'None' }] } },
        { name: 'b' },
      ],
    },
  }),
  get(`${dra('v1', 'resourceslices')}/s`, ({ spec }) => spec),
  get(`${dra('v1beta1', 'resourceslices')}?fieldSelector=spec.nodeName=n`, names),
  post(dra('v1beta2', 'deviceclasses'), 'gpu', { spec: { selectors: [{ cel: { expression: 'true' } }] } }),
  remove(`${dra('v1beta1', 'deviceclasses')}/gpu`),
  post(RULES, 'r', { spec: { deviceSelector: { pool: 'p' }, taint: { key: 'k', effect: 'None' } } }, (rule) => rule),
  post(RULES, 'bad', { spec: { deviceSelector: { driver: '', pool: '', device: 'A' }, taint: {} } }),
  patch(`${RULES}/r`, { spec: { taint: { effect: 'NoExecute' } } }, ({ metadata }) => metadata.generation),
  patch(`${RULES}/r/status`, { status: { conditions: [{ type: 'A', status: 'True' }] } }),
  table(dra('v1alpha3', 'devicetaintrules')),
  table(`${RULES}/r/status`),
];

const admission = (version: string, resource: string): string =>
  `/apis/admissionregistration.k8s.io/${version}/${resource}`;
const policy = {
  matchConstraints: {
    resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }],
  },
  reinvocationPolicy: 'Never',
  mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression: '[]' } }],
};

const otherVersions = [
  post(admission('v1beta1', 'mutatingadmissionpolicies'), 'p', { spec: policy }),
  post(admission('v1beta1', 'mutatingadmissionpolicies'), 'bad', { spec: {} }),
  get(`${admission('v1', 'mutatingadmissionpolicies')}/p`),
  post(admission('v1alpha1', 'mutatingadmissionpolicybindings'), 'b', {
    spec: { policyName: 'q', paramRef: { name: 'x' } },
  }),
  table(admission('v1beta1', 'mutatingadmissionpolicybindings')),
  get(admission('v1beta1', 'validatingadmissionpolicies')),
  post('/apis/networking.k8s.io/v1beta1/servicecidrs', 'more', { spec: { cidrs: ['10.9.0.0/24'] } }),
  post('/apis/networking.k8s.io/v1beta1/ipaddresses', '10.9.0.1', {
    spec: { parentRef: { resource: 'services', name: 'a' } },
  }),
  post(
    '/apis/storage.k8s.io/v1beta1/volumeattributesclasses',
    'v',
    { driverName: 'd', parameters: { a: 'b' } },
    (one) => one,
  ),
  get('/apis/storage.k8s.io/v1/volumeattributesclasses', names),
];

export const container = { name: 'c', image: 'i' };
const TEMPLATES = '/api/v1/namespaces/default/podtemplates';
const template = (name: string, spec: object, key: string): Step =>
  post(TEMPLATES, name, { template: { spec: { containers: [container], ...spec } } }, (one) => one.template.spec[key]);
const projection = (name: string, ...bundles: object[]): Step =>
  template(
    name,
    { volumes: [{ name: 'v', projected: { sources: bundles.map((clusterTrustBundle) => ({ clusterTrustBundle })) } }] },
    'volumes',
  );
const signal = (name: string, stopSignal: string, os?: string): Step =>
  template(name, { os: os && { name: os }, containers: [{ ...container, lifecycle: { stopSignal } }] }, 'containers');

export const workload = {
  selector: { matchLabels: { a: 'b' } },
  template: { metadata: { labels: { a: 'b' } }, spec: { containers: [container] } },
};
export const autoscaler = { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' }, maxReplicas: 2 };
const external = { type: 'External', external: { metric: { name: 'm' }, target: { type: 'Value', value: '1' } } };
const AUTOSCALERS = '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers';
const affinity = (zone: string): object => ({
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'zone', operator: 'In', values: [zone] }] }] },
});

const PODS = '/api/v1/namespaces/default/pods';
const digest = (imageRef: string): Step =>
  patch(
    `${PODS}/p/status`,
    {
      status: {
        containerStatuses: [
          { name: 'c', volumeMounts: [{ name: 'v', mountPath: '/v', volumeStatus: { image: { imageRef } } }] },
        ],
      },
    },
    ({ status }) => status.containerStatuses,
  );

const features = [
  post('/api/v1/namespaces/default/serviceaccounts', 'pods', {}),
  post(PODS, 'p', { spec: { serviceAccountName: 'pods', containers: [container] } }, () => null),
  digest('i@sha256:0'),
  digest(''),
  projection('bundles', { name: 'example.com:s:one', path: 'a' }, { signerName: 'example.com/s', path: 'b' }),
  projection('both', { name: 'a', signerName: 'example.com/s', path: 'a' }),
  projection('neither', { path: '' }),
  projection(
    'names',
    { name: 'A', labelSelector: { matchLabels: { a: 'b' } }, path: 'a' },
    { signerName: '', path: 'a' },
  ),
  signal('signal', 'SIGRTMIN+3', 'linux'),
  signal('no-os', 'SIGTERM'),
  signal('windows', 'SIGHUP', 'windows'),
  signal('unknown', 'SIGNOPE', 'linux'),
  template('greater', { tolerations: [{ key: 'k', operator: 'Gt', value: '-5' }] }, 'tolerations'),
  template(
    'padded',
    { tolerations: ['05', '', '9223372036854775808'].map((value) => ({ key: 'k', operator: 'Lt', value })) },
    'tolerations',
  ),
  template('users', { hostUsers: false, hostNetwork: true }, 'hostNetwork'),
  template('selinux', { securityContext: { seLinuxChangePolicy: 'MountOption' } }, 'securityContext'),
  post('/apis/apps/v1/namespaces/default/statefulsets', 's', { spec: workload }, ({ spec }) => spec.updateStrategy),
  post(AUTOSCALERS, 'zero', { spec: { ...autoscaler, minReplicas: 0, metrics: [external] } }),
  post(AUTOSCALERS, 'cpu', { spec: { ...autoscaler, minReplicas: 0 } }),
  post('/apis/storage.k8s.io/v1/csidrivers', 'd', { spec: {} }),
  post('/api/v1/namespaces/default/persistentvolumeclaims', 'c', {
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      dataSourceRef: { kind: 'PersistentVolumeClaim', name: 'a', namespace: 'b' },
    },
  }),
  post('/api/v1/persistentvolumes', 'v', {
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Gi' },
      local: { path: '/a' },
      nodeAffinity: affinity('a'),
    },
  }),
  patch('/api/v1/persistentvolumes/v', { spec: { nodeAffinity: affinity('b') } }),
];

interface Group {
  metadata: { name: string };
  versions: { version: string; resources: { resource: string }[] }[];
}

export const aggregatedDiscovery = get(
  '/apis',
  ({ items }: { items: Group[] }) =>
    items.flatMap(({ metadata, versions }) =>
      versions.map(
        ({ version, resources }) => `${metadata.name}/${version} ${resources.map(({ resource }) => resource).join()}`,
      ),
    ),
  AGGREGATED,
);

export const openApiCounts = get('/openapi/v2', ({ paths, definitions }) =>
  [paths, definitions].map((all) => Object.keys(all).length),
);

const GATES = [
  ...['ClusterTrustBundle', 'ClusterTrustBundleProjection', 'ContainerStopSignals', 'CrossNamespaceVolumeDataSource'],
  ...[
    'DRADeviceTaintRules',
    'ImageVolumeWithDigest',
    'HPAScaleToZero',
    'MaxUnavailableStatefulSet',
    'MutablePVNodeAffinity',
    'SELinuxMount',
  ],
  ...['TaintTolerationComparisonOperators', 'UserNamespacesHostNetworkSupport', 'VolumeLimitScaling'],
];

export const enabled: Profile = {
  flags: [
    '--runtime-config=api/all=true,internal.apiserver.k8s.io/v1alpha1=false,resource.k8s.io/v1alpha3/resourcepoolstatusrequests=false',
    `--feature-gates=${GATES.map((gate) => `${gate}=true`).join()}`,
  ],
  steps: [
    aggregatedDiscovery,
    openApiCounts,
    get('/apis/certificates.k8s.io'),
    get('/apis/certificates.k8s.io/v1beta1'),
    ...trustBundles,
    ...leaseCandidates,
    ...devices,
    ...otherVersions,
    ...features,
  ],
};
