import { isEnabled } from '../../../machinery/api/features.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { badRequest } from '../../../machinery/status/status.ts';
import type { WatchRequest, WatchStream } from '../../../protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../util/memory-budget.ts';
import { type WatchLease, watchQuota } from '../../../util/watch-quota.ts';
import { revocationOf } from '../../authn/revocation.ts';
import { offeredProtocols } from '../../authn/websocket-protocol.ts';
import type { RequestContext } from '../../context/context.ts';
import { leaseWatch } from '../../flowcontrol/limits/watches.ts';
import { remainingMs } from '../../policy/issued-credentials.ts';
import { isWebSocket } from '../../request/client-request.ts';
import { acceptsGzip, allowsGzip } from '../../request/compression.ts';
import { endsOnce } from '../../request/ends-once.ts';
import { type ListOptions, parseListOptions } from '../../request/list-options.ts';
import {
  type Endpoint,
  endpoints,
  type Negotiated,
  negotiateJsonWatch,
  negotiateWatch,
} from '../../request/negotiate.ts';
import { needsPadding } from '../../request/padding.ts';
import { collectionPrefix, selectorOf, singleName } from '../../resources/keys.ts';
import { withCustomFields } from '../custom-fields.ts';
import { apiChange, isOptional } from './api-change.ts';
import { openAwaited, openTelling } from './awaited-watch.ts';
import { definitionChange } from './definition-watch.ts';
import { WatchEncoder } from './encoder.ts';
import { type StreamOptions, WatchPump } from './pump.ts';

/**
 * Heap of an idle watch, rounded up so that a full quota stays under 96 MB even beside a replica of release 0.4.0, where each
 * watch has a socket that the runtime counts as 8 KiB.
 */
const IDLE_BYTES = 7_200;
/** For also watching what defines a custom or optional resource, or an issued credential. */
const DEFINITION_BYTES = 2_800;
const CREDENTIAL_BYTES = 2_800;
/** Parsed selectors take several times their text. */
const BYTES_PER_QUERY_CHARACTER = 4;

function watchStart({ resourceVersion, sendInitialEvents }: ListOptions): WatchRequest['start'] {
  if (resourceVersion && sendInitialEvents !== true) return { type: 'after', revision: resourceVersion };
  const consistency =
    resourceVersion === undefined
      ? ({ type: 'linearizable' } as const)
      : resourceVersion === 0
        ? ({ type: 'any' } as const)
        : ({ type: 'notOlderThan', revision: resourceVersion } as const);
  return { type: sendInitialEvents === false ? 'now' : 'initial', consistency };
}

/**
 * GET of a collection (or of one name on the deprecated paths) with `watch`: streams events until the client goes, the
 * timeout comes or history is gone, as chunked HTTP or as WebSocket messages when the client asks to upgrade.
 */
export async function serveWatch(ctx: RequestContext, resource: Resource): Promise<Response> {
  const preferred = negotiateWatch(ctx.request.headers.get('accept'), endpointOf(resource));
  const protocols = offeredProtocols(ctx.request.headers);
  if (protocols.length > 1) throw badRequest('a watch chooses no subprotocol: offer one at most');
  const options = parseListOptions(ctx.url.searchParams, resource, true, isEnabled(ctx.config, 'WatchList'));
  const request = watchRequest(ctx, resource, options);
  const compress = isCompressed(ctx, options);
  // A compressed watch begins with a list and its bookmark, and gets further bookmarks.
  const { form, padding } =
    isWebSocket(ctx.request) || compress ? { form: preferred } : paddedForm(ctx, resource, preferred, options);
  const encoder = new WatchEncoder(ctx, resource, form, options, request.start.type === 'initial');
  const { stream, lease } = await openWithinQuota(withCustomFields(ctx, resource), request, idleBytes(ctx, resource));
  const pump = new WatchPump({
    stream,
    encoder,
    lease,
    timeoutMs: timeoutMs(ctx, options),
    signal: ctx.request.signal,
    countEvents: ctx.watchEvents,
    ended: ctx.longRunning(resource),
  });
  if (resource.custom !== undefined) pump.endAt((signal) => definitionChange(ctx, resource, signal));
  const { endsWith, bare } = ctx.policy;
  if (isOptional(resource)) pump.endAt((signal) => apiChange(bare.records, ctx.config, signal));
  if (endsWith) pump.endOn((signal) => revocationOf(endsWith, bare.records, signal));
  return isWebSocket(ctx.request)
    ? pump.toWebSocket(form.mediaType === 'application/json', protocols[0])
    : pump.toStream(form.contentType, { compress, padding });
}

