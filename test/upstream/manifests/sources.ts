/** Other projects' install manifests, all under Apache-2.0. They are downloaded, never committed. */
import type { Manifest } from './download.ts';

const github = (repository: string, commit: string, ...paths: string[]): string[] =>
  paths.map((path) => `https://raw.githubusercontent.com/${repository}/${commit}/${path}`);

const GATEWAY_API_FILES = [
  'backendtlspolicies',
  'gatewayclasses',
  'gateways',
  'grpcroutes',
  'httproutes',
  'listenersets',
  'referencegrants',
  'tcproutes',
  'tlsroutes',
  'udproutes',
  'vap_safeupgrades',
].map((name) => `config/crd/standard/gateway.networking.k8s.io_${name}.yaml`);

const PROMETHEUS_OPERATOR_FILES = [
  'alertmanagerconfigs',
  'alertmanagers',
  'podmonitors',
  'probes',
  'prometheusagents',
  'prometheuses',
  'prometheusrules',
  'scrapeconfigs',
  'servicemonitors',
  'thanosrulers',
].map((name) => `example/prometheus-operator-crd/monitoring.coreos.com_${name}.yaml`);

export const MANIFESTS = [
  {
    name: 'argo-cd-install.yaml',
    urls: github('argoproj/argo-cd', '37ee0097cf851bc2dd7665fc081bbce61a7e836e', 'manifests/install.yaml'),
    sha256: '8e3566afe274f505ebaffbb7bbcb31f459ee7953a07ed161165ec551f3c3f2b9',
  },
  {
    name: 'external-secrets-crds.yaml',
    urls: github(
      'external-secrets/external-secrets',
      'cc5bfbc2234ace9cb0caff4ea89c435cf517b27b',
      'deploy/crds/bundle.yaml',
    ),
    sha256: '08b08d88e9522436698d6c90510b530d491081fbf92015faa7a571bb8b50bc5b',
  },
  {
    name: 'gatekeeper.yaml',
    urls: github('open-policy-agent/gatekeeper', 'dd8507eb97f5ca24dbee34c95d8e6ffa053cb8a0', 'deploy/gatekeeper.yaml'),
    sha256: '6d0cb855dd98291e331d0f730837b5b69eb3b3946b5d38e91b54f86248d18466',
  },
  {
    name: 'gateway-api-standard.yaml',
    urls: github('kubernetes-sigs/gateway-api', '4564255ac2c35d582249b3cdf261bdf51c8bca32', ...GATEWAY_API_FILES),
    sha256: '2cf8174d9766acc74b7c1e82dadd373a3ecba15a5299e8f0f26464601e64bbb9',
  },
  {
    name: 'guestbook.yaml',
    urls: github(
      'kubernetes/examples',
      '279e8e4fe314f6cb7bc55fa3fbc21bbeaa48c0ea',
      'web/guestbook/all-in-one/guestbook-all-in-one.yaml',
    ),
    sha256: 'fe751e47f95f3bc48dd63401ce30688fbe148c7df413aea3c2dab2bbcf58b0a5',
  },
  {
    name: 'ingress-nginx-kind.yaml',
    urls: github(
      'kubernetes/ingress-nginx',
      'dbb11b92ddb77bee9c35e462479129354c84f939',
      'deploy/static/provider/kind/deploy.yaml',
    ),
    sha256: '2a3ae008c8786431115502644e77ab398fdebfb721a5d1195ed3089cde3299df',
  },
  {
    name: 'microservices-demo.yaml',
    urls: github(
      'GoogleCloudPlatform/microservices-demo',
      '34ffea9175946982c3088ed84994fe6019ad6e92',
      'release/kubernetes-manifests.yaml',
    ),
    sha256: '41a4736597543ee562c673c0c0446e2cc4bddf2b816c294690e83b38cfcc66a2',
  },
  {
    name: 'prometheus-operator-crds.yaml',
    urls: github(
      'prometheus-operator/prometheus-operator',
      '6adcebc5076c34f4f55f8f5f7b1e528929373ac7',
      ...PROMETHEUS_OPERATOR_FILES,
    ),
    sha256: 'a70294ef60b3c3c935ef2bafd95b569dbec696f3106e07a937ec4a61e271626b',
  },
] as const satisfies readonly Manifest[];

export type ManifestName = (typeof MANIFESTS)[number]['name'];

export const MANIFEST_NAMES: readonly ManifestName[] = MANIFESTS.map(({ name }) => name);
