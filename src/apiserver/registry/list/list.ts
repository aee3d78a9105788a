import { pagesOf, requestAfter } from '../../../keyspace/shared/pages.ts';
import { RecordCursor } from '../../../keyspace/shared/record-cursor.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { ListMetadata } from '../../../machinery/codec/stored.ts';
import { sortsRows } from '../../../machinery/printers/table.ts';
import { badRequest, expired } from '../../../machinery/status/status.ts';
import {
  CompactedError,
  type Consistency,
  type EncodedResponse,
  type ListPage,
  type ListRequest,
  type Revision,
} from '../../../protocol/storage/keyspace.ts';
import { objectId } from '../../../util/object-id.ts';
import type { RequestContext } from '../../context/context.ts';
import { type ContinueToken, decodeContinue, encodeContinue } from '../../request/continue.ts';
import { type ListOptions, listConsistency, parseListOptions } from '../../request/list-options.ts';
import type { Negotiated } from '../../request/negotiate.ts';
import { collectionPrefix, selectorOf } from '../../resources/keys.ts';
import { withCustomFields } from '../custom-fields.ts';
import { formOf, presenterOf, respondEncoded, respondStreamed } from '../present.ts';
import { ListBody } from './body.ts';
import { type ListEncoding, listEncoding } from './encoding.ts';
import { ListSurvey, metadataOf } from './survey.ts';

/** The keyspace request for a list's options. Throws 400 for a bad continue token. */
export function listRequestOf(ctx: RequestContext, resource: Resource, options: ListOptions): ListRequest {
  const prefix = collectionPrefix(resource, ctx.info.namespace, options.fields);
  const token = options.continue === '' ? undefined : decodeContinue(prefix, options.continue, ctx.tenant);
  if (token !== undefined && options.resourceVersion !== undefined && options.resourceVersion !== 0) {
    throw badRequest('specifying resource version is not allowed when using continue');
  }
  const selector = selectorOf(options, prefix);
  return {
    prefix,
    // At version 0 upstream responds from its watch cache, which knows no pages.
    limit: options.resourceVersion === 0 && token === undefined ? 0 : options.limit,
    consistency: token === undefined ? listConsistency(options) : consistencyOf(token),
    ...(token && { after: token.after }),
    ...(selector && { selector }),
  };
}

const consistencyOf = ({ revision }: ContinueToken): Consistency =>
  revision < 0 ? { type: 'linearizable' } : { type: 'exact', revision };

/** The error to report for a failed read: if the snapshot of a continue token is gone, a 410 with a new token. */
export function listError(error: unknown, { prefix, after }: ListRequest, tenant: string): unknown {
  if (!(error instanceof CompactedError)) return error;
  if (after === undefined) return expired('The resourceVersion for the provided list is too old.');
  const tooOld = expired(
    'The provided continue parameter is too old: list again without it, or go on with the token in this answer, which shows newer objects than the earlier pages did.',
  );
  tooOld.status.metadata = { continue: encodeContinue(prefix, { revision: -1, after }, tenant) };
  return tooOld;
}

/** GET of a collection. */
export async function serveList(ctx: RequestContext, resource: Resource): Promise<Response> {
  const responder = new ListResponder(withCustomFields(ctx, resource), resource);
  return responder.list(listRequestOf(ctx, resource, parseListOptions(ctx.url.searchParams, resource)));
}

/** Responds with a list as it was at a revision. */
export function respondList(
  ctx: RequestContext,
  resource: Resource,
  options: ListOptions,
  { revision }: { revision: Revision },
): Promise<Response> {
  const consistency = { type: 'exact', revision, nearby: true } as const;
  return new ListResponder(ctx, resource).list({ ...listRequestOf(ctx, resource, options), consistency });
}

/** Responds with a list that consists of this page. */
export function respondPage(ctx: RequestContext, resource: Resource, options: ListOptions, page: ListPage): Response {
  return new ListResponder(ctx, resource).whole(listRequestOf(ctx, resource, options), page);
}

