import { gzipSync } from 'node:zlib';
import { isEnabled } from '../../machinery/api/features.ts';
import { type JsonObject, type KubeObject, omitEmpty } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { encodeProtobuf, encodeWatchFrame } from '../../machinery/codec/protobuf/protobuf.ts';
import { recordEncoder } from '../../machinery/codec/protobuf/stored.ts';
import { decodeStored, type ListMetadata, listMetadata, objectJson } from '../../machinery/codec/stored.ts';
import {
  checkTransform,
  toPartialObjectMetadata,
  toPartialObjectMetadataList,
} from '../../machinery/printers/partial.ts';
import { parseIncludeObject, toTable } from '../../machinery/printers/table.ts';
import type { EncodedResponse, StoredRecord } from '../../protocol/storage/keyspace.ts';
import type { RequestContext } from '../context/context.ts';
import { bufferedResponse } from '../request/buffered-response.ts';
import { acceptsGzip, GZIP_THRESHOLD, gzipInit } from '../request/compression.ts';
import { DirectResponse } from '../request/direct.ts';
import { encoder, encodeTree } from '../request/encode.ts';
import { GzipSource } from '../request/gzip-source.ts';
import { type Endpoint, endpoints, type Negotiated, negotiate, wantsPretty } from '../request/negotiate.ts';
import { type BodySource, StreamedResponse } from '../request/streamed-response.ts';
import { servedObject } from '../resources/stored-object.ts';

/** Whether the stored bytes are what a client of this version gets, so that they may be copied without parsing. */
export function canSplice(resource: Resource, record: StoredRecord): boolean {
  const { tag } = record.meta;
  if (resource.onRead !== undefined) return false;
  return tag.storageVersion === resource.groupVersion && tag.schema === (resource.custom?.generation ?? 0);
}

/** The object of a record in the version of a row. */
export function toObject(resource: Resource, record: StoredRecord): KubeObject {
  return servedObject(resource, decodeStored(record), record.meta.tag.schema === resource.custom?.generation);
}

const calls = new Set(['binding', 'eviction', 'token']);
/** Parts of objects that have no columns, by subresource or by `resource/subresource`. */
const withoutColumns: ReadonlySet<string> = new Set([
  ...['approval', 'ephemeralcontainers', 'resize'],
  ...['apiservices', 'customresourcedefinitions', 'devicetaintrules', 'resourceclaims'].map(
    (resource) => `${resource}/status`,
  ),
]);

function endpointOf({ info }: RequestContext, resource: Resource, collection: boolean): Endpoint {
  if (resource.custom) return endpoints.custom;
  if (collection) return endpoints.collection;
  const { subresource } = info;
  const bare = withoutColumns.has(subresource) || withoutColumns.has(`${resource.resource}/${subresource}`);
  return bare || calls.has(subresource) || !resource.verbs.has('get') ? endpoints.call : endpoints.object;
}

/** Which form of a resource the client wants; throws 406. Whether it suits an answer only shows when that is made. */
export function formOf(ctx: RequestContext, resource: Resource, collection: boolean): Negotiated {
  const endpoint = endpointOf(ctx, resource, collection);
  const { headers } = ctx.request;
  const pretty = wantsPretty(ctx.url.searchParams, headers.get('user-agent'));
  return negotiate(headers.get('accept'), endpoint, pretty);
}

/** Encodes single objects, lists and watch events of one resource in the form that a client asked for. */
export interface Presenter {
  object(object: KubeObject): Uint8Array;
  list(objects: KubeObject[], metadata: ListMetadata): Uint8Array;
  /** What {@link list} encodes. */
  listTree(objects: KubeObject[], metadata: ListMetadata): [list: JsonObject, groupVersion: string, kind: string];
  /** A frame of a watch; `object` is the resource's, a bookmark's or a Status. `columns`: a Table defines its columns. */
  watchEvent(type: string, object: KubeObject, columns: boolean): Uint8Array;
}

