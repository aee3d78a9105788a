import { DEFAULT_RELEASE, perRelease, type Release, releasesUpTo } from './releases.ts';
import type { Resource } from './resource.ts';

export interface Deprecation {
  /** The warning that every use gets. */
  warning: string;
  /** The release without the API, such as `1.39`. */
  removedRelease?: string;
}

/** The minor release that deprecated a version, by `groupVersion` or `groupVersion resource`. It goes three later. */
const DEPRECATED_SINCE: ReadonlyMap<string, number | undefined> = new Map([
  ['admissionregistration.k8s.io/v1alpha1', 35],
  ['certificates.k8s.io/v1alpha1', 34],
  ['coordination.k8s.io/v1beta1', 36],
  ['coordination.k8s.io/v1alpha2', 35],
  ['networking.k8s.io/v1beta1', 34],
  ['resource.k8s.io/v1beta2', 36],
  ['resource.k8s.io/v1beta2 devicetaintrules', undefined],
  ['resource.k8s.io/v1beta1', 35],
  ['resource.k8s.io/v1alpha3', 36],
  ['storage.k8s.io/v1beta1', 34],
]);

/** The versions that each later release deprecates. */
const DEPRECATED_BY: Readonly<Partial<Record<Release, readonly (readonly [groupVersion: string, minor: number])[]>>> = {
  '1.37': [
    ['admissionregistration.k8s.io/v1beta1', 37],
    ['certificates.k8s.io/v1beta1', 37],
    ['storagemigration.k8s.io/v1beta1', 37],
  ],
};

const deprecatedIn = perRelease(
  (release) => new Map([...DEPRECATED_SINCE, ...releasesUpTo(release).flatMap((one) => DEPRECATED_BY[one] ?? [])]),
);

/** The versions whose warning names `v1` as the replacement. */
const REPLACED: ReadonlySet<string> = new Set([
  'admissionregistration.k8s.io/v1beta1',
  'certificates.k8s.io/v1beta1',
  'storage.k8s.io/v1beta1',
  'storagemigration.k8s.io/v1beta1',
]);

const CORE: ReadonlyMap<string, Deprecation> = new Map([
  ['endpoints', { warning: 'v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice' }],
  ['componentstatuses', { warning: 'v1 ComponentStatus is deprecated in v1.19+' }],
]);

export function deprecationOf(row: Resource): Deprecation | undefined {
  const { group, groupVersion, resource, kind, custom, release = DEFAULT_RELEASE } = row;
  if (custom !== undefined) return custom.deprecation === undefined ? undefined : { warning: custom.deprecation };
  if (group === '') return CORE.get(resource);
  const own = `${groupVersion} ${resource}`;
  const deprecated = deprecatedIn(release);
  const since = deprecated.get(deprecated.has(own) ? own : groupVersion);
  if (since === undefined) return undefined;
  const removedRelease = `1.${since + 3}`;
  const replacement = REPLACED.has(groupVersion) ? `; use ${group}/v1 ${kind}` : '';
  const warning = `${groupVersion} ${kind} is deprecated in v1.${since}+, unavailable in v${removedRelease}+${replacement}`;
  return { warning, removedRelease };
}
