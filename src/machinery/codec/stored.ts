/**
 * The stored form of an object: its JSON beginning with kind, apiVersion and metadata, without resourceVersion. The
 * offsets in the tag let answers be made by copying bytes, which is what most reads do.
 */

import { type StoredRecord, TooLargeError, type ValueTag } from '../../protocol/storage/keyspace.ts';
import { escapeGrowth, escapeHtml } from '../../util/go-json-escapes.ts';
import { compareText } from '../../util/go-strings.ts';
import { isObject, type JsonObject, type JsonValue, type KubeObject, setKey } from '../api/object.ts';
import { arrange } from './arrange.ts';
import { jsonText, parseRawJson, parseTree, stringifyJson } from './json/json.ts';
import { MAX_BODY_BYTES } from './limits.ts';
import { keepsRawJson } from './plan.ts';
import { hasProtobuf } from './protobuf/protobuf.ts';
import { recordEncoder } from './protobuf/stored.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const COMMA = 0x2c;
const NEWLINE = 0x0a;
const KIND_AT = '{"kind":"'.length;

/**
 * The bytes to store; equal objects give equal bytes. `schema`: see ValueTag; 0 means a built-in kind. The object must
 * have a kind, an apiVersion and at least one member of metadata besides resourceVersion.
 */
export function encodeStored(object: KubeObject, schema = 0): { value: Uint8Array; tag: ValueTag } {
  // Sizing a large value parses it again, so the text and the arranged copy must be unreachable by then.
  const { value, tag } = encodeText(object, schema);
  const { apiVersion = '', kind = '' } = object;
  if (schema === 0 && hasProtobuf(apiVersion, kind)) tag.sizes = recordEncoder(apiVersion, kind).sizes(value);
  return { value, tag };
}

function encodeText(object: KubeObject, schema: number): { value: Uint8Array; tag: ValueTag } {
  const {
    kind = '',
    apiVersion = '',
    metadata,
    ...rest
  } = schema === 0 ? arrange(object) : (sorted(object) as KubeObject);
  const { resourceVersion: _, name, generateName, namespace, selfLink, uid, ...others } = metadata;
  const typeMeta = `{"kind":${JSON.stringify(kind)},"apiVersion":${JSON.stringify(apiVersion)},`;
  const identity = members({ name, generateName, namespace, selfLink, uid });
  const more = members(others);
  // Go writes resourceVersion after uid; where nothing follows that, it goes first.
  const before = `${typeMeta}"metadata":{${identity !== '' && more !== '' ? `${identity},` : ''}`;
  const text = `${before}${more === '' ? identity : more}}${after(members(rest))}}`;
  const value = encoder.encode(text);
  const isAscii = value.length === text.length;
  const byteLength = (part: string) => (isAscii ? part.length : encoder.encode(part).length);
  return {
    value,
    tag: {
      storageVersion: apiVersion,
      schema,
      typeMetaEnd: byteLength(typeMeta),
      resourceVersionAt: byteLength(before),
    },
  };
}

/** The members of an object as JSON, without the braces around them. */
function members(object: JsonObject): string {
  const text = jsonText(object);
  // Escaping can make it six times as long, which no replica would store.
  if (text.length > MAX_BODY_BYTES / 5 && escapeGrowth(text) > MAX_BODY_BYTES)
    throw new TooLargeError('value is too large');
  return escapeHtml(text).slice(1, -1);
}

const after = (text: string): string => (text === '' ? '' : `,${text}`);

/** A tree with the keys of all its maps in order: that of a custom resource's fields is not told by any type. */
function sorted(value: JsonValue): JsonValue {
  if (Array.isArray(value)) return value.map(sorted);
  if (!isObject(value)) return value;
  const out: JsonObject = {};
  for (const key of Object.keys(value).sort(compareText)) {
    const member = value[key];
    if (member !== undefined) setKey(out, key, sorted(member));
  }
  return out;
}

/** The object of a record, parsed, with its resourceVersion. */
export function decodeStored(record: StoredRecord): KubeObject {
  return parseStored(record, objectText(record));
}

export const objectText = (record: StoredRecord): string => decoder.decode(objectJson(record));

/** Parses a record's {@link objectText}, or an edited form of it. */
export function parseStored(record: StoredRecord, text: string): KubeObject {
  const { storageVersion, schema } = record.meta.tag;
  const keeps = schema === 0 && keepsRawJson(storageVersion, text.slice(KIND_AT, text.indexOf('"', KIND_AT)));
  return (keeps ? parseRawJson(text) : parseTree(text)) as KubeObject;
}

