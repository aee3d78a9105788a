/** For each controller that runs without `--workload-controllers`, steps that cause its writes. */
import 'reflect-metadata';
import { PemConverter, Pkcs10CertificateRequestGenerator, X509CertificateGenerator } from '@peculiar/x509';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import type { ControlLoop, WorkloadQueue } from '../../../../src/protocol/services/control-loops.ts';
import { authority } from '../../../support/authority.ts';
import { NODES, NS } from '../objects.ts';
import {
  type Action,
  CLAIM,
  CLAIMS,
  create,
  MINUTE,
  patch,
  pod,
  remove,
  type Scenario,
  STORAGE,
  setPhase,
  VOLUME,
  VOLUMES,
} from './steps.ts';

const DAY = 1440 * MINUTE;
const NAMESPACES = '/api/v1/namespaces';
const MAPS = `${NS}/configmaps`;
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const DEFINITION = `${DEFINITIONS}/widgets.example.com`;
const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
const NETWORKING = '/apis/networking.k8s.io/v1';
const CERTIFICATES = '/apis/certificates.k8s.io/v1';
const BUNDLES = `${CERTIFICATES}/clustertrustbundles`;
const DEVICES = '/apis/resource.k8s.io/v1/namespaces/default';
const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';

const [ca, otherCA] = [await authority('first'), await authority('second')];
const LATEST = { kubernetesVersion: '1.37', serverCA: ca.certificate };
const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const keys = (await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
const stub = await Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm });
const nodeRequest = await Pkcs10CertificateRequestGenerator.create({
  name: 'CN=system:node:a,O=system:nodes',
  keys,
  signingAlgorithm,
});
const validity = { notBefore: new Date('2026-01-01'), notAfter: new Date('2036-01-01') };
const signer = await X509CertificateGenerator.createSelfSigned({
  name: 'CN=signer',
  keys,
  signingAlgorithm,
  ...validity,
});
const signerKey = (await crypto.subtle.exportKey('pkcs8', keys.privateKey)) as ArrayBuffer;
const clusterSigning = { certificate: signer.toString('pem'), key: PemConverter.encode(signerKey, 'PRIVATE KEY') };

const versions = (stored: string): JsonObject[] =>
  ['v1', 'v2'].map((name) => ({
    name,
    served: true,
    storage: name === stored,
    schema: { openAPIV3Schema: { type: 'object' } },
  }));
const definition = create(DEFINITIONS, 'widgets.example.com', {
  spec: {
    group: 'example.com',
    scope: 'Cluster',
    names: { plural: 'widgets', kind: 'Widget' },
    versions: versions('v1'),
  },
});
const WIDGETS = '/apis/example.com/v1/widgets';
const widget = (metadata: JsonObject = {}): Action =>
  create(WIDGETS, 'w', { apiVersion: 'example.com/v1', kind: 'Widget' }, metadata);

const deleteOwner =
  (propagationPolicy: string): Action =>
  async ({ api }) => {
    const name = propagationPolicy.toLowerCase();
    const { uid } = (await api.create(MAPS, { metadata: { name } })).metadata;
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid, blockOwnerDeletion: true }];
    await api.create(`${NS}/secrets`, { metadata: { name, ownerReferences } });
    await api.delete(`${MAPS}/${name}`, { propagationPolicy });
  };

const onOnly =
  (collection: string, action: (path: string) => Action): Action =>
  async (cluster) =>
    action(`${collection}/${(await cluster.names(collection))[0]}`)(cluster);

const namespaces: Scenario = {
  steps: [
    [create(NAMESPACES, 'a')],
    [patch(`${NAMESPACES}/a/configmaps/kube-root-ca.crt`, { data: { 'ca.crt': 'other' } })],
    [remove(`${NAMESPACES}/a`)],
  ],
};

const bootstrapTokens: Scenario = {
  steps: [
    [
      create(`${NAMESPACES}/kube-public/configmaps`, 'cluster-info', { data: { kubeconfig: 'k' } }),
      create(`${NAMESPACES}/kube-system/secrets`, 'bootstrap-token-abcdef', {
        type: 'bootstrap.kubernetes.io/token',
        stringData: { 'token-id': 'abcdef', 'token-secret': 's', 'usage-bootstrap-signing': 'true' },
      }),
    ],
    [
      patch(`${NAMESPACES}/kube-system/secrets/bootstrap-token-abcdef`, {
        stringData: { expiration: '2020-01-01T00:00:00Z' },
      }),
    ],
  ],
};

