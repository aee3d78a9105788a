/** A move of a cluster's objects from one Kubernetes release to another, and what follows from the two API tables. */

import { type ApiSettings, servedApis } from '../../apiserver/config/served-apis.ts';
import { DEFAULT_RELEASE, RELEASES, type Release } from '../../machinery/api/releases.ts';
import type { Resource } from '../../machinery/api/resource.ts';

export interface VersionChange {
  from: ApiSettings;
  to: ApiSettings;
}

export const apiSettingsOf = ({ kubernetesVersion, runtimeConfig, featureGates }: ApiSettings): ApiSettings => ({
  kubernetesVersion,
  runtimeConfig,
  featureGates,
});

/** For a snapshot, which records its release but not its gates. Undefined if the target has that release. */
export const changeInto = (to: ApiSettings, kubernetesVersion: Release = DEFAULT_RELEASE): VersionChange | undefined =>
  kubernetesVersion === to.kubernetesVersion ? undefined : { from: { ...apiSettingsOf(to), kubernetesVersion }, to };

/** In minor releases; negative for a rollback. */
export const distanceOf = ({ from, to }: VersionChange): number =>
  RELEASES.indexOf(to.kubernetesVersion) - RELEASES.indexOf(from.kubernetesVersion);

export const isRollback = (change: VersionChange): boolean => distanceOf(change) < 0;

const servedRows = (settings: ApiSettings): Resource[] =>
  [...servedApis(settings).values()].flatMap((rows) => [...rows.values()]);

const rowsByPrefix = new WeakMap<ApiSettings, ReadonlyMap<string | undefined, Resource[]>>();

/** The row that serves the records of a resource, in their stored version if that is served. */
export function servingRow(settings: ApiSettings, { storage }: Resource): Resource | undefined {
  if (!rowsByPrefix.has(settings))
    rowsByPrefix.set(
      settings,
      Map.groupBy(servedRows(settings), (row) => row.storage?.prefix),
    );
  const rows = rowsByPrefix.get(settings)!.get(storage!.prefix);
  return rows?.find(({ groupVersion }) => groupVersion === storage!.apiVersion) ?? rows?.[0];
}

const removed = new WeakMap<VersionChange, Resource[]>();

/** The rows that are served before the change and not after it. */
export function removedRows(change: VersionChange): Resource[] {
  if (!removed.has(change)) {
    const after = servedApis(change.to);
    removed.set(
      change,
      servedRows(change.from).filter(({ groupVersion, resource }) => !after.get(groupVersion)?.has(resource)),
    );
  }
  return removed.get(change)!;
}