/** A presenter for one request. */
export function presenterOf(ctx: Pick<RequestContext, 'url' | 'now'>, resource: Resource, form: Negotiated): Presenter {
  const includeObject = form.as?.kind === 'Table' ? parseIncludeObject(ctx.url.searchParams) : 'Metadata';
  const version = form.as?.version === 'v1beta1' ? 'v1beta1' : 'v1';
  const metaVersion = `meta.k8s.io/${version}`;
  const table = (objects: KubeObject[], listMeta: JsonObject, columns: boolean, listedAt?: Date) =>
    toTable(objects, resource, {
      includeObject,
      version,
      listMeta,
      now: listedAt ?? ctx.now(),
      single: listedAt === undefined,
      columns,
      scale: resource.kind === 'Scale' && resource.groupVersion === 'autoscaling/v1',
    });
  const one = (object: KubeObject, columns = true): [JsonObject, string, string] => {
    if (form.as === undefined || object.kind === 'Status') {
      return [object, object.kind === 'Status' ? 'v1' : resource.groupVersion, object.kind ?? resource.kind];
    }
    if (form.as.kind === 'Table') {
      const { resourceVersion } = object.metadata;
      return [table([object], resourceVersion === undefined ? {} : { resourceVersion }, columns), metaVersion, 'Table'];
    }
    return [toPartialObjectMetadata(object, version), metaVersion, 'PartialObjectMetadata'];
  };
  // All parts of a list count ages up to the same moment.
  let listedAt: Date | undefined;
  const listTree: Presenter['listTree'] = (objects, metadata) => {
    if (form.as === undefined)
      return [plainList(resource, objects, metadata), resource.groupVersion, resource.listKind];
    checkTransform(form.as.kind, resource, true);
    listedAt ??= ctx.now();
    const listMeta = { ...metadata } as unknown as JsonObject;
    if (form.as.kind === 'Table') return [table(objects, listMeta, true, listedAt), metaVersion, 'Table'];
    return [toPartialObjectMetadataList(objects, version, listMeta), metaVersion, 'PartialObjectMetadataList'];
  };
  return {
    object: (written) => {
      const isStored = resource.custom === undefined && resource.storage !== undefined;
      const object = isStored ? arrange(written) : omitEmpty(written);
      if (form.as !== undefined && object.kind !== 'Status') checkTransform(form.as.kind, resource, false);
      const [tree, groupVersion, kind] = one(object);
      return encodeTree(tree, form, groupVersion, kind);
    },
    listTree,
    list: (objects, metadata) => {
      const [tree, groupVersion, kind] = listTree(objects, metadata);
      return encodeTree(tree, form, groupVersion, kind);
    },
    watchEvent: (type, object, columns) => {
      const [tree, groupVersion, kind] = one(object, columns);
      if (form.mediaType === 'application/vnd.kubernetes.protobuf') {
        return encodeWatchFrame(type, encodeProtobuf(tree as KubeObject, groupVersion, kind));
      }
      return encoder.encode(`{"type":"${type}","object":${stringifyJson(tree)}}\n`);
    },
  };
}

function plainList(resource: Resource, objects: KubeObject[], metadata: ListMetadata): JsonObject {
  const items = resource.custom ? objects : objects.map(({ kind: _k, apiVersion: _v, ...rest }) => rest as JsonObject);
  const own = listMetadata(metadata, resource.custom !== undefined);
  return { kind: resource.listKind, apiVersion: resource.groupVersion, metadata: own, items };
}

/** A record in a form, straight from its stored bytes; undefined if that form needs the decoded object. */
export function encodeRecord(resource: Resource, form: Negotiated, record: StoredRecord): Uint8Array | undefined {
  if (form.as !== undefined || !canSplice(resource, record)) return undefined;
  if (form.mediaType === 'application/vnd.kubernetes.protobuf')
    return recordEncoder(resource.groupVersion, resource.kind).object(record);
  return form.mediaType === 'application/json' && !form.pretty ? objectJson(record) : undefined;
}

const mayCompress = ({ request, config }: RequestContext): boolean =>
  acceptsGzip(request) && isEnabled(config, 'APIResponseCompression');

/** A large response, compressed if the client accepts that. */
export function respondStreamed(ctx: RequestContext, body: BodySource, contentType: string): StreamedResponse {
  const { signal } = ctx.request;
  const headers = { 'Content-Type': contentType };
  if (mayCompress(ctx)) return new StreamedResponse(new GzipSource(body), gzipInit(headers), signal);
  return new StreamedResponse(body, { headers }, signal);
}

/** A whole answer in one piece, compressed when it is large and the client can read that. */
export function respond(ctx: RequestContext, body: Uint8Array, contentType: string, status = 200): Response {
  return respondEncoded(ctx, { body }, contentType, status);
}

/** As {@link respond}, with bytes that other requests may answer with as well: they are compressed once. */
export function respondEncoded(
  ctx: RequestContext,
  encoded: EncodedResponse,
  contentType: string,
  status = 200,
): Response {
  const { body } = encoded;
  const kind = ctx.info.verb === 'list' ? 'page' : 'request';
  ctx.answered(body, contentType);
  if (ctx.request.directBody !== undefined) return new DirectResponse(body, status, contentType) as unknown as Response;
  const headers = { 'Content-Type': contentType };
  if (body.byteLength < GZIP_THRESHOLD || !mayCompress(ctx)) {
    return bufferedResponse(body, { status, headers }, ctx.request, kind);
  }
  encoded.gzip ??= gzipSync(body, { level: 1 });
  return bufferedResponse(encoded.gzip, gzipInit(headers, status), ctx.request, kind);
}

/** Answers with one object of a resource in the form that the client asked for. */
export function respondObject(ctx: RequestContext, resource: Resource, object: KubeObject, status = 200): Response {
  const form = formOf(ctx, resource, false);
  return respond(ctx, presenterOf(ctx, resource, form).object(object), form.contentType, status);
}
