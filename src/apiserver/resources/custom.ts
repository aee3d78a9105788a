import { objects } from '../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { encodeStored } from '../../machinery/codec/stored.ts';
import { coerceEmbedded } from '../../machinery/extensions/embedded.ts';
import { schemaWarnings } from '../../machinery/extensions/schema-warnings.ts';
import {
  applySchemaDefaults,
  defaultsFit,
  dropNulls,
  prune,
  type Structural,
} from '../../machinery/meta/structural.ts';
import { treeSize } from '../../machinery/meta/tree-size.ts';
import { requestEntityTooLarge } from '../../machinery/status/status.ts';
import type { RecordMeta } from '../../protocol/storage/keyspace.ts';
import { isDefinition } from './deletion.ts';
import { recordMeta } from './meta.ts';

const schemaOf = (resource: Resource) => resource.custom?.schema as Structural | undefined;
const told = (path: string) => `unknown field "${path}"`;

/**
 * Drops what the schema of a custom resource does not name, in place, and nulls that it does not allow; tells what it
 * did not name, as a strict reading does. Metadata of embedded objects gets its type. Throws a DecodeError where it cannot.
 */
export function pruneCustom(resource: Resource, object: KubeObject): string[] {
  if (resource.custom === undefined) return [];
  const schema = schemaOf(resource);
  const unknown = resource.custom.preserveUnknownFields ? [] : prune(object as JsonValue, schema);
  if (!resource.custom.preserveUnknownFields) dropNulls(object, schema);
  return [...unknown.map(told), ...coerceEmbedded(object, schema)];
}

/** More could not be stored. */
const MAX_DEFAULTS_BYTES = 3 << 20;
/** What defaults may add on a read, beside a multiple of the stored size. A list multiplies it by its objects. */
const READ_DEFAULTS = { bytes: 32 << 10, factor: 8 } as const;

/** Fills in the defaults of the schema of a custom resource, in place. Throws 413 if they are too large. */
export function defaultCustom(resource: Resource, object: KubeObject): void {
  const schema = schemaOf(resource);
  if (schema !== undefined && !defaultsFit(object, schema, MAX_DEFAULTS_BYTES)) {
    const why = `the defaults of the schema would add more than ${MAX_DEFAULTS_BYTES} bytes to the object`;
    throw requestEntityTooLarge(`Request entity too large: ${why}`);
  }
  applySchemaDefaults(object as JsonValue, schema);
}

/** An object that its defaults would inflate is served as stored, so that it can still be listed and deleted. */
function defaultStored(object: KubeObject, schema: Structural): void {
  const { bytes, factor } = READ_DEFAULTS;
  const fits =
    defaultsFit(object, schema, bytes) ||
    defaultsFit(object, schema, Math.min(bytes + factor * treeSize(object).bytes, MAX_DEFAULTS_BYTES));
  if (fits) applySchemaDefaults(object as JsonValue, schema);
}

function pruneTo(resource: Resource, object: KubeObject, schema: Structural | undefined): void {
  if (schema === undefined || resource.custom?.preserveUnknownFields === true) return;
  prune(object as JsonValue, schema);
  dropNulls(object, schema);
}

/**
 * A stored custom object, which is changed, in the version of a row: pruned and defaulted by the schema of the version
 * that it was stored in, unless it is `current`, and pruned by that of the row's.
 */
export function readCustom(resource: Resource, object: KubeObject, current: boolean): KubeObject {
  if (!current) settleStored(resource, object);
  if (object.apiVersion === resource.groupVersion) return object;
  object.apiVersion = resource.groupVersion;
  return pruneToVersion(resource, object);
}

/** A stored custom object, which is changed, as the schema has it by now of the version that it was stored in. */
export function settleStored(resource: Resource, object: KubeObject): void {
  const schema = resource.custom?.schemas.get(object.apiVersion ?? '') as Structural | undefined;
  pruneTo(resource, object, schema);
  if (schema !== undefined) defaultStored(object, schema);
}

