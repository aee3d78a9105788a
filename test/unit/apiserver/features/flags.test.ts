import { expect, test } from 'vitest';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { isServed } from '../../../../src/apiserver/config/served-apis.ts';
import { noticesOf, parseFlags } from '../../../../src/local/flags/parse.ts';
import { gateSpecs } from '../../../../src/machinery/api/features.ts';
import { referencePage } from './reference-page.ts';
import { settingsFor } from './support.ts';

const configOf = (settings: object): ReturnType<typeof parseConfig> =>
  parseConfig(JSON.stringify({ tenant: { uid: 'a', name: 'a', replicas: [1] }, ...settings }));

test.each([
  ['networking.k8s.io/v1beta1', 'networking.k8s.io/v1beta1', 'ipaddresses', true],
  [' batch/v1 = F ,', 'batch/v1', 'jobs', false],
  ['batch/v1=maybe,batch/v1=1', 'batch/v1', 'jobs', true],
  ['batch/v1/jobs=true,batch/v1=false', 'batch/v1', 'jobs', true],
  ['batch/v1/jobs=true,batch/v1=false', 'batch/v1', 'cronjobs', false],
  ['api/ga=true,api/all=false', 'batch/v1', 'jobs', true],
  ['api/beta=false,api/all=true', 'resource.k8s.io/v1beta2', 'deviceclasses', false],
  ['api/beta=false,api/all=true', 'coordination.k8s.io/v1alpha2', 'leasecandidates', true],
  ['api/beta=true', 'certificates.k8s.io/v1beta1', 'clustertrustbundles', false],
  ['/v1/podtemplates=false,api/v1=true,api/legacy=x', 'v1', 'podtemplates', false],
  ['batch/v1beta1=true', 'batch/v1beta1', 'cronjobs', false],
])('--runtime-config=%s: %s %s is served: %s', (text, groupVersion, resource, served) => {
  expect(isServed(configOf(settingsFor(`--runtime-config=${text}`)), groupVersion, resource)).toBe(served);
});

test.each([
  [['--feature-gates= WatchList = f ,', '--feature-gates=EnvFiles=0'], { WatchList: false, EnvFiles: false }],
  [['--feature-gates=kube:WatchList=false', '--feature-gates=kube: WatchList=true'], { WatchList: true }],
  [['--feature-gates=AllAlpha=false'], { AllAlpha: false }],
  [['--feature-gates='], {}],
])('%j', (flags, featureGates) => {
  expect(settingsFor(...flags)).toEqual({ featureGates });
});

test.each([
  ['1.36', 240],
  ['1.37', 252],
] as const)('every gate of %s is accepted at its default, without a notice', (release, count) => {
  const gates = [...gateSpecs(release)].map(([name, spec]) => `${name}=${spec.default}`);
  const flags = [`--kubernetes-version=${release}`, `--feature-gates=${gates.join()}`];
  expect(Object.keys(configOf(settingsFor(...flags)).featureGates)).toHaveLength(count);
  expect(noticesOf(parseFlags(flags))).toEqual([]);
});

test.each([
  ['--runtime-config=api/all=false', 'invalid runtime-config with only api/all=false'],
  ['--runtime-config=api/all', 'invalid value api/all='],
  ['--runtime-config=api/beta=1', 'invalid value api/beta=1'],
  ['--runtime-config=apps=false', 'runtime-config invalid key apps'],
  ['--runtime-config=apps/v1/deployments/scale=false', 'runtime-config invalid key apps/v1/deployments/scale'],
  ['--runtime-config=example.com/v1', 'unknown api groups example.com/v1'],
  ['--runtime-config=batch/v2alpha1', 'group version batch/v2alpha1 that has not been registered'],
  ['--runtime-config=batch/v1=no', 'invalid value of batch/v1: no'],
  ['--runtime-config=batch/v1/Jobs=false', 'resource is always lowercase plural, not "Jobs"'],
  ['--runtime-config=api/v1/podtemplates=false', 'cannot disable /v1/namespaces, '],
  ['--runtime-config=networking.k8s.io/v1=false', 'networking.k8s.io/v1/servicecidrs: cluster IPs are allocated'],
  [
    '--runtime-config=api/all=true,resource.k8s.io/v1alpha3',
    'not supported: resource.k8s.io/v1alpha3/resourcepoolstatusrequests;',
  ],
  ['--feature-gates=Nope=true', 'unrecognized feature gate: Nope'],
  ['--feature-gates=watchlist=true', 'unrecognized feature gate: watchlist'],
  ['--feature-gates=WatchList', 'missing bool value for WatchList'],
  ['--feature-gates=WatchList=yes', 'invalid value of WatchList=yes'],
  ['--feature-gates=wardle:WatchList=true', 'component not registered: wardle'],
  ['--feature-gates=kube:WatchList=true,EnvFiles=true', 'do not mix use'],
  [
    '--feature-gates=SidecarContainers=false',
    'cannot set feature gate SidecarContainers to false, feature is locked to true',
  ],
  ['--feature-gates=ClusterTrustBundleProjection=true', 'depends on features that are disabled: [ClusterTrustBundle]'],
  ['--feature-gates=CBORServingAndStorage=true', 'not supported: CBORServingAndStorage=true;'],
  ['--feature-gates=AllBeta=true', 'CoordinatedLeaderElection=true'],
  ['--emulated-version=1.35', 'the supported Kubernetes versions are 1.36, 1.37'],
  ['--emulated-version=1.36.3', 'patch version not allowed'],
  ['--emulated-version=wardle=1.2', 'component not registered: wardle'],
  ['--min-compatibility-version=1.34', 'storage versions and CEL libraries are fixed'],
  ['--emulation-forward-compatible', 'it needs an emulated version'],
  ['--runtime-config-emulation-forward-compatible', 'it needs an emulated version'],
])('%s is refused', (flag, message) => {
  expect(() => settingsFor(flag)).toThrow(message);
});

test('the versions of 1.36 select it', () => {
  const flags = [
    '--emulated-version=kube=v1.36.0',
    '--min-compatibility-version=1.35',
    '--emulation-forward-compatible=false',
  ];
  expect(settingsFor(...flags)).toEqual({ kubernetesVersion: '1.36' });
});

test('what has no effect draws a notice', () => {
  const flags = [
    '--runtime-config=api/all=true',
    '--feature-gates=MemoryQoS=true,WatchListClient=false,WatchList=false',
  ];
  expect(noticesOf(parseFlags(flags))).toEqual([
    '--runtime-config: not implemented, so not served: internal.apiserver.k8s.io/v1alpha1/storageversions, resource.k8s.io/v1alpha3/resourcepoolstatusrequests.',
    '--feature-gates: no effect of MemoryQoS (read only by other components); no effect of WatchListClient (internal to kube-apiserver).',
  ]);
});

test.each([
  [{ runtimeConfig: { v1: false } }, 'runtimeConfig: cannot disable /v1/namespaces'],
  [
    { runtimeConfig: { 'api/all': true } },
    'runtimeConfig: not supported: internal.apiserver.k8s.io/v1alpha1/storageversions',
  ],
  [{ featureGates: { PodCertificateRequest: true } }, 'featureGates: not supported: PodCertificateRequest=true'],
])('the settings %j are refused', (settings, message) => {
  expect(() => configOf(settings)).toThrow(message);
});

test('docs/features.md is up to date', async () => {
  await expect(referencePage()).toMatchFileSnapshot('../../../../docs/features.md');
});
