/** Converts between stored records and the object lines of a snapshot. A file names no keys, offsets or index terms. */
import { Buffer } from 'node:buffer';
import * as v from 'valibot';
import { keyOf } from '../../apiserver/resources/keys.ts';
import { recordMeta } from '../../apiserver/resources/meta.ts';
import { sharesBuiltinStorage } from '../../machinery/api/builtin-storage.ts';
import { toStorage } from '../../machinery/api/conversion.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { countValues, parseRawJson, parseTree } from '../../machinery/codec/json/json.ts';
import { DELETION_VALUES, MAX_VALUES } from '../../machinery/codec/limits.ts';
import { keepsRawJson, message, messageName } from '../../machinery/codec/plan.ts';
import { encodeStored } from '../../machinery/codec/stored.ts';
import { checkStoredTypes } from '../../machinery/codec/stored-types.ts';
import { REGISTRY_PREFIX, type StoredRecord } from '../../protocol/storage/keyspace.ts';
import { SnapshotError } from './format.ts';

export type PlainRecord = Pick<StoredRecord, 'key' | 'value' | 'meta'>;

/** An object with the record that stores it. */
export interface Entry extends PlainRecord {
  object: KubeObject;
  /** Shortens the lifetime of an object that expires. */
  maxTtlSeconds?: number;
}

const OBJECT_META = 'k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta';
const MAX_SHOWN_NAME = 320;
/** The most values that a line has beside its object. */
const ENVELOPE_VALUES = 13;
const OBJECT_END = Buffer.from('}');
const CUSTOM_API_VERSION = /^[a-z0-9-]+(\.[a-z0-9-]+)+\/[a-z0-9-]+$/;

const byPrefix: ReadonlyMap<string, Resource> = new Map(
  [...builtins.values()].flatMap((rows) =>
    [...rows.values()].flatMap((row) => (row.storage ? [[row.storage.prefix, row] as const] : [])),
  ),
);

const identifier = v.pipe(v.string(), v.minLength(1));

/** Only what keys and record metadata are made of. The write path has not always validated the rest. */
const lineSchema = v.object({
  resource: v.pipe(v.string(), v.regex(/^[a-z0-9-]{1,63}$/)),
  /** Of a custom resource's definition when the object was last written. */
  definition: v.optional(
    v.object({
      generation: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(2 ** 31)),
      selectableFields: v.pipe(v.array(v.string()), v.maxLength(8)),
    }),
  ),
  object: v.object({
    apiVersion: identifier,
    kind: v.pipe(identifier, v.maxLength(63)),
    metadata: v.object({
      name: identifier,
      namespace: v.optional(identifier),
      uid: identifier,
      ownerReferences: v.optional(v.array(v.object({ uid: v.string() }))),
    }),
  }),
});
type Line = v.InferOutput<typeof lineSchema>;

export function builtinAt(key: string): Resource | undefined {
  const parts = key.split('/', 4);
  return byPrefix.get(parts.join('/')) ?? byPrefix.get(parts.slice(0, 3).join('/'));
}

/** False for node port and quota markers, which are derived from their objects, and for what {@link isMisplaced} finds. */
export const isApiObject = ({ key, meta: { tag } }: PlainRecord): boolean =>
  tag.storageVersion !== '' && (tag.schema === 0 || builtinAt(key) === undefined);

/** Earlier releases stored the objects of a CRD named like a built-in resource among those of that resource. */
export function isMisplaced({ resource, definition, object: { apiVersion } }: ParsedLine): boolean {
  const isCustom = definition !== undefined && CUSTOM_API_VERSION.test(apiVersion) && !builtins.has(apiVersion);
  return isCustom && sharesBuiltinStorage(apiVersion.split('/')[0]!, resource);
}

export function lineOf({ key, value, meta }: PlainRecord): Buffer {
  const selectableFields = Object.keys(meta.fields).filter((field) => !field.startsWith('metadata.'));
  const generation = meta.tag.schema;
  const head =
    generation === 0
      ? { resource: builtinAt(key)!.resource }
      : { resource: key.split('/')[3], definition: { generation, selectableFields } };
  return Buffer.concat([Buffer.from(`${JSON.stringify(head).slice(0, -1)},"object":`), value, OBJECT_END]);
}

