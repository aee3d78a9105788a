import fieldSelectors from '#tables/fieldselectors';
import fieldSelectorsChanges from '#tables/fieldselectors.changes';
import metadataStrategies from '#tables/metadata-strategies';
import metadataStrategiesChanges from '#tables/metadata-strategies.changes';
import resources from '#tables/resources';
import resourcesChanges from '#tables/resources.changes';
import type { ClientConfig } from './client-config.ts';
import type { Features } from './features.ts';
import { perRelease, RELEASES, type Release, releasesUpTo } from './releases.ts';
import { featuresOnRead } from './stored-forms.ts';
import { releaseTable } from './table-changes.ts';

export type Verb = 'create' | 'delete' | 'deletecollection' | 'get' | 'list' | 'patch' | 'update' | 'watch';

export interface Subresource {
  name: string;
  /** Kind that the subresource takes and answers, for example `autoscaling/v1 Scale`; group and version default to the parent's. */
  group: string;
  version: string;
  kind: string;
  verbs: ReadonlySet<Verb>;
}

/** What create and update do to an object before validation, and which resources may be created by PUT. */
export interface Strategy {
  allowCreateOnUpdate: boolean;
  allowUnconditionalUpdate: boolean;
  gracefulDelete: boolean;
  deleteReturnsObject: boolean;
  /** `OrphanDependents` orphans when a delete names no policy. */
  defaultGarbageCollectionPolicy?: string;
  /** Top-level parts whose change raises `metadata.generation`; empty: the resource keeps none. */
  generationRises: readonly string[];
  /** Paths that an update through this endpoint cannot change. */
  keepsOld: readonly string[];
  /** Paths that create clears (`null`) or sets. */
  onCreate: Readonly<Record<string, unknown>>;
  /** Fields that server-side apply drops, per served version. */
  resetFields: Readonly<Record<string, readonly string[]>>;
  /** Seconds after which a record expires (events), if it does. */
  expires?: boolean;
  stored: boolean;
}

/** One served resource of one group and version: a row of the registry. */
export interface Resource {
  group: string;
  version: string;
  /** `v1` or `apps/v1`. */
  groupVersion: string;
  /** Plural, as in the URL. */
  resource: string;
  singular: string;
  kind: string;
  listKind: string;
  namespaced: boolean;
  verbs: ReadonlySet<Verb>;
  shortNames: readonly string[];
  categories: readonly string[];
  subresources: ReadonlyMap<string, Subresource>;
  /** apiVersion of the stored form; the key prefix below which records live, without a trailing slash. */
  storage?: { apiVersion: string; prefix: string };
  storageVersionHash: string;
  strategy: Strategy;
  /** Strategies of the subresources that have one. */
  subresourceStrategies: ReadonlyMap<string, Strategy>;
  /** Selectable fields, and the message for any other with `<field>` in it. */
  fields: readonly string[];
  unknownFieldMessage: string;
  /** Set for built-in resources: the release whose fields, defaults and strategy the row has. */
  release?: Release;
  /** Set if reads add the defaults of these features, and hide the fields that the release lacks. */
  onRead?: Features | undefined;
  /** Set for resources that a CustomResourceDefinition made. */
  custom?: CustomResource;
}

/** What a CRD version adds to its row. */
export interface CustomResource {
  /** openAPIV3Schema of this version. */
  schema: unknown;
  /** Those of all versions of the definition, served or not, by apiVersion. */
  schemas: ReadonlyMap<string, unknown>;
  /** The subresources of all versions of the definition, served or not, by version. */
  versions: ReadonlyMap<string, Resource['subresources']>;
  /** Text of the warning that every use of this version gets. */
  deprecation?: string;
  generation: number;
  /** Who converts between its versions; left out: they only differ in their apiVersion. */
  conversion?: { client: ClientConfig; versions: readonly string[] };
  preserveUnknownFields: boolean;
  /** Its definition is being deleted: no more objects are created. */
  terminating?: boolean;
  printerColumns: {
    name: string;
    type: string;
    format?: string;
    description?: string;
    priority?: number;
    jsonPath: string;
  }[];
  scale?: { specReplicasPath: string; statusReplicasPath: string; labelSelectorPath?: string };
  /** Where the replicas are in all versions of the definition. */
  replicasPaths: ReplicasPaths;
}

interface RawResource {
  kind: string;
  namespaced: boolean;
  singular: string;
  verbs: string[];
  shortNames?: string[];
  categories?: string[];
  storageVersionHash?: string;
  storage?: { apiVersion: string; prefix: string; expires?: unknown };
  subresources?: Record<string, { kind: string; group?: string; version?: string; verbs: string[] }>;
}
interface RawStrategy {
  allowCreateOnUpdate?: boolean;
  allowUnconditionalUpdate?: boolean;
  gracefulDelete?: boolean;
  deleteReturnsObject?: boolean;
  defaultGarbageCollectionPolicy?: string;
  expires?: unknown;
  store?: boolean;
  onCreate?: Record<string, unknown>;
  onUpdate?: { generationRises?: string[]; keepsOld?: string[] };
  resetFields?: Record<string, string[]>;
}

interface ResourceTable {
  groupOrder: { aggregated: [string, ...string[]][]; legacyApis: string[] };
  groupVersions: Record<
    string,
    { discoveryOrder: string[]; legacyOrder: string[]; resources: Record<string, RawResource> }
  >;
}

export const resourceTable: (release: Release) => ResourceTable = releaseTable(resources, resourcesChanges);
const strategyTable = releaseTable<Record<string, RawStrategy>>(metadataStrategies, metadataStrategiesChanges);
const fieldTable = releaseTable<Record<string, { fields: Record<string, unknown>; otherwise: string }>>(
  fieldSelectors,
  fieldSelectorsChanges,
);