class ListResponder {
  readonly #ctx: RequestContext;
  readonly #resource: Resource;
  readonly #form: Negotiated;
  readonly #encoding: ListEncoding;

  /** Throws 406 or 400 for a form that cannot be served. */
  constructor(ctx: RequestContext, resource: Resource) {
    this.#ctx = ctx;
    this.#resource = resource;
    this.#form = formOf(ctx, resource, true);
    this.#encoding = listEncoding(resource, this.#form, presenterOf(ctx, resource, this.#form));
  }

  /** A list of one page is sent whole, a longer one is streamed. */
  async list(request: ListRequest): Promise<Response> {
    const cursor = new RecordCursor(this.#ctx.keyspace, request, { signal: this.#ctx.request.signal });
    try {
      if (this.#form.as?.kind === 'Table' && sortsRows(this.#resource)) return await this.#collected(request);
      const only = await cursor.page().then((page) => (requestAfter(request, page) ? undefined : page));
      if (only === undefined) return await this.#streamed(request, cursor);
      cursor.suspend();
      return this.whole(request, only);
    } catch (error) {
      cursor.suspend();
      throw listError(error, request, this.#ctx.tenant);
    }
  }

  whole(request: ListRequest, page: ListPage): Response {
    const { records } = page;
    const metadata = metadataOf(request, page, this.#ctx.tenant);
    const bytes = records.reduce((sum, { value }) => sum + value.length, 0);
    this.#ctx.listed({ objects: records.length, bytes }, metadata.remainingItemCount ?? 0);
    return respondEncoded(this.#ctx, this.#shared(page, metadata), this.#form.contentType);
  }

  async #streamed(request: ListRequest, cursor: RecordCursor): Promise<Response> {
    const survey = new ListSurvey(request, this.#encoding, this.#ctx.tenant);
    await survey.run(this.#ctx, cursor);
    const { metadata, itemBytes } = survey;
    const frame = this.#encoding.frame(metadata, itemBytes ?? 0);
    // If the survey suspended the cursor, it queues now, while 429 is still possible.
    await cursor.page();
    const body = new ListBody(cursor, this.#encoding, frame, itemBytes);
    const response = respondStreamed(this.#ctx, body, this.#form.contentType);
    response.transfer.onEnd(({ error }) => {
      if (error === undefined) this.#ctx.listed(cursor.passed, metadata.remainingItemCount ?? 0);
    });
    // Nobody would read this body, and its end completes the audit record.
    if (this.#ctx.request.method === 'HEAD') response.transfer.discard();
    return response;
  }

  /** Sorted rows cannot be streamed. Only FlowSchemas have them, and every isolate holds all of those as policy. */
  async #collected(request: ListRequest): Promise<Response> {
    const pages = await Array.fromAsync(pagesOf(this.#ctx.keyspace, request, { signal: this.#ctx.request.signal }));
    return this.whole(request, { ...pages.at(-1)!, records: pages.flatMap(({ records }) => records) });
  }

  /** The body that another request encoded from the same inputs, or else a new one. */
  #shared({ records, responses }: ListPage, metadata: ListMetadata): EncodedResponse {
    const { as, mediaType, pretty } = this.#form;
    const includeObject = as && this.#ctx.url.searchParams.get('includeObject');
    const format = JSON.stringify([this.#resource.groupVersion, mediaType, pretty, as, includeObject]);
    const second = as?.kind === 'Table' ? Math.floor(this.#ctx.now().getTime() / 1000) : undefined;
    // By identity: a layer may have replaced the page's records, and a new definition may reuse a name and generation.
    const inputs = JSON.stringify([objectId(records), objectId(this.#resource), metadata, second]);
    const known = responses?.get(format);
    if (known?.inputs === inputs) return known;
    const encoded = { body: this.#encoding.whole(records, metadata), inputs };
    responses?.set(format, encoded);
    return encoded;
  }
}
