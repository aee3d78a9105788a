/** The built-in resources that one cluster serves. */

import { type Gate, isEnabled } from '../../machinery/api/features.ts';
import { DEFAULT_RELEASE, perRelease, type Release, releaseOf } from '../../machinery/api/releases.ts';
import { type Apis, knownApis, type Resource } from '../../machinery/api/resource.ts';
import { featuresOnRead } from '../../machinery/api/stored-forms.ts';
import type { Config } from './index.ts';
import { isRequested } from './runtime-config.ts';

export type ApiSettings = Pick<Config, 'kubernetesVersion' | 'runtimeConfig' | 'featureGates'>;

/** Resources that also need a feature gate. */
const GATED: ReadonlyMap<string, Gate> = new Map([
  ['clustertrustbundles', 'ClusterTrustBundle'],
  ['podcertificaterequests', 'PodCertificateRequest'],
  ['storageversionmigrations', 'StorageVersionMigrator'],
]);

function underGates(row: Resource, config: ApiSettings): Resource {
  const onRead = featuresOnRead(row.group, row.resource, config);
  return (onRead === undefined) === (row.onRead === undefined) ? row : { ...row, onRead };
}

/** A version with all its resources is the very map of `knownApis`, so that caches can tell by identity. */
function select(config: ApiSettings): Apis {
  const isOn = (groupVersion: string, resource: string): boolean => {
    const gate = GATED.get(resource);
    return isRequested(config.runtimeConfig, groupVersion, resource) && (gate === undefined || isEnabled(config, gate));
  };
  return new Map(
    [...knownApis(releaseOf(config))].flatMap(([groupVersion, rows]) => {
      const served = [...rows.values()]
        .filter((row) => isOn(groupVersion, row.resource))
        .map((row) => underGates(row, config));
      const isWhole = served.length === rows.size && served.every((row) => rows.get(row.resource) === row);
      return served.length === 0
        ? []
        : [[groupVersion, isWhole ? rows : new Map(served.map((row) => [row.resource, row]))] as const];
    }),
  );
}

export const defaultApis: (release: Release) => Apis = perRelease((kubernetesVersion) =>
  select({ kubernetesVersion, runtimeConfig: {}, featureGates: {} }),
);

const cache = new WeakMap<ApiSettings, Apis>();

/** Clusters that serve the default set share {@link defaultApis}, and with it the cached discovery documents. */
export function servedApis(config: ApiSettings | undefined): Apis {
  if (config === undefined) return defaultApis(DEFAULT_RELEASE);
  let apis = cache.get(config);
  if (apis === undefined) {
    apis = select(config);
    const usual = defaultApis(releaseOf(config));
    if (apis.size === usual.size && [...apis].every(([key, rows]) => usual.get(key) === rows)) apis = usual;
    cache.set(config, apis);
  }
  return apis;
}

/** Whether a built-in resource is served; without `resource`, whether any of the version is. */
export function isServed(config: ApiSettings | undefined, groupVersion: string, resource?: string): boolean {
  const rows = servedApis(config).get(groupVersion);
  return rows !== undefined && (resource === undefined || rows.has(resource));
}

/** The release whose rows these are. Every cluster serves namespaces. */
export const releaseOfApis = (apis: Apis): Release => apis.get('v1')?.get('namespaces')?.release ?? DEFAULT_RELEASE;
