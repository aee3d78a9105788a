import type { AggregatedVersion, LocalVersion } from '../../machinery/api/api-service.ts';
import { groupVersionOf } from '../../machinery/api/fields.ts';
import { DEFAULT_RELEASE, type Release } from '../../machinery/api/releases.ts';
import { type Apis, type Resource, resourceTable } from '../../machinery/api/resource.ts';
import { compareVersions } from '../../machinery/api/version.ts';
import { localApiService } from '../config/bootstrap-table.ts';
import { defaultApis, releaseOfApis } from '../config/served-apis.ts';

/** The rows of one group version, in the order in which aggregated discovery lists them. */
export interface GroupVersionRows {
  group: string;
  version: string;
  groupVersion: string;
  rows: readonly Resource[];
  /** Who serves it, where that is not this server; then `rows` is empty. */
  aggregated?: AggregatedVersion;
  /** The APIService that sets its priorities, unless the server maintains that. */
  service?: LocalVersion;
}

/** One group with its versions, the preferred one first. */
export interface GroupRows {
  name: string;
  versions: readonly GroupVersionRows[];
}

/** Rows of custom resources by group version and plural name, as the policy bundle keeps them. */
export type CustomRows = ReadonlyMap<string, ReadonlyMap<string, Resource>>;
/** Group versions of other servers, as the policy bundle keeps them. */
export type AggregatedVersions = ReadonlyMap<string, AggregatedVersion>;

/**
 * Everything served to one tenant at one time, and the documents derived from it, built when first asked for. A catalog
 * never changes: other custom resources make another one.
 */
export interface Catalog {
  /** Every group in aggregated order, the core group first. */
  groups: readonly GroupRows[];
  /** The named groups in the order of `/apis` without aggregation. */
  legacyGroups: readonly GroupRows[];
  /** Rows of every group version. */
  byGroupVersion: ReadonlyMap<string, GroupVersionRows>;
  release: Release;
  /** The built-in resources. */
  apis: Apis;
  custom: CustomRows;
  aggregated: readonly AggregatedVersion[];
  /** Derived documents by name. */
  memo: Map<string, unknown>;
}

function builtinGroups(apis: Apis): GroupRows[] {
  const orders = resourceTable(releaseOfApis(apis));
  const versionsOf = (group: string, version: string): GroupVersionRows[] => {
    const groupVersion = groupVersionOf({ group, version });
    const served = apis.get(groupVersion);
    if (served === undefined) return [];
    const rows = orders.groupVersions[groupVersion]!.discoveryOrder.flatMap((name) => served.get(name) ?? []);
    return [{ group, version, groupVersion, rows }];
  };
  return orders.groupOrder.aggregated
    .map(([name, ...versions]) => ({ name, versions: versions.flatMap((version) => versionsOf(name, version)) }))
    .filter(({ versions }) => versions.length > 0);
}

/** Whether a group is served without any custom resource. */
export const isBuiltinGroup = (group: string, apis: Apis = defaultApis(DEFAULT_RELEASE)): boolean =>
  resourceTable(releaseOfApis(apis)).groupOrder.aggregated.some(
    ([name, ...versions]) => name === group && versions.some((version) => apis.has(groupVersionOf({ group, version }))),
  );

/** Order of resources and subresources in a built-in version's own list, as `pods/log`; custom ones have none. */
export const legacyOrder = ({ groupVersion, rows }: GroupVersionRows): readonly string[] | undefined =>
  rows[0]?.release && resourceTable(rows[0].release).groupVersions[groupVersion]?.legacyOrder;

/** Custom groups by name, their versions by kube-aware order, their resources by name. */
function customGroups(custom: CustomRows, apis: Apis): GroupRows[] {
  const groups = new Map<string, GroupVersionRows[]>();
  for (const [groupVersion, rows] of custom) {
    const sorted = [...rows.values()].sort((a, b) => (a.resource < b.resource ? -1 : 1));
    const [first] = sorted;
    if (first === undefined || apis.has(groupVersion)) continue;
    const { group, version } = first;
    groups.set(group, [...(groups.get(group) ?? []), { group, version, groupVersion, rows: sorted }]);
  }
  return [...groups]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, versions]) => ({ name, versions: versions.sort((a, b) => compareVersions(a.version, b.version)) }));
}

/** Groups of equal priority follow the names of their APIServices, `version.group`, in the list without aggregation. */
function byServiceName(a: GroupRows, b: GroupRows): number {
  const first = (g: GroupRows) => g.versions.map((v) => `${v.version}.${v.group}`).sort()[0]!;
  return first(a) < first(b) ? -1 : 1;
}

/** Priorities of custom group versions. */
const CUSTOM_PRIORITY = { group: 1000, version: 100 };
/** The group of APIServices themselves goes before all that they can be of. */
const OWN_PRIORITY = { group: 20_001, version: 0 };

function priorityOf({ groupVersion, rows, service }: GroupVersionRows): typeof CUSTOM_PRIORITY {
  if (service !== undefined) return { group: service.groupPriority, version: service.versionPriority };
  if (rows[0]?.custom !== undefined) return CUSTOM_PRIORITY;
  const spec = localApiService(groupVersion, rows[0]?.release ?? DEFAULT_RELEASE)?.spec;
  return spec === undefined ? OWN_PRIORITY : { group: spec.groupPriorityMinimum, version: spec.versionPriority };
}

