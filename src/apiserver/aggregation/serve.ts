import type { AggregatedVersion } from '../../machinery/api/api-service.ts';
import { noSuchResource, StatusError } from '../../machinery/status/status.ts';
import type { RequestContext } from '../context/context.ts';
import { OutboundError } from '../outbound/index.ts';
import { ServiceError } from '../outbound/service.ts';
import { isUpgrade, passUpgradeOn } from '../proxy/backend.ts';
import { answeredHeaders, forwardedHeaders } from '../proxy/headers.ts';
import { revocableOutbound } from '../proxy/revocable.ts';
import { plainText } from '../request/error-response.ts';
import { padded } from '../request/padding.ts';
import { hasDotSegments } from '../request/url.ts';
import { identityHeaders, type Peer, peerOf } from './peer.ts';
import { serveSimulatedMetrics } from './simulated-metrics/serve.ts';
import { SIMULATED_METRICS } from './simulated-metrics/version.ts';

/** Discovery has to be quick: clients wait for all groups. */
const DISCOVERY_MS = 5000;
const UNAVAILABLE = 'service unavailable';
const REDIRECTED = 'the backend attempted to redirect this request, which is not permitted';

/**
 * Passes a request for an aggregated group version on to its server, as the user who has sent it, and the answer back.
 * Failures are plain text, as kube-apiserver's proxy answers. Throws 404 for a path with segments that the call would
 * resolve: it would ask for something else than was authorized.
 */
export async function serveAggregated(ctx: RequestContext, version: AggregatedVersion): Promise<Response> {
  if (hasDotSegments(ctx.info.escapedPath)) throw noSuchResource();
  if (version === SIMULATED_METRICS) return serveSimulatedMetrics(ctx);
  if (!version.available) return plainText(UNAVAILABLE, 503);
  let peer: Peer;
  try {
    peer = await peerOf(version, ctx.keyspace, ctx.config);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    return plainText(UNAVAILABLE, 503);
  }
  return isUpgrade(ctx.request) ? upgrade(ctx, peer) : exchange(ctx, peer);
}

/** Parameters in the order of their names, as upstream writes them. */
function addressAt(ctx: RequestContext, origin: string): string {
  const query = new URLSearchParams(ctx.url.searchParams);
  query.sort();
  return `${origin}${ctx.info.escapedPath}${query.size === 0 ? '' : `?${query}`}`;
}

const ownHeaders = (ctx: RequestContext, { origin }: Peer): Record<string, string> => ({
  ...forwardedHeaders(ctx.request, ctx.user),
  'audit-id': ctx.auditId,
  'x-forwarded-host': new URL(origin).host,
  'x-forwarded-proto': 'https',
  'x-forwarded-uri': ctx.info.escapedPath,
});

async function exchange(ctx: RequestContext, peer: Peer): Promise<Response> {
  const { request, user } = ctx;
  try {
    const answer = await revocableOutbound(ctx)({
      ...peer.tls,
      url: addressAt(ctx, peer.origin),
      method: request.method,
      headers: ownHeaders(ctx, peer),
      repeated: identityHeaders(user),
      ...(request.body && { body: request.body }),
      ...(ctx.info.route === '/apis/{groupVersion}' && { timeoutMilliseconds: DISCOVERY_MS }),
      signal: request.signal,
    });
    const { status, statusText, headers } = answer;
    if (status >= 300 && status <= 399 && headers.get('location') && ctx.config.aggregatorRejectRedirects) {
      await answer.body?.cancel();
      return new Response(REDIRECTED, { status: 502 });
    }
    const passed = new Response(answer.body, { status, statusText, headers: answeredHeaders(headers, request, user) });
    return ctx.info.verb === 'watch' ? padded(ctx, passed) : passed;
  } catch (error) {
    if (!(error instanceof OutboundError)) throw error;
    return plainText(`error trying to reach service: ${error.reason}`, 503);
  }
}

async function upgrade(ctx: RequestContext, peer: Peer): Promise<Response> {
  const repeated = identityHeaders(ctx.user);
  try {
    return await passUpgradeOn(ctx, addressAt(ctx, peer.origin), { ...peer.tls, repeated }, ownHeaders(ctx, peer));
  } catch (error) {
    if (!(error instanceof StatusError) || error.status.code !== 500) throw error;
    return plainText(error.message, 503);
  }
}
