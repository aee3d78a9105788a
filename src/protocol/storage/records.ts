/**
 * The stored form of a record, which is its wire form too, so that replicas copy bytes and never re-encode:
 *
 *     createRevision f64 | modRevision f64 | key string | meta bytes | value (the rest)
 *     meta = storageVersion string, schema, typeMetaEnd, resourceVersionAt varints, terms, labels, fields, version varint,
 *            optionally a count and that many sizes, all varints
 *
 * What follows the two revisions is the *body*, made by the Worker; the revisions are stamped at apply. The version says
 * how the value is encoded; the layout before it is fixed, so replicas store and filter records of any version. The first
 * release writes no version, which means 1, and ignores it.
 */

import { Reader, Writer } from '../wire/bytes.ts';
import type { RecordMeta, Revision, StoredRecord, ValueTag } from './keyspace.ts';
import { PLAIN_META } from './keyspace.ts';

/** Bytes before the body: the two revisions. */
export const HEADER = 16;
const RECORD_VERSION = 1;

/** Encodes key, meta and value of a put. */
export function encodeBody(key: string, meta: RecordMeta, value: Uint8Array): Uint8Array {
  const { tag } = meta;
  const inner = new Writer(256).string(tag.storageVersion).varint(tag.schema).varint(tag.typeMetaEnd);
  inner.varint(tag.resourceVersionAt).strings(meta.terms).stringMap(meta.labels).stringMap(meta.fields);
  inner.varint(RECORD_VERSION);
  if (tag.sizes !== undefined) for (const value of [tag.sizes.length, ...tag.sizes]) inner.varint(value);
  return new Writer(key.length + inner.length + value.length + 16)
    .string(key)
    .bytes(inner.finish())
    .raw(value)
    .finish();
}

/** Puts the revisions before a body. The result owns its buffer. */
export function stampRecord(body: Uint8Array, createRevision: Revision, modRevision: Revision): Uint8Array {
  const record = new Uint8Array(HEADER + body.length);
  const view = new DataView(record.buffer);
  view.setFloat64(0, createRevision);
  view.setFloat64(8, modRevision);
  record.set(body, HEADER);
  return record;
}

/** Copies a record under another mod revision: the last state of something deleted at that revision. */
export function restampRecord(record: Uint8Array, modRevision: Revision): Uint8Array {
  const copy = record.slice();
  new DataView(copy.buffer).setFloat64(8, modRevision);
  return copy;
}

/** The create revision of a stored record. */
export function createRevisionOf(record: Uint8Array): Revision {
  return new DataView(record.buffer, record.byteOffset, 8).getFloat64(0);
}

/** Reads the labels and fields of a stored record, without its value. */
export function metaOf(record: Uint8Array): RecordMeta {
  return decodeMeta(metaBytesOf(record));
}

/** A view of a stored record's encoded metadata. */
export function metaBytesOf(record: Uint8Array): Uint8Array {
  const reader = new Reader(record, HEADER);
  reader.skip();
  return reader.bytes();
}

export function decodeMeta(bytes: Uint8Array): RecordMeta {
  return new MetaView(bytes);
}

/** Reads only the index terms of a stored record. */
export function termsOf(record: Uint8Array): string[] {
  return record.length === 0 ? [] : metaOf(record).terms;
}

/** The stored form of a record with only a key, a mod revision and a tag. */
export function bareRecord(key: string, modRevision: Revision, tag: ValueTag = PLAIN_META.tag): Uint8Array {
  return stampRecord(encodeBody(key, { ...PLAIN_META, tag }, new Uint8Array(0)), 0, modRevision);
}

/**
 * Decodes a stored record. Value and meta are views of the input; the parts of meta are decoded when first asked for.
 * Throws RangeError for a record of a newer version.
 */
export function decodeRecord(record: Uint8Array): StoredRecord {
  const view = new DataView(record.buffer, record.byteOffset, HEADER);
  const reader = new Reader(record, HEADER);
  const key = reader.string();
  const meta = new MetaView(reader.bytes());
  const version = meta.version;
  if (version > RECORD_VERSION)
    throw new RangeError(
      `${key} has record version ${version}, this release reads up to ${RECORD_VERSION}: deploy a newer one`,
    );
  return { createRevision: view.getFloat64(0), modRevision: view.getFloat64(8), key, meta, value: reader.rest() };
}

/** Record metadata over its encoded bytes: most readers want only the tag. */
class MetaView implements RecordMeta {
  readonly tag: ValueTag;
  readonly #bytes: Uint8Array;
  readonly #termsAt: number;
  readonly #version: number;
  #terms: string[] | undefined;
  #maps: { labels: Record<string, string>; fields: Record<string, string> } | undefined;

  constructor(bytes: Uint8Array) {
    const reader = new Reader(bytes);
    this.tag = {
      storageVersion: reader.string(),
      schema: reader.varint(),
      typeMetaEnd: reader.varint(),
      resourceVersionAt: reader.varint(),
    };
    this.#bytes = bytes;
    this.#termsAt = reader.at;
    for (let terms = reader.varint(); terms > 0; terms--) reader.skip();
    for (let maps = 2; maps > 0; maps--) for (let strings = 2 * reader.varint(); strings > 0; strings--) reader.skip();
    this.#version = reader.done ? 1 : reader.varint();
    if (reader.done || this.#version > RECORD_VERSION) return;
    this.tag.sizes = [];
    for (let count = reader.varint(); count > 0; count--) this.tag.sizes.push(reader.varint());
  }

  get version(): number {
    return this.#version;
  }

  /** Apart from the terms, which every write asks for alone. */
  #decodeMaps() {
    if (this.#maps === undefined) {
      const reader = new Reader(this.#bytes, this.#termsAt);
      for (let terms = reader.varint(); terms > 0; terms--) reader.skip();
      this.#maps = { labels: reader.stringMap(), fields: reader.stringMap() };
    }
    return this.#maps;
  }

  get terms(): string[] {
    this.#terms ??= new Reader(this.#bytes, this.#termsAt).strings();
    return this.#terms;
  }

  get labels(): Record<string, string> {
    return this.#decodeMaps().labels;
  }

  get fields(): Record<string, string> {
    return this.#decodeMaps().fields;
  }
}
