/** The APIs that 1.37 serves by default: with their beta versions, and with their gates off. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { certificate, fixedKey, publicKeyOf, signatureOf, stubRequest } from '../../../conformance/x509.mjs';
import { aggregatedDiscovery, CA } from './enabled.ts';
import { apply, get, names, type Profile, patch, post, remove, type Step, table } from './steps.ts';

type Manager = { apiVersion: string };

const RELEASE = '--kubernetes-version=1.37';
export const requests = (version: string) =>
  `/apis/certificates.k8s.io/${version}/namespaces/default/podcertificaterequests`;
const bundles = (version: string) => `/apis/certificates.k8s.io/${version}/clustertrustbundles`;
const rules = (version: string) => `/apis/resource.k8s.io/${version}/devicetaintrules`;
const migrations = (version: string) => `/apis/storagemigration.k8s.io/${version}/storageversionmigrations`;

const key = fixedKey(1);
export const identity = {
  signerName: 'example.com/s',
  podName: 'p',
  podUID: 'pod',
  serviceAccountName: 'a',
  serviceAccountUID: 'account',
  nodeName: 'n',
  nodeUID: 'node',
};
const stub = { stubPKCS10Request: stubRequest(key).toString('base64') };
const proven = (by: KeyObject, saltLength?: number) => ({
  pkixPublicKey: publicKeyOf(by).toString('base64'),
  proofOfPossession: signatureOf(by, Buffer.from('pod'), saltLength).toString('base64'),
});
const request = (name: string, spec: object, pick?: Step['pick']) =>
  post(requests('v1beta1'), name, { spec: { ...identity, ...spec } }, pick);
const nothing = () => null;
/** The order of field managers depends on the second in which each wrote. */
const whole: NonNullable<Step['pick']> = (body) => {
  body.metadata.managedFields?.sort((a: Manager, b: Manager) => a.apiVersion.length - b.apiVersion.length);
  return body;
};
const rsa = generateKeyPairSync('rsa', { modulusLength: 3072 }).privateKey;
const onCurve = (namedCurve: string) => generateKeyPairSync('ec', { namedCurve }).privateKey;

function issued(to: KeyObject): object {
  const now = Math.floor(Date.now() / 1000) * 1000;
  const after = (hours: number) => new Date(now + hours * 3_600_000).toISOString();
  return {
    status: {
      conditions: [{ type: 'Issued', status: 'True', reason: 'Signed', message: '', lastTransitionTime: after(0) }],
      certificateChain: certificate(to, now, Date.parse(after(2))),
      notBefore: after(0),
      beginRefreshAt: after(1),
      notAfter: after(2),
    },
  };
}

const podCertificates = [
  request('stub', stub, whole),
  get(`${requests('v1')}/stub`),
  request('proof', proven(key), whole),
  get(`${requests('v1')}/proof`, ({ spec }) => spec),
  patch(`${requests('v1beta1')}/proof`, { metadata: { annotations: { a: 'b' } } }, whole),
  patch(`${requests('v1beta1')}/proof`, { spec: { proofOfPossession: 'YWJj' } }),
  patch(`${requests('v1')}/proof/status`, issued(key)),
  get(`${requests('v1beta1')}/proof`, ({ spec, status }) => [spec, status]),
  request('p384', proven(onCurve('P-384')), nothing),
  request('p224', proven(onCurve('P-224'))),
  request('pss', proven(rsa, 20), nothing),
  request('pkcs1', proven(rsa)),
  { ...patch(`${requests('v1beta1')}/pss/status`, issued(key)), causesOnly: true as const },
  patch(`${requests('v1beta1')}/pss/status`, issued(rsa), nothing),
  request('other-pod', { ...proven(key), podUID: 'other' }),
  request('both', { ...proven(key), ...stub }),
  request('no-proof', { ...proven(key), proofOfPossession: null }),
  request('no-key', { ...proven(key), pkixPublicKey: 'YWJj' }),
  apply(`${requests('v1beta1')}/stub`, 'm', {
    apiVersion: 'certificates.k8s.io/v1beta1',
    kind: 'PodCertificateRequest',
    metadata: { name: 'stub', labels: { a: 'b' } },
    spec: identity,
  }),
  get(`${requests('v1beta1')}?fieldSelector=spec.nodeName=n`, names),
  table(requests('v1beta1')),
];

/** What is written in one version is read in the other. */
const acrossVersions = (path: (version: string) => string, beta: string, spec: object): Step[] => [
  post(path(beta), 'a', { spec }, whole),
  patch(`${path('v1')}/a`, { metadata: { labels: { a: 'b' } } }, whole),
  get(`${path(beta)}/a`, whole),
  { method: 'PUT', path: `${path(beta)}/a`, body: { metadata: { name: 'a' }, spec } },
  { ...remove(`${path(beta)}/a`), pick: whole },
];

export const betaVersions: Profile = {
  flags: [
    RELEASE,
    '--runtime-config=certificates.k8s.io/v1beta1=true,resource.k8s.io/v1beta2=true,storagemigration.k8s.io/v1beta1=true',
  ],
  bootstrapped: true,
  steps: [
    aggregatedDiscovery,
    get('/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.storagemigration.k8s.io', ({ spec }) => spec),
    ...podCertificates,
    ...acrossVersions(bundles, 'v1beta1', { trustBundle: CA }),
    ...acrossVersions(rules, 'v1beta2', { taint: { key: 'k', effect: 'NoSchedule' } }),
    ...acrossVersions(migrations, 'v1beta1', { resource: { resource: 'pods' } }),
  ],
};

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const ROLES = ['node', 'kube-scheduler', 'controller:device-taint-eviction-controller'];

const asNode = (resource: string): Step =>
  post(
    '/apis/authorization.k8s.io/v1/subjectaccessreviews',
    '',
    {
      spec: {
        user: 'system:node:n',
        groups: ['system:nodes'],
        resourceAttributes: { group: 'certificates.k8s.io', resource, verb: 'list' },
      },
    },
    ({ status }) => status,
  );

const sources = [
  { podCertificate: { signerName: 'example.com/s', keyType: 'ED25519', keyPath: 'k' } },
  { clusterTrustBundle: { name: 'b', path: 'b' } },
];

const without = (...gates: string[]): Profile => ({
  flags: [RELEASE, `--feature-gates=${gates.map((gate) => `${gate}=false`).join()}`],
  bootstrapped: true,
  steps: [
    aggregatedDiscovery,
    ...[requests, bundles, rules, migrations].map((path) => get(path('v1'), names)),
    get('/apis/apiregistration.k8s.io/v1/apiservices', names),
    get(`${RBAC}/clusterroles`, names),
    get(`${RBAC}/clusterrolebindings`, names),
    ...ROLES.map((name) => get(`${RBAC}/clusterroles/system:${name}`, (role) => role.rules)),
    asNode('podcertificaterequests'),
    asNode('clustertrustbundles'),
    post(
      '/api/v1/namespaces/default/podtemplates',
      't',
      {
        template: {
          spec: { containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', projected: { sources } }] },
        },
      },
      ({ template }) => template.spec.volumes,
    ),
  ],
});

export const withoutRequests = without('PodCertificateRequest', 'StorageVersionMigrator', 'DRADeviceTaintRules');
export const withoutBundles = without(
  'ClusterTrustBundle',
  'ClusterTrustBundleProjection',
  'DRADeviceTaints',
  'DRADeviceTaintRules',
);