/** Earlier releases stored objects of any number of values, which can cost seconds and 100 MiB to handle. */
export const isOversized = (line: Buffer): boolean =>
  line.length > MAX_VALUES &&
  countValues(line.toString()) >
    MAX_VALUES + ENVELOPE_VALUES + (line.includes('"deletionTimestamp"') ? DELETION_VALUES : 0);

/** A line whose object has an identity. */
export interface ParsedLine extends Line {
  text: string;
  tree: KubeObject;
}

export function parseLine(bytes: Buffer): ParsedLine {
  const text = bytes.toString();
  const tree = parseTree(text) as JsonObject;
  const parsed = v.safeParse(lineSchema, tree, { abortEarly: true });
  if (!parsed.success) throw new SnapshotError(`${v.getDotPath(parsed.issues[0])} is missing or invalid`);
  return { ...parsed.output, text, tree: tree.object as KubeObject };
}

export function nameOf({ resource, object: { metadata } }: ParsedLine): string {
  const name = metadata.namespace === undefined ? metadata.name : `${metadata.namespace}/${metadata.name}`;
  return `${resource} ${JSON.stringify(name.slice(0, MAX_SHOWN_NAME)).replace(/\p{Cc}/gu, ' ')}`;
}

/** Returns the depth to which the object has types. */
export function checkTypes(line: ParsedLine): number {
  if (line.definition !== undefined) return checkStoredTypes(message(OBJECT_META), line.tree.metadata as JsonObject);
  const { groupVersion, kind } = builtinResource(line);
  return checkStoredTypes(message(messageName(groupVersion, kind)!), line.tree);
}

export function entryFrom(line: ParsedLine): Entry {
  const { definition, text, tree } = line;
  if (definition !== undefined) return encodeEntry(customResource(line), tree, definition.generation);
  const resource = builtinResource(line);
  const isRaw = keepsRawJson(resource.groupVersion, resource.kind);
  const exact = isRaw ? ((parseRawJson(text) as JsonObject).object as KubeObject) : tree;
  return encodeEntry(resource, toStorage(exact, resource));
}

/** For a line that has passed `checkObject`. */
export const entryOf = (bytes: Buffer): Entry => entryFrom(parseLine(bytes));

export function encodeEntry(resource: Resource, object: KubeObject, generation = 0): Entry {
  const { namespace = '', name = '' } = object.metadata;
  if (resource.namespaced !== (namespace !== ''))
    throw new SnapshotError(`${resource.resource} ${resource.namespaced ? 'need a' : 'have no'} namespace`);
  const { value, tag } = encodeStored(object, generation);
  return { key: keyOf(resource, namespace, name), value, meta: recordMeta(resource, object, tag), object };
}

function builtinResource({ resource, object: { apiVersion, kind } }: Line): Resource {
  const found = builtins.get(apiVersion)?.get(resource);
  if (found?.storage !== undefined && found.kind === kind) return found;
  throw new SnapshotError(`this server does not store ${apiVersion} ${kind} as ${resource}`);
}

/** As much of a resource as keys and record metadata need. Objects can outlive their definition, so it is not consulted. */
function customResource({ resource, definition, object: { apiVersion, metadata } }: Line): Resource {
  const [group] = apiVersion.split('/');
  const prefix = `${REGISTRY_PREFIX}${group}/${resource}`;
  if (!CUSTOM_API_VERSION.test(apiVersion) || builtinAt(prefix) !== undefined)
    throw new SnapshotError(`${apiVersion} ${resource} cannot be a custom resource`);
  const fields: readonly string[] = ['metadata.name', 'metadata.namespace', ...definition!.selectableFields];
  const namespaced = metadata.namespace !== undefined;
  return {
    group,
    groupVersion: apiVersion,
    resource,
    namespaced,
    fields,
    storage: { apiVersion, prefix },
    custom: {},
  } as Resource;
}
