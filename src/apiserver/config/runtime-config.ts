import { perRelease, type Release, releasesUpTo } from '../../machinery/api/releases.ts';
/** Which APIs `--runtime-config` asks for, and whether they can be served. */

/** Values by `api/all`, `api/ga`, `api/beta`, `api/alpha`, `GROUP/VERSION` or `GROUP/VERSION/RESOURCE`. */
export type RuntimeConfig = Readonly<Record<string, boolean>>;

export const WILDCARDS: ReadonlySet<string> = new Set(['api/all', 'api/ga', 'api/beta', 'api/alpha']);

/** The versions that kube-apiserver knows by group. Many no longer have a resource. */
const REGISTERED: ReadonlyMap<string, string> = new Map([
  ['', 'v1'],
  ['admission.k8s.io', 'v1 v1beta1'],
  ['admissionregistration.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['apiextensions.k8s.io', 'v1 v1beta1'],
  ['apiregistration.k8s.io', 'v1 v1beta1'],
  ['apps', 'v1 v1beta2 v1beta1'],
  ['authentication.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['authorization.k8s.io', 'v1 v1beta1'],
  ['autoscaling', 'v2 v1'],
  ['batch', 'v1 v1beta1'],
  ['certificates.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['coordination.k8s.io', 'v1 v1beta1 v1alpha2'],
  ['discovery.k8s.io', 'v1 v1beta1'],
  ['events.k8s.io', 'v1 v1beta1'],
  ['extensions', 'v1beta1'],
  ['flowcontrol.apiserver.k8s.io', 'v1 v1beta3 v1beta2 v1beta1'],
  ['imagepolicy.k8s.io', 'v1alpha1'],
  ['internal.apiserver.k8s.io', 'v1alpha1'],
  ['networking.k8s.io', 'v1 v1beta1'],
  ['node.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['policy', 'v1 v1beta1'],
  ['rbac.authorization.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['resource.k8s.io', 'v1 v1beta2 v1beta1 v1alpha3'],
  ['scheduling.k8s.io', 'v1 v1beta1 v1alpha2'],
  ['storage.k8s.io', 'v1 v1beta1 v1alpha1'],
  ['storagemigration.k8s.io', 'v1beta1'],
]);

/** Where a release's versions differ from those of the release before it. */
const REGISTERED_SINCE: Readonly<Partial<Record<Release, Readonly<Record<string, string>>>>> = {
  '1.37': {
    'lifecycle.k8s.io': 'v1alpha1',
    'scheduling.k8s.io': 'v1 v1beta1 v1alpha3',
    'storagemigration.k8s.io': 'v1 v1beta1',
  },
};

const registered = perRelease(
  (release): ReadonlyMap<string, string> =>
    new Map([...REGISTERED, ...releasesUpTo(release).flatMap((one) => Object.entries(REGISTERED_SINCE[one] ?? {}))]),
);

type Resources = readonly [groupVersion: string, resources: string];

/** What kube-apiserver would serve if asked and Gunwale cannot, except resources whose feature gate is refused anyway. */
export const UNIMPLEMENTED: readonly Resources[] = [
  ['internal.apiserver.k8s.io/v1alpha1', 'storageversions'],
  ['resource.k8s.io/v1alpha3', 'resourcepoolstatusrequests'],
];

const STILL_IN_FORCE = 'the stored objects would stay in force with no way to change them';

/** What cannot be disabled, and why. */
export const REQUIRED: readonly (readonly [...Resources, reason: string])[] = [
  [
    'v1',
    'namespaces configmaps secrets serviceaccounts services endpoints events',
    'the server maintains these objects',
  ],
  ['v1', 'pods nodes persistentvolumes persistentvolumeclaims limitranges resourcequotas', 'admission depends on them'],
  [
    'admissionregistration.k8s.io/v1',
    'mutatingwebhookconfigurations validatingwebhookconfigurations mutatingadmissionpolicies mutatingadmissionpolicybindings validatingadmissionpolicies validatingadmissionpolicybindings',
    STILL_IN_FORCE,
  ],
  ['apiextensions.k8s.io/v1', 'customresourcedefinitions', STILL_IN_FORCE],
  ['apiregistration.k8s.io/v1', 'apiservices', STILL_IN_FORCE],
  ['rbac.authorization.k8s.io/v1', 'clusterroles clusterrolebindings roles rolebindings', STILL_IN_FORCE],
  ['scheduling.k8s.io/v1', 'priorityclasses', STILL_IN_FORCE],
  ['authorization.k8s.io/v1', 'subjectaccessreviews', 'certificate requests are approved through it'],
  ['discovery.k8s.io/v1', 'endpointslices', 'the kubernetes Service is published through it'],
  ['networking.k8s.io/v1', 'ipaddresses servicecidrs', 'cluster IPs are allocated through it'],
];

/** kube-apiserver reads any key below `v1` or `api/v1` as the whole core version. One core resource is `/v1/RESOURCE`. */
export const canonicalKey = (key: string): string => (/^(api\/)?v1(\/|$)/.test(key) ? '/v1' : key);

export const canonicalKeys = (config: RuntimeConfig): RuntimeConfig =>
  Object.fromEntries(
    Object.entries(config)
      .filter(([key]) => key !== 'api/legacy')
      .map(([key, value]) => [canonicalKey(key), value]),
  );

const keyOf = (groupVersion: string): string => (groupVersion === 'v1' ? '/v1' : groupVersion);

/** The most specific key decides, whatever the order of the keys. */
export function isRequested(config: RuntimeConfig, groupVersion: string, resource: string): boolean {
  const key = keyOf(groupVersion);
  const stage = /(alpha|beta)\d+$/.exec(key)?.[1] ?? 'ga';
  return config[`${key}/${resource}`] ?? config[key] ?? config[`api/${stage}`] ?? config['api/all'] ?? stage === 'ga';
}

/** Keys of the listed resources that are, or are not, requested. */
const keysWhere = (config: RuntimeConfig, groupVersion: string, resources: string, requested: boolean): string[] =>
  resources
    .split(' ')
    .filter((resource) => isRequested(config, groupVersion, resource) === requested)
    .map((resource) => `${keyOf(groupVersion)}/${resource}`);

/** Keys of the requested resources that are not implemented. */
export const unimplementedKeys = (config: RuntimeConfig): string[] =>
  UNIMPLEMENTED.flatMap(([groupVersion, resources]) => keysWhere(config, groupVersion, resources, true));

function keyError(key: string, release: Release): string | undefined {
  const [group = '', version, resource = '', ...rest] = key.split('/');
  if (version === undefined || rest.length > 0) return `runtime-config invalid key ${key}`;
  const groupVersion = group === '' ? version : `${group}/${version}`;
  const versions = registered(release).get(group)?.split(' ');
  if (versions === undefined) return `unknown api groups ${groupVersion}`;
  if (!versions.includes(version)) return `group version ${groupVersion} that has not been registered`;
  if (resource === resource.toLowerCase()) return undefined;
  return `invalid key ${key}: group/version/resource and resource is always lowercase plural, not "${resource}"`;
}

/** Why the APIs cannot be served like this: first as kube-apiserver would say, then Gunwale's own limits. */
export function runtimeConfigError(config: RuntimeConfig, release: Release): string | undefined {
  const keys = Object.keys(config);
  if (keys.length === 1 && config['api/all'] === false) return 'invalid runtime-config with only api/all=false';
  const invalid = keys.filter((key) => !WILDCARDS.has(key)).flatMap((key) => keyError(key, release) ?? []);
  if (invalid.length > 0) return invalid.join('; ');
  const missing = REQUIRED.flatMap(([groupVersion, resources, reason]) => {
    const disabled = keysWhere(config, groupVersion, resources, false);
    return disabled.length > 0 ? `cannot disable ${disabled.join(', ')}: ${reason}` : [];
  });
  if (missing.length > 0) return missing.join('; ');
  const unimplemented = unimplementedKeys(config);
  return unimplemented.length > 0 ? `not supported: ${unimplemented.join(', ')}; set each to false` : undefined;
}