/** A whole answer with a record's object, newline included; bytes are only copied. */
export function objectJson(record: StoredRecord): Uint8Array {
  const out = new Uint8Array(splicedLength(record) + 1);
  out[writeObject(out, 0, record)] = NEWLINE;
  return out;
}

/** ListMeta of an answer. */
export interface ListMetadata {
  resourceVersion?: string;
  continue?: string;
  remainingItemCount?: number;
}

/** Metadata of a list as the API has it; those of custom resources say so when there is no more. */
export const listMetadata = (metadata: ListMetadata, custom: boolean): JsonObject => ({
  ...(custom && { continue: '' }),
  ...(metadata as unknown as JsonObject),
});

/**
 * A whole list answer, newline included, by copying bytes. `typeMeta`: items keep kind and apiVersion (custom
 * resources do, built-ins do not).
 */
export function listJson(
  records: readonly StoredRecord[],
  kind: string,
  apiVersion: string,
  metadata: ListMetadata,
  typeMeta = false,
): Uint8Array {
  const head = encoder.encode(
    `${stringifyJson({ kind, apiVersion, metadata: listMetadata(metadata, typeMeta) }).slice(0, -1)},"items":[`,
  );
  return joinItems(head, records, typeMeta, ']}\n');
}

/** Consecutive items of {@link listJson}. `first`: no comma precedes them. */
export function itemsJson(records: readonly StoredRecord[], typeMeta: boolean, first: boolean): Uint8Array {
  return joinItems(first ? [] : [COMMA], records, typeMeta, '');
}

function joinItems(
  head: ArrayLike<number>,
  records: readonly StoredRecord[],
  typeMeta: boolean,
  tail: string,
): Uint8Array {
  let length = head.length + tail.length + Math.max(0, records.length - 1);
  for (const record of records) length += splicedLength(record) - (typeMeta ? 0 : record.meta.tag.typeMetaEnd - 1);
  const out = new Uint8Array(length);
  out.set(head);
  let at = head.length;
  for (const record of records) {
    if (at > head.length) out[at++] = COMMA;
    at = typeMeta ? writeObject(out, at, record) : writeItem(out, at, record);
  }
  writeAscii(out, at, tail);
  return out;
}

/** One line of a JSON watch: `{"type":"ADDED","object":{…}}` and a newline. */
export function watchEventJson(type: string, record: StoredRecord): Uint8Array {
  const head = `{"type":"${type}","object":`;
  const out = new Uint8Array(head.length + splicedLength(record) + 2);
  let at = writeAscii(out, 0, head);
  at = writeObject(out, at, record);
  out[at++] = CLOSE_BRACE;
  out[at] = NEWLINE;
  return out;
}

const SPLICE_HEAD = '"resourceVersion":"';
const SPLICE_TAIL = '",';

function splicedLength(record: StoredRecord): number {
  return record.value.length + SPLICE_HEAD.length + SPLICE_TAIL.length + decimalDigits(record.modRevision);
}

function decimalDigits(n: number): number {
  let digits = 1;
  for (let rest = n; rest >= 10; rest = Math.floor(rest / 10)) digits++;
  return digits;
}

function writeObject(out: Uint8Array, at: number, record: StoredRecord): number {
  const { resourceVersionAt } = record.meta.tag;
  out.set(record.value.subarray(0, resourceVersionAt), at);
  return writeRest(out, at + resourceVersionAt, record);
}

function writeItem(out: Uint8Array, at: number, record: StoredRecord): number {
  const { typeMetaEnd, resourceVersionAt } = record.meta.tag;
  out[at] = OPEN_BRACE;
  out.set(record.value.subarray(typeMetaEnd, resourceVersionAt), at + 1);
  return writeRest(out, at + 1 + resourceVersionAt - typeMetaEnd, record);
}

function writeRest(out: Uint8Array, at: number, record: StoredRecord): number {
  const rest = record.value.subarray(record.meta.tag.resourceVersionAt);
  const end = writeAscii(out, at, `${SPLICE_HEAD}${record.modRevision}${SPLICE_TAIL}`);
  out.set(rest, end);
  return end + rest.length;
}

function writeAscii(out: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) out[at + i] = text.charCodeAt(i);
  return at + text.length;
}
