import { gzipSync } from 'node:zlib';
import { text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { encodeProtobuf } from '../../machinery/codec/protobuf/protobuf.ts';
import { hex } from '../../util/cache.ts';
import { encodeTree } from '../request/encode.ts';
import { type Negotiated, PROTOBUF_TYPE } from '../request/negotiate.ts';

/** A document that stays the same for as long as its catalog, kept with every encoding that was asked for. */
export interface Document {
  object: JsonObject;
  groupVersion: string;
  kind: string;
  bodies: Map<string, Uint8Array>;
  etag?: string;
}

/** A document around a tree; `groupVersion` and `kind` name its protobuf message. */
export const makeDocument = (object: JsonObject, groupVersion: string, kind: string): Document => ({
  object,
  groupVersion,
  kind,
  bodies: new Map(),
});

/** Bytes of a document in a negotiated form. */
export function documentBody(document: Document, form: Negotiated): Uint8Array {
  const key = form.pretty ? `${form.mediaType} pretty` : form.mediaType;
  let body = document.bodies.get(key);
  if (body === undefined) {
    const { object, groupVersion, kind } = document;
    body =
      form.mediaType === PROTOBUF_TYPE
        ? encodeProtobuf(object as KubeObject, groupVersion, kind, text(object.apiVersion))
        : encodeTree(object, form, groupVersion, kind);
    document.bodies.set(key, body);
  }
  return body;
}

const compressed = new WeakMap<Uint8Array, Uint8Array>();

/** The gzip of a {@link documentBody}, cached for as long as that is. */
export function gzipOf(body: Uint8Array): Uint8Array {
  if (!compressed.has(body)) compressed.set(body, gzipSync(body, { level: 1 }));
  return compressed.get(body)!;
}

/** Upper-case hexadecimal SHA-512 of bytes, as upstream makes entity tags and hashes of documents. */
export async function sha512(bytes: Uint8Array): Promise<string> {
  return hex(await crypto.subtle.digest('SHA-512', bytes as Uint8Array<ArrayBuffer>)).toUpperCase();
}
