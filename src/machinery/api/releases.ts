/** The Kubernetes releases that a cluster can be. */

/** The patch release that each one follows, oldest first. */
export const PATCH_VERSIONS = { '1.36': '1.36.8', '1.37': '1.37.3' } as const;

export type Release = keyof typeof PATCH_VERSIONS;

export const RELEASES: readonly Release[] = Object.keys(PATCH_VERSIONS) as Release[];

/** The release of a cluster whose settings name none. It never changes, because a deploy must not upgrade a cluster. */
export const DEFAULT_RELEASE: Release = '1.36';

export const isRelease = (value: unknown): value is Release => RELEASES.includes(value as Release);

/** The part of a cluster's settings that selects its release. */
export interface ReleaseSetting {
  readonly kubernetesVersion?: Release | undefined;
}

export const releaseOf = (settings: ReleaseSetting | undefined): Release =>
  settings?.kubernetesVersion ?? DEFAULT_RELEASE;

/** The releases up to and including this one. */
export const releasesUpTo = (release: Release): readonly Release[] => RELEASES.slice(0, RELEASES.indexOf(release) + 1);

/** An isolate cache with one value per release, each built on first use. */
export function perRelease<T>(build: (release: Release) => T): (release: Release) => T {
  const cache = new Map<Release, T>();
  return (release) => {
    if (!cache.has(release)) cache.set(release, build(release));
    return cache.get(release) as T;
  };
}