const endpointOf = ({ custom }: Resource): Endpoint => (custom ? endpoints.custom : endpoints.collection);

/**
 * Informers allow bookmarks and stream lists, and get upstream's encoding. Uncompressed protobuf has no room for spaces, so
 * it gets bookmarks, or else JSON if the client accepts that too.
 */
function paddedForm(
  ctx: RequestContext,
  resource: Resource,
  form: Negotiated,
  { allowWatchBookmarks, streamsList }: ListOptions,
): { form: Negotiated } & Pick<StreamOptions, 'padding'> {
  if (!needsPadding(ctx)) return { form };
  if (!allowWatchBookmarks && !streamsList && allowsGzip(ctx.request)) return { form, padding: 'gzip' };
  if (form.mediaType === 'application/json') return { form, padding: 'space' };
  if (allowWatchBookmarks) return { form, padding: 'bookmark' };
  const json = negotiateJsonWatch(ctx.request.headers.get('accept'), endpointOf(resource));
  if (json !== undefined && json.as?.kind === form.as?.kind) return { form: json, padding: 'space' };
  return allowsGzip(ctx.request) ? { form, padding: 'gzip' } : { form };
}

/** Only a watch that streams a list. */
const isCompressed = ({ request, config }: RequestContext, options: ListOptions): boolean =>
  options.sendInitialEvents === true &&
  options.allowWatchBookmarks &&
  isEnabled(config, 'WatchListCompression') &&
  acceptsGzip(request);

function idleBytes({ url, policy }: RequestContext, resource: Resource): number {
  const conditions =
    (resource.custom || isOptional(resource) ? DEFINITION_BYTES : 0) + (policy.endsWith ? CREDENTIAL_BYTES : 0);
  return IDLE_BYTES + conditions + BYTES_PER_QUERY_CHARACTER * url.search.length;
}

function timeoutMs({ policy, now, config }: RequestContext, { timeoutSeconds }: ListOptions): number {
  const requested = 1000 * (timeoutSeconds || config.minRequestTimeoutSeconds * (1 + Math.random()) || Infinity);
  return policy.endsWith ? Math.min(requested, remainingMs(policy.endsWith, now())) : requested;
}

/** The authorized name always becomes a field requirement: without a namespace, no key prefix can express it. */
function watchRequest({ info }: RequestContext, resource: Resource, options: ListOptions): WatchRequest {
  const byName: ListOptions['fields'] = [{ op: 'in', key: 'metadata.name', values: [info.name] }];
  const fields = info.name !== '' && options.fields.length === 0 ? byName : options.fields;
  const name = singleName(fields);
  if (info.name !== '' && name !== info.name)
    throw badRequest("fieldSelector metadata.name doesn't match requested name");
  const prefix = collectionPrefix(resource, info.namespace, fields, name);
  const selector = selectorOf({ labels: options.labels, fields }, prefix);
  return { prefix, start: watchStart(options), ...(selector && { selector }) };
}

/** Queues while data in flight fills the budget. Other watches will not end soon, so a full quota is a 429 at once. */
async function openWithinQuota(
  ctx: RequestContext,
  request: WatchRequest,
  bytes: number,
): Promise<{ stream: WatchStream; lease: WatchLease }> {
  const { signal } = ctx.request;
  (await isolateMemory.reserve(bytes, { kind: 'page', signal })).release();
  const lease = leaseWatch(ctx, bytes);
  const release = endsOnce(signal, () => watchQuota.renew(lease, 0));
  const open = () => ctx.keyspace.watch(request, signal);
  // `openAwaited` may return before a distant leader has confirmed the policy, and a denial must still be a 403.
  const [stream] = await Promise.all([
    request.start.type === 'after' ? openAwaited(open) : openTelling(open),
    ctx.policy.confirmOnce(),
  ]).finally(release);
  watchQuota.renew(lease, bytes);
  return { stream, lease };
}