const account = create(`${NS}/serviceaccounts`, 'a', { secrets: [{ name: 't' }] });
const token = create(
  `${NS}/secrets`,
  't',
  { type: 'kubernetes.io/service-account-token' },
  { annotations: { 'kubernetes.io/service-account.name': 'a' } },
);
const volumes: Scenario = { steps: [[create(VOLUMES, 'v', VOLUME)], [remove(`${VOLUMES}/v`)]] };
const allocation = { devices: { results: [{ request: 'r', driver: 'gpu.example.com', pool: 'p', device: 'd' }] } };

export const controlPlaneScenarios: Record<Exclude<ControlLoop['name'], WorkloadQueue>, Scenario> = {
  customresourcedefinition: {
    steps: [
      [definition, widget({ finalizers: ['example.com/hold'] }), remove(DEFINITION)],
      [patch(`${WIDGETS}/w`, { metadata: { finalizers: null } })],
    ],
  },
  flowschema: {
    steps: [
      [
        create('/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas', 'f', {
          spec: { priorityLevelConfiguration: { name: 'missing' } },
        }),
      ],
    ],
  },
  apiservice: {
    steps: [
      [definition],
      [patch(`${API_SERVICES}/v1.example.com`, { spec: { service: { namespace: 'default', name: 'missing' } } })],
      [remove(DEFINITION)],
    ],
  },
  'server-objects': { steps: [[remove(`${NS}/services/kubernetes`)]] },
  resync: {
    steps: [
      [
        patch(`${NS}/services/kubernetes`, { spec: { ports: [{ port: 1 }] } }),
        (cluster) => cluster.restart({ runtimeConfig: { 'autoscaling/v1': false } }),
      ],
    ],
  },
  ingress: {
    settings: { ingress: 'private' },
    steps: [
      [(cluster) => cluster.restart({ ingressDomain: 'example.net' })],
      [
        remove(`${NETWORKING}/ingressclasses/gunwale`),
        create(`${NETWORKING}/namespaces/default/ingresses`, 'web', {
          spec: { ingressClassName: 'gunwale', rules: [{}] },
        }),
      ],
    ],
  },
  'ipaddress-repair': {
    steps: [
      [
        remove(`${NETWORKING}/ipaddresses`),
        create(
          `${NETWORKING}/ipaddresses`,
          '10.0.0.99',
          { spec: { parentRef: { resource: 'services', namespace: 'default', name: 'kubernetes' } } },
          { labels: { 'ipaddress.kubernetes.io/managed-by': 'ipallocator.k8s.io' } },
        ),
      ],
    ],
  },
  'stopped-nodes': {
    steps: [
      [
        pod('p', { nodeName: 'n' }),
        patch(`${NS}/pods/p/status`, { status: { conditions: [{ type: 'Ready', status: 'True' }] } }),
        create(NODES, 'n', {}, { labels: { 'gunwale.dev/simulated': 'true' } }),
      ],
    ],
  },
  namespace: namespaces,
  serviceaccount: namespaces,
  'root-ca-cert-publisher': namespaces,
  'garbage-collector': { steps: [['Background', 'Foreground', 'Orphan'].map(deleteOwner)] },
  'clusterrole-aggregation': {
    steps: [
      [
        create(ROLES, 'part', { rules: [{ nonResourceURLs: ['/a'], verbs: ['get'] }] }, { labels: { a: 'b' } }),
        create(ROLES, 'whole', { aggregationRule: { clusterRoleSelectors: [{ matchLabels: { a: 'b' } }] } }),
      ],
    ],
  },
  resourcequota: { steps: [[create(`${NS}/resourcequotas`, 'q', { spec: { hard: { pods: '1' } } })]] },
  'validatingadmissionpolicy-status': {
    steps: [
      [
        create('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies', 'p', {
          spec: {
            matchConstraints: {
              resourceRules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*'] }],
            },
            validations: [{ expression: 'true' }],
          },
        }),
      ],
    ],
  },
  csr: {
    settings: { clusterSigning },
    steps: [
      [
        create(`${CERTIFICATES}/certificatesigningrequests`, 'r', {
          spec: {
            request: btoa(nodeRequest.toString('pem')),
            signerName: 'kubernetes.io/kube-apiserver-client-kubelet',
            usages: ['digital signature', 'client auth'],
          },
        }),
      ],
      [60 * MINUTE],
    ],
  },
  tokencleaner: bootstrapTokens,
  bootstrapsigner: bootstrapTokens,
  'serviceaccount-token': {
    steps: [[account, token], [remove(`${NS}/secrets/t`)], [token, remove(`${NS}/serviceaccounts/a`)]],
  },
  'legacy-service-account-token-cleaner': { steps: [[account, token, 367 * DAY], [367 * DAY]] },
  'pvc-protection': {
    settings: LATEST,
    steps: [
      [create(CLAIMS, 'c', CLAIM), patch(`${CLAIMS}/c/status`, { status: { phase: 'Bound' } })],
      [remove(`${CLAIMS}/c`)],
    ],
  },
  'pv-protection': volumes,
  'persistentvolume-phase': volumes,
  'volumeattributesclass-protection': {
    steps: [
      [create(`${STORAGE}/volumeattributesclasses`, 'c', { driverName: 'd', parameters: { a: 'b' } })],
      [remove(`${STORAGE}/volumeattributesclasses/c`)],
    ],
  },
  'ephemeral-volume': { steps: [[pod('p', { volumes: [{ name: 'v', ephemeral: { volumeClaimTemplate: CLAIM } }] })]] },
  'resource-claim': {
    steps: [
      [
        create(NODES, 'a'),
        create(`${DEVICES}/resourceclaimtemplates`, 't', {
          spec: { spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } } },
        }),
        pod('p', { nodeName: 'a', resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 't' }] }),
      ],
      [
        onOnly(`${DEVICES}/resourceclaims`, (path) =>
          patch(path, { metadata: { finalizers: ['resource.kubernetes.io/delete-protection'] } }),
        ),
        onOnly(`${DEVICES}/resourceclaims`, (path) => patch(`${path}/status`, { status: { allocation } })),
      ],
      [setPhase('p', 'Succeeded')],
    ],
  },
  'service-cidr': {
    steps: [
      [create(`${NETWORKING}/servicecidrs`, 'more', { spec: { cidrs: ['10.200.0.0/24'] } })],
      [remove(`${NETWORKING}/servicecidrs/more`)],
    ],
  },
  podgc: { steps: [[create(NODES, 'a'), pod('p', { nodeName: 'a' }), remove(`${NODES}/a`), MINUTE]] },
  ttl: { steps: [[create(NODES, 'a')]] },
  'clustertrustbundle-publisher': {
    settings: LATEST,
    steps: [
      [onOnly(BUNDLES, (path) => patch(path, { spec: { trustBundle: otherCA.certificate } }))],
      [(cluster) => cluster.restart({ serverCA: otherCA.certificate })],
    ],
  },
  'podcertificaterequest-cleaner': {
    settings: LATEST,
    steps: [
      [
        create(`${CERTIFICATES}/namespaces/default/podcertificaterequests`, 'r', {
          spec: {
            signerName: 'example.com/s',
            stubPKCS10Request: stub.toString('base64'),
            ...Object.fromEntries(
              ['pod', 'serviceAccount', 'node']
                .flatMap((kind) => [`${kind}Name`, `${kind}UID`])
                .map((key) => [key, 'x']),
            ),
          },
        }),
        20 * MINUTE,
      ],
    ],
  },
  'storage-version-migrator': {
    settings: LATEST,
    steps: [
      [
        definition,
        widget(),
        patch(DEFINITION, { spec: { versions: versions('v2') } }),
        create('/apis/storagemigration.k8s.io/v1/storageversionmigrations', 'm', {
          spec: { resource: { group: 'example.com', resource: 'widgets' } },
        }),
      ],
    ],
  },
};
