import { sharesBuiltinStorage } from '../../machinery/api/builtin-storage.ts';
import { readClientConfig } from '../../machinery/api/client-config.ts';
import { condition, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import type { CustomResource, Resource, Strategy, Subresource, Verb } from '../../machinery/api/resource.ts';
import { compareVersions } from '../../machinery/api/version.ts';
import { heapSize } from '../../util/heap-size.ts';
import { SchemaPool } from './schema-pool.ts';

const verbs: ReadonlySet<Verb> = new Set([
  'delete',
  'deletecollection',
  'get',
  'list',
  'patch',
  'create',
  'update',
  'watch',
]);
const subresourceVerbs: ReadonlySet<Verb> = new Set(['get', 'patch', 'update']);

/**
 * The rows of a CustomResourceDefinition's served versions, or none while it is not Established. `generationRises` is
 * `['*']`: any change outside metadata (and outside status, where that is a subresource) raises the generation.
 */
export async function customResources(crd: JsonObject): Promise<Resource[]> {
  const spec = mapOf(crd.spec);
  const established = condition(mapOf(crd.status).conditions, 'Established')?.status === 'True';
  if (!established || !Array.isArray(spec.versions)) return [];
  // Earlier releases accepted such a definition.
  if (sharesBuiltinStorage(text(spec.group), text(mapOf(spec.names).plural))) return [];
  const versions = spec.versions.filter(isObject);
  const storage = versions.find((v) => v.storage === true);
  const served = versions.filter((v) => v.served === true);
  const current = served.filter((v) => v.deprecated !== true).map((v) => text(v.name));
  const names = mapOf(mapOf(crd.status).acceptedNames ?? spec.names);
  const common: Common = {
    names,
    storageVersion: text(storage?.name),
    newest: current.sort(compareVersions)[0],
    aliases: { shortNames: texts(names.shortNames), categories: texts(names.categories) },
    custom: {
      schemas: schemas(spec),
      versions: new Map(
        versions.map((v) => [text(v.name), subresources(text(spec.group), text(v.name), text(names.kind), v)]),
      ),
      replicasPaths: replicasPaths(spec),
      ...conversion(mapOf(spec.conversion)),
    },
  };
  return Promise.all(served.map((v) => row(crd, spec, v, common)));
}

/** What the rows of a definition share. */
interface Common {
  names: JsonObject;
  storageVersion: string;
  /** Of the served versions that are not deprecated. */
  newest: string | undefined;
  aliases: Pick<Resource, 'shortNames' | 'categories'>;
  custom: Pick<CustomResource, 'schemas' | 'versions' | 'replicasPaths' | 'conversion'>;
}

/** A row with its strategies, and its entries in discovery. */
const ROW_BYTES = 2000;

/**
 * Pools the schemas of a definition, in place, and returns the memory that its rows keep alive. That does not depend on
 * whether it is established, since the write that establishes it is not checked against the policy size.
 */
export function poolDefinition(crd: JsonObject): number {
  const { versions, ...spec } = mapOf(crd.spec);
  const pool = new SchemaPool();
  const rowBytes = ROW_BYTES + Math.max(heapSize(spec.names), heapSize(mapOf(crd.status).acceptedNames));
  let bytes = heapSize(spec);
  for (const { schema, ...version } of objects(versions)) {
    bytes += rowBytes + heapSize(version);
    if (isObject(schema) && schema.openAPIV3Schema !== undefined)
      schema.openAPIV3Schema = pool.share(schema.openAPIV3Schema);
  }
  return bytes + pool.bytes;
}

async function row(crd: JsonObject, spec: JsonObject, version: JsonObject, common: Common): Promise<Resource> {
  const group = text(spec.group);
  const { names, storageVersion } = common;
  const plural = text(names.plural);
  const kind = text(names.kind);
  const name = text(version.name);
  const hasStatus = isObject(mapOf(version.subresources).status);
  const groupVersion = `${group}/${name}`;
  const strategy = customStrategy(hasStatus ? { [groupVersion]: ['status'] } : {});
  const statusStrategy = customStrategy({ [groupVersion]: ['metadata', 'spec'] });
  const selectable = objects(version.selectableFields);
  return {
    group,
    version: name,
    groupVersion,
    resource: plural,
    singular: text(names.singular),
    kind,
    listKind: text(names.listKind) || `${kind}List`,
    namespaced: spec.scope === 'Namespaced',
    verbs,
    ...common.aliases,
    subresources: common.custom.versions.get(name)!,
    storage: { apiVersion: `${group}/${storageVersion}`, prefix: `/registry/${group}/${plural}` },
    storageVersionHash: await storageVersionHash(`${group}/${storageVersion}/${kind}`),
    strategy,
    subresourceStrategies: new Map(hasStatus ? [['status', statusStrategy]] : []),
    fields: ['metadata.name', 'metadata.namespace', ...selectable.map((f) => text(f.jsonPath).replace(/^\./, ''))],
    unknownFieldMessage: 'field label not supported: <field>',
    custom: custom(crd, spec, version, common),
  };
}

function customStrategy(resetFields: Strategy['resetFields']): Strategy {
  return {
    allowCreateOnUpdate: false,
    allowUnconditionalUpdate: false,
    gracefulDelete: false,
    deleteReturnsObject: false,
    generationRises: ['*'],
    keepsOld: [],
    onCreate: {},
    resetFields,
    stored: true,
  };
}

function subresources(group: string, version: string, kind: string, of: JsonObject): Map<string, Subresource> {
  const declared = mapOf(of.subresources);
  const out = new Map<string, Subresource>();
  if (isObject(declared.status)) out.set('status', { name: 'status', group, version, kind, verbs: subresourceVerbs });
  if (isObject(declared.scale)) {
    out.set('scale', { name: 'scale', group: 'autoscaling', version: 'v1', kind: 'Scale', verbs: subresourceVerbs });
  }
  return out;
}

function custom(crd: JsonObject, spec: JsonObject, version: JsonObject, common: Common): CustomResource {
  const scale = mapOf(version.subresources).scale;
  const generation = mapOf(crd.metadata).generation;
  const columns = Array.isArray(version.additionalPrinterColumns) ? version.additionalPrinterColumns : [];
  return {
    schema: mapOf(version.schema).openAPIV3Schema,
    ...common.custom,
    ...deprecation(spec, version, common.newest),
    generation: typeof generation === 'number' ? generation : 1,
    preserveUnknownFields: spec.preserveUnknownFields === true,
    ...(mapOf(crd.metadata).deletionTimestamp === undefined ? {} : { terminating: true }),
    printerColumns: columns as CustomResource['printerColumns'],
    ...(isObject(scale) ? { scale: scale as unknown as NonNullable<CustomResource['scale']> } : {}),
  };
}

function schemas(spec: JsonObject): Map<string, unknown> {
  const versions = objects(spec.versions);
  return new Map(
    versions.map((v) => [`${text(spec.group)}/${text(v.name)}`, mapOf(v.schema).openAPIV3Schema as unknown]),
  );
}

function replicasPaths(spec: JsonObject): CustomResource['replicasPaths'] {
  const path = (version: JsonObject) => mapOf(mapOf(version.subresources).scale).specReplicasPath;
  return Object.fromEntries(
    objects(spec.versions).map((version) => [
      `${text(spec.group)}/${text(version.name)}`,
      text(path(version)) || undefined,
    ]),
  );
}

/** The webhook that converts between the versions, where one does. */
function conversion({ strategy, webhook }: JsonObject): Pick<CustomResource, 'conversion'> {
  if (strategy !== 'Webhook' || !isObject(webhook)) return {};
  const client = readClientConfig(mapOf(webhook.clientConfig));
  return { conversion: { client, versions: texts(webhook.conversionReviewVersions) } };
}

/** The warning of a deprecated version: its own, or one that names the newest version to use instead. */
function deprecation(spec: JsonObject, version: JsonObject, newest: string | undefined): { deprecation?: string } {
  if (version.deprecated !== true) return {};
  if (typeof version.deprecationWarning === 'string') return { deprecation: version.deprecationWarning };
  const group = text(spec.group);
  const kind = text(mapOf(spec.names).kind);
  const name = text(version.name);
  const instead = newest !== undefined && compareVersions(newest, name) < 0 ? `; use ${group}/${newest} ${kind}` : '';
  return { deprecation: `${group}/${name} ${kind} is deprecated${instead}` };
}

/** The first eight bytes of the SHA-256 of `group/version/kind`, in base64, as discovery shows it. */
async function storageVersionHash(groupVersionKind: string): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(groupVersionKind)));
  return btoa(String.fromCharCode(...digest.subarray(0, 8)));
}
