/** Where the suites and benchmarks keep the manifests. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { cacheManifest, type Folders } from './download.ts';
import { MANIFEST_NAMES, MANIFESTS, type ManifestName } from './sources.ts';

export function manifestFolders({ XDG_CACHE_HOME, GUNWALE_TEST_MATERIAL }: NodeJS.ProcessEnv = process.env): Folders {
  return {
    cache: resolve(XDG_CACHE_HOME || join(homedir(), '.cache'), 'gunwale-manifests'),
    offline: GUNWALE_TEST_MATERIAL ? resolve(GUNWALE_TEST_MATERIAL, 'manifests') : undefined,
  };
}

/** The file exists after {@link fetchManifests}. */
export const manifestPath = (name: ManifestName): string => join(manifestFolders().cache, name);

/** Returns the files' paths. Needs the network for those that are neither cached nor in GUNWALE_TEST_MATERIAL. */
export function fetchManifests(names: readonly ManifestName[] = MANIFEST_NAMES): Promise<string[]> {
  const wanted = MANIFESTS.filter(({ name }) => names.includes(name));
  return Promise.all(wanted.map((manifest) => cacheManifest(manifest, manifestFolders())));
}