const isPrerelease = (version: string): boolean => /alpha|beta/.test(version);

/**
 * Storage versions by key prefix. The first release that serves a resource decides for good, so that no upgrade or
 * rollback has to convert records. Where upstream stores a beta version of a stable resource, the stable one is stored.
 */
const storageVersions = perRelease((release): ReadonlyMap<string, string> => {
  const versions = new Map<string, string>();
  for (const one of releasesUpTo(release)) {
    // Stable versions come first.
    for (const [groupVersion, { resources: rows }] of Object.entries(resourceTable(one).groupVersions)) {
      for (const { storage } of Object.values(rows)) {
        if (storage === undefined || versions.has(storage.prefix)) continue;
        const isStable = isPrerelease(storage.apiVersion) && !isPrerelease(groupVersion);
        versions.set(storage.prefix, isStable ? groupVersion : storage.apiVersion);
      }
    }
  }
  return versions;
});

function strategy(release: Release, key: string): Strategy {
  const raw = strategyTable(release)[key] ?? {};
  return {
    allowCreateOnUpdate: raw.allowCreateOnUpdate ?? false,
    allowUnconditionalUpdate: raw.allowUnconditionalUpdate ?? false,
    gracefulDelete: raw.gracefulDelete ?? false,
    deleteReturnsObject: raw.deleteReturnsObject ?? false,
    ...(raw.defaultGarbageCollectionPolicy === undefined
      ? {}
      : { defaultGarbageCollectionPolicy: raw.defaultGarbageCollectionPolicy }),
    generationRises: raw.onUpdate?.generationRises ?? [],
    keepsOld: raw.onUpdate?.keepsOld ?? [],
    onCreate: raw.onCreate ?? {},
    resetFields: raw.resetFields ?? {},
    ...(raw.expires === undefined ? {} : { expires: Boolean(raw.expires) }),
    stored: raw.store !== false,
  };
}

function row(release: Release, groupVersion: string, resource: string, raw: RawResource): Resource {
  const slash = groupVersion.indexOf('/');
  const group = slash < 0 ? '' : groupVersion.slice(0, slash);
  const version = groupVersion.slice(slash + 1);
  const key = `${groupVersion} ${resource}`;
  const subresources = new Map<string, Subresource>();
  const subresourceStrategies = new Map<string, Strategy>();
  for (const [name, s] of Object.entries(raw.subresources ?? {})) {
    subresources.set(name, {
      name,
      group: s.group ?? group,
      version: s.version ?? version,
      kind: s.kind,
      verbs: new Set(s.verbs as Verb[]),
    });
    subresourceStrategies.set(name, strategy(release, `${key}/${name}`));
  }
  const rawFields = fieldTable(release);
  return {
    release,
    onRead: featuresOnRead(group, resource, { kubernetesVersion: release }),
    group,
    version,
    groupVersion,
    resource,
    singular: raw.singular,
    kind: raw.kind,
    listKind: `${raw.kind}List`,
    namespaced: raw.namespaced,
    verbs: new Set(raw.verbs as Verb[]),
    shortNames: raw.shortNames ?? [],
    categories: raw.categories ?? [],
    subresources,
    ...(raw.storage === undefined
      ? {}
      : { storage: { apiVersion: storageVersions(release).get(raw.storage.prefix)!, prefix: raw.storage.prefix } }),
    storageVersionHash: raw.storageVersionHash ?? '',
    strategy: strategy(release, key),
    subresourceStrategies,
    fields: Object.keys(rawFields[key]?.fields ?? { 'metadata.name': {}, 'metadata.namespace': {} }),
    unknownFieldMessage:
      rawFields[key]?.otherwise ??
      '"<field>" is not a known field selector: only "metadata.name", "metadata.namespace"',
  };
}

/** Rows by `groupVersion` and then plural name. */
export type Apis = ReadonlyMap<string, ReadonlyMap<string, Resource>>;

/** Every built-in resource in every version that a cluster of a release can serve. `servedApis` tells which it does. */
export const knownApis: (release: Release) => Apis = perRelease(
  (release) =>
    new Map(
      Object.entries(resourceTable(release).groupVersions).map(([gv, { resources: rows }]) => [
        gv,
        new Map(Object.entries(rows).map(([name, raw]) => [name, row(release, gv, name, raw)])),
      ]),
    ),
);

function oldestRows(): Apis {
  const apis = new Map<string, Map<string, Resource>>();
  for (const release of RELEASES) {
    for (const [gv, { resources: rows }] of Object.entries(resourceTable(release).groupVersions)) {
      for (const [name, { storage }] of Object.entries(rows)) {
        const isOwn =
          !isPrerelease(gv) || (storage !== undefined && storageVersions(release).get(storage.prefix) === gv);
        if (!isOwn || apis.get(gv)?.has(name)) continue;
        apis.set(gv, (apis.get(gv) ?? new Map<string, Resource>()).set(name, knownApis(release).get(gv)!.get(name)!));
      }
    }
  }
  return apis;
}

/**
 * Every built-in resource of any release, without the alpha and beta versions that only convert from another. These rows
 * are for finding and reading records. A write through the registry takes the row of the cluster's release.
 */
export const builtins: Apis = oldestRows();

/** The same built-in resource in another release. */
export const inRelease = (resource: Resource, release: Release): Resource =>
  knownApis(release).get(resource.groupVersion)?.get(resource.resource) ?? resource;

/** Where the parent keeps its replicas, for example `spec.replicas`, by the parent's apiVersion; versions without scale have none. */
export type ReplicasPaths = Readonly<Record<string, string | undefined>>;
