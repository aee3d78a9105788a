import { isEnabled } from '../../machinery/api/features.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import {
  decodeBody,
  decodeObject,
  decodeTree,
  type Expected,
  type FieldValidation,
  typeOf,
} from '../../machinery/codec/body.ts';
import { MAX_VALUES, withDeletionRoom } from '../../machinery/codec/limits.ts';
import { type Decoded, decodeTyped } from '../../machinery/codec/typed.ts';
import { badRequest, StatusError } from '../../machinery/status/status.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { reserveForTree } from '../request/memory.ts';
import {
  type DeleteOptions,
  deleteOptionsOfQuery,
  type RawDeleteOptions,
  UNSAFE_DELETE,
  validDeleteOptions,
} from '../request/options.ts';
import { receiveBody } from '../request/upload.ts';
import type { RequestContext } from './context.ts';

/** Kept for requests that are served again under a newer resource definition. */
const bodies = new WeakMap<ClientRequest, Promise<Uint8Array>>();

/** Reads a whole request body; see {@link receiveBody}. */
export function readBody(request: ClientRequest, limit?: number): Promise<Uint8Array> {
  const body = bodies.get(request) ?? receiveBody(request, limit);
  bodies.set(request, body);
  return body;
}

/** The media type that a request says its body has; JSON when it says nothing. */
export function contentType(request: ClientRequest): string {
  return request.headers.get('content-type') ?? 'application/json';
}

/**
 * The options of a delete or deletecollection: those of the body when there is one, else those of the query.
 * Throws 400 for a body that is no DeleteOptions, 415 and 422.
 */
export async function readDeleteOptions(ctx: RequestContext): Promise<DeleteOptions> {
  const raw = await readRawDeleteOptions(ctx);
  if (!isEnabled(ctx.config, 'AllowUnsafeMalformedObjectDeletion')) delete raw[UNSAFE_DELETE];
  return validDeleteOptions(raw);
}

async function readRawDeleteOptions(ctx: RequestContext): Promise<RawDeleteOptions> {
  const bytes = await readBody(ctx.request);
  if (bytes.byteLength === 0) return deleteOptionsOfQuery(ctx.url.searchParams);
  const body = decodeBody(bytes, contentType(ctx.request), { groupVersion: 'meta.k8s.io/v1', kind: 'DeleteOptions' });
  if (body.format === 'protobuf') {
    if (body.decoded.kind !== 'DeleteOptions') throw notDeleteOptions(body.decoded.kind, body.decoded.groupVersion);
    ctx.audit?.requestObject({ ...(body.decoded.object as JsonObject), ...INTERNAL_OPTIONS });
    return body.decoded.object as RawDeleteOptions;
  }
  const { kind, apiVersion } = typeOf(body);
  // Every group has a DeleteOptions of its own that converts to this one.
  if (kind !== '' && kind !== 'DeleteOptions') throw notDeleteOptions(kind, apiVersion);
  const value = { ...(body.parsed.value as JsonObject | null), kind: 'DeleteOptions', apiVersion: 'v1' };
  try {
    const decoded = decodeTyped({ ...body.parsed, value }, 'v1', 'DeleteOptions');
    ctx.audit?.requestObject({ ...decoded.object, ...INTERNAL_OPTIONS });
    return decoded.object as unknown as RawDeleteOptions;
  } catch (error) {
    if (error instanceof StatusError) throw error;
    throw badRequest(error instanceof Error ? error.message : String(error));
  }
}

const notDeleteOptions = (kind: string, apiVersion: string) =>
  badRequest(
    `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(apiVersion)} in scheme "pkg/runtime/scheme.go:111"`,
  );

/** How upstream's audit records name the options of a deletion. */
const INTERNAL_OPTIONS = { kind: 'DeleteOptions', apiVersion: 'meta.k8s.io/__internal' };

/** Reads the object of a create or update; see {@link decodeObject}. */
export async function readObject(
  ctx: RequestContext,
  expected: Expected,
  fieldValidation: FieldValidation,
  onStrict?: (decoded: Decoded) => string[],
): Promise<JsonObject> {
  const bytes = await readBody(ctx.request);
  // A value takes at least two bytes, so such a tree is within the parser's limit.
  const tree = bytes.length < MAX_VALUES ? ctx.request.directBody?.tree : undefined;
  const decode = (): JsonObject =>
    (tree && decodeTree(tree, expected)) ??
    decodeObject(bytes, contentType(ctx.request), expected, fieldValidation, ctx.warnings, (decoded) => {
      ctx.literals = decoded.literals;
      return onStrict?.(decoded) ?? decoded.strict;
    });
  const object = ctx.info.verb === 'update' ? withDeletionRoom(decode) : decode();
  reserveForTree(ctx.request, object);
  ctx.audit?.requestObject(object);
  return object;
}