function entryOf(service: LocalVersion): GroupVersionRows {
  const { group, version, groupVersion } = service;
  return { group, version, groupVersion, rows: [], service };
}

/** Puts the group versions of APIServices among the groups: in the place of a version of the same name, or beside it. */
function withServices(groups: readonly GroupRows[], added: readonly GroupVersionRows[]): GroupRows[] {
  const byName = new Map(groups.map(({ name, versions }) => [name, versions]));
  for (const one of added) {
    const { group, groupVersion } = one;
    const others = (byName.get(group) ?? []).filter((other) => other.groupVersion !== groupVersion);
    byName.set(group, [...others, one]);
  }
  const byPriority = (a: GroupVersionRows, b: GroupVersionRows) =>
    priorityOf(b).version - priorityOf(a).version || compareVersions(a.version, b.version);
  return [...byName].map(([name, versions]) => ({
    name,
    versions: versions.some((one) => one.service) ? versions.toSorted(byPriority) : versions,
  }));
}

const groupPriority = ({ versions }: GroupRows) => Math.max(...versions.map((one) => priorityOf(one).group));

/** Groups by priority; those of one priority by `tie`, built-in ones as they come. */
function inOrder(
  groups: readonly GroupRows[],
  release: Release,
  tie: (a: GroupRows, b: GroupRows) => number,
): GroupRows[] {
  const isBuiltin = ({ name }: GroupRows) => isBuiltinGroup(name, defaultApis(release));
  return groups.toSorted(
    (a, b) => groupPriority(b) - groupPriority(a) || (isBuiltin(a) && isBuiltin(b) ? 0 : tie(a, b)),
  );
}

function makeCatalog(custom: CustomRows, aggregated: readonly AggregatedVersion[], apis: Apis): Catalog {
  const release = releaseOfApis(apis);
  const builtin = builtinGroups(apis);
  const extra = customGroups(custom, apis);
  const own = [...builtin, ...extra];
  const legacy = resourceTable(release).groupOrder.legacyApis.flatMap(
    (name) => builtin.find((g) => g.name === name) ?? [],
  );
  const ownLegacy = [...legacy, ...extra.toSorted(byServiceName)];
  const isAlone = aggregated.length === 0;
  const remote = aggregated.map((one) => ({ ...entryOf(one), aggregated: one }));
  const groups = isAlone ? own : inOrder(withServices(own, remote), release, (a, b) => (a.name < b.name ? -1 : 1));
  return {
    groups,
    legacyGroups: isAlone ? ownLegacy : inOrder(withServices(ownLegacy, remote), release, byServiceName),
    byGroupVersion: new Map(groups.flatMap((g) => g.versions).map((v) => [v.groupVersion, v])),
    release,
    apis,
    custom,
    aggregated,
    memo: new Map(),
  };
}

const rowsOf = (custom: CustomRows): Resource[] => [...custom.values()].flatMap((rows) => [...rows.values()]);

/** Isolate caches: a catalog follows from its rows and versions alone, and goes with the bundle or those that it was made of. */
const byRows = new WeakMap<CustomRows, { aggregated: AggregatedVersions; catalog: Catalog }>();
const byFirst = new WeakMap<Resource | AggregatedVersion | Apis, Catalog>();
const NO_OTHERS: AggregatedVersions = new Map();

/**
 * The catalog of a tenant's custom resources and of the group versions of other servers. Bundles that hold the very same
 * ones share one; of two bundles, one part may be the same and the other not.
 */
export function catalogOf(
  custom: CustomRows,
  aggregated: AggregatedVersions = NO_OTHERS,
  apis: Apis = defaultApis(DEFAULT_RELEASE),
): Catalog {
  const known = byRows.get(custom);
  if (known?.aggregated === aggregated && known.catalog.apis === apis) return known.catalog;
  const rows = rowsOf(custom);
  const others = [...aggregated.values()];
  const first = rows[0] ?? others[0] ?? apis;
  let catalog = byFirst.get(first);
  if (catalog?.apis !== apis || !same(rowsOf(catalog.custom), rows) || !same(catalog.aggregated, others)) {
    catalog = makeCatalog(custom, others, apis);
    byFirst.set(first, catalog);
  }
  byRows.set(custom, { aggregated, catalog });
  return catalog;
}

/** Discovery without aggregation lists every APIService, even one for which nothing is served. The result is not cached. */
export function withLocalVersions(catalog: Catalog, local: readonly LocalVersion[] = []): Catalog {
  if (local.length === 0) return catalog;
  const groups = withServices(catalog.legacyGroups, local.map(entryOf));
  return { ...catalog, legacyGroups: inOrder(groups, catalog.release, byServiceName), memo: new Map() };
}

const same = <T>(a: readonly T[], b: readonly T[]) => a.length === b.length && a.every((one, i) => one === b[i]);

/** A document derived from a catalog, built when first asked for. */
export function derived<T>(catalog: Catalog, name: string, build: () => T): T {
  const known = catalog.memo.get(name);
  if (known !== undefined) return known as T;
  const built = build();
  catalog.memo.set(name, built);
  return built;
}
