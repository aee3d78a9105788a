/** The built-in resources that one cluster serves. */
import { type Gate, isEnabled } from '../../machinery/api/features.ts';
import { type Apis, knownApis } from '../../machinery/api/resource.ts';
import type { Config } from './index.ts';
import { isRequested } from './runtime-config.ts';

export type ApiSettings = Pick<Config, 'runtimeConfig' | 'featureGates'>;

/** Resources that also need a feature gate. */
const GATED: ReadonlyMap<string, Gate> = new Map([['clustertrustbundles', 'ClusterTrustBundle']]);

/** A version with all its resources is the very map of `knownApis`, so that caches can tell by identity. */
function select({ runtimeConfig, featureGates }: ApiSettings): Apis {
  const isOn = (groupVersion: string, resource: string): boolean => {
    const gate = GATED.get(resource);
    return isRequested(runtimeConfig, groupVersion, resource) && (gate === undefined || isEnabled(featureGates, gate));
  };
  return new Map(
    [...knownApis].flatMap(([groupVersion, rows]) => {
      const served = [...rows].filter(([resource]) => isOn(groupVersion, resource));
      return served.length === 0 ? [] : [[groupVersion, served.length === rows.size ? rows : new Map(served)] as const];
    }),
  );
}

export const defaultApis: Apis = select({ runtimeConfig: {}, featureGates: {} });

const cache = new WeakMap<ApiSettings, Apis>();

/** Clusters that serve the default set share {@link defaultApis}, and with it the cached discovery documents. */
export function servedApis(config: ApiSettings | undefined): Apis {
  if (config === undefined) return defaultApis;
  let apis = cache.get(config);
  if (apis === undefined) {
    apis = select(config);
    const isDefault = apis.size === defaultApis.size && [...apis].every(([key, rows]) => defaultApis.get(key) === rows);
    if (isDefault) apis = defaultApis;
    cache.set(config, apis);
  }
  return apis;
}

/** Whether a built-in resource is served; without `resource`, whether any of the version is. */
export function isServed(config: ApiSettings | undefined, groupVersion: string, resource?: string): boolean {
  const rows = servedApis(config).get(groupVersion);
  return rows !== undefined && (resource === undefined || rows.has(resource));
}