/** Drops from a custom object, in place, what the schema of its version does not name. */
export function pruneToVersion(resource: Resource, object: KubeObject): KubeObject {
  pruneTo(resource, object, resource.custom?.schemas.get(object.apiVersion ?? '') as Structural | undefined);
  return object;
}

/** A copy of a custom object with the fields that the schema of a version names; nulls stay. */
export function inVersion(resource: Resource, object: KubeObject, apiVersion: string): KubeObject {
  const out = deepCopy({ ...object, apiVersion });
  const schema = resource.custom?.schemas.get(apiVersion) as Structural | undefined;
  if (schema !== undefined && resource.custom?.preserveUnknownFields !== true) prune(out as JsonValue, schema);
  return out;
}

/**
 * A custom object in the version that its definition stores, with the fields that this knows; where a webhook converts,
 * that is done on the way to the store (conversion/keyspace.ts).
 */
export function customToStorage(resource: Resource, object: KubeObject): KubeObject {
  const { apiVersion } = resource.storage ?? {};
  if (apiVersion === undefined || apiVersion === object.apiVersion || resource.custom?.conversion) return object;
  const out = deepCopy({ ...object, apiVersion });
  pruneTo(resource, out, resource.custom?.schemas.get(apiVersion) as Structural | undefined);
  return out;
}

/** Tags a record that lacks defaults of its version. No definition has this generation, so every read applies them. */
const NO_GENERATION = 2 ** 31 - 1;

/**
 * The value and metadata of a custom object's record. As upstream, only the defaults of the request are stored. Those of
 * the storage version, and those of a status that a create drops, are applied on each read; field selectors see them.
 */
export function encodeCustom(resource: Resource, object: KubeObject): { value: Uint8Array; meta: RecordMeta } {
  const { schemas, generation } = resource.custom!;
  const schema = schemas.get(object.apiVersion ?? '') as Structural | undefined;
  const isComplete = schema === undefined || defaultsFit(object, schema, 0);
  const { value, tag } = encodeStored(object, isComplete ? generation : NO_GENERATION);
  const served = isComplete ? object : deepCopy(object);
  if (!isComplete) defaultStored(served, schema);
  return { value, meta: recordMeta(resource, served, tag) };
}

const STANDARD_FINALIZERS: ReadonlySet<string> = new Set(['orphan', 'foregroundDeletion', 'kubernetes']);

/** Warnings about the finalizers that a write brings to a custom object. */
function finalizerWarnings(object: KubeObject, old?: KubeObject): string[] {
  const known = new Set([...STANDARD_FINALIZERS, ...(old?.metadata.finalizers ?? [])]);
  const names = [...new Set(object.metadata.finalizers ?? [])].filter(
    (name) => !name.includes('/') && !known.has(name),
  );
  return names.sort().map((name) => {
    const form = name.includes('.') ? 'name including a path (/)' : 'name';
    const why = `prefer a domain-qualified finalizer ${form} to avoid accidental conflicts with other finalizer writers`;
    return `metadata.finalizers: ${JSON.stringify(name)}: ${why}`;
  });
}

/** Warnings about what a write brings to a custom object, or to the schemas of a definition. */
export function writeWarnings(resource: Resource, object: KubeObject, old?: KubeObject): string[] {
  if (resource.custom !== undefined) return finalizerWarnings(object, old);
  if (!isDefinition(resource)) return [];
  const known = new Set(old && schemaWarnings(old));
  return schemaWarnings(object).filter((warning) => !known.has(warning));
}

/** Whether a definition, as stored, still makes the row that a client is served by. */
export function isCurrentDefinition(resource: Resource, definition: KubeObject): boolean {
  const spec = isObject(definition.spec) ? definition.spec : {};
  const versions = objects(spec.versions);
  const served = versions.some((v) => v.name === resource.version && v.served === true);
  return served && (definition.metadata.generation ?? 1) === resource.custom?.generation;
}
