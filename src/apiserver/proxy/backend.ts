import { badRequest, plainError, serviceUnavailable } from '../../machinery/status/status.ts';
import { offeredProtocols } from '../authn/websocket-protocol.ts';
import type { RequestContext } from '../context/context.ts';
import { BRIDGED_HEADER, type BridgedRequest } from '../outbound/egress-protocol.ts';
import { type Outbound, OutboundError, type OutboundRequest } from '../outbound/index.ts';
import { type ClientRequest, isWebSocket } from '../request/client-request.ts';
import { sandboxedUpgradeLines } from '../request/sandbox.ts';
import { WRAPPED_RESPONSE_HEADER } from '../request/wrapped-upgrade.ts';
import { openBridge, switchingProtocols } from './bridge.ts';
import { answeredHeaders, forwardedHeaders } from './headers.ts';
import { rewriteLinks } from './links.ts';
import { revocableOutbound } from './revocable.ts';

/** Where a proxied request goes. */
export interface Location {
  /** Scheme and authority: `http://10.0.0.7:8080`. */
  origin: string;
  /** Path at the backend, as it is sent; empty where the client named none. */
  path: string;
  /** What of the client's path stands before the backend's. */
  prefix: string;
  /** How the backend is known, for TLS, and how a WebSocket is translated for it. */
  peer?: Pick<
    BridgedRequest,
    'authority' | 'insecure' | 'serverName' | 'identity' | 'dial' | 'repeated' | 'via' | 'bridge'
  >;
}

/** Whether a client wants another protocol than HTTP. */
export const isUpgrade = ({ headers }: ClientRequest): boolean => Boolean(headers.get('upgrade'));

/**
 * Passes a request on to a backend and its answer back, WebSockets included. Throws 503 where the backend cannot be
 * reached.
 */
export async function passOn(ctx: RequestContext, location: Location): Promise<Response> {
  const { request, url } = ctx;
  // As upstream, an upgrade loses its query. With it, `get` on nodes/proxy could pass a command to the kubelet's /exec.
  if (isUpgrade(request)) return passUpgradeOn(ctx, `${location.origin}${location.path}`, location.peer);
  if (location.path === '' && ['GET', 'HEAD'].includes(request.method)) {
    return new Response(null, { status: 301, headers: { Location: `${location.prefix}/${url.search}` } });
  }
  const answer = await reach(revocableOutbound(ctx), {
    ...location.peer,
    url: `${location.origin}${location.path}${url.search}`,
    method: request.method,
    headers: { ...forwardedHeaders(request, ctx.user), 'x-forwarded-uri': location.prefix + location.path },
    ...(request.body && { body: request.body }),
    signal: request.signal,
  });
  return rewriteLinks(answer, answeredHeaders(answer.headers, request, ctx.user), {
    origin: location.origin,
    prefix: location.prefix,
  });
}

async function reach(outbound: Outbound, request: OutboundRequest): Promise<Response> {
  try {
    return await outbound(request);
  } catch (error) {
    if (!(error instanceof OutboundError)) throw error;
    throw serviceUnavailable(`error trying to reach service: ${error.reason}`);
  }
}

/**
 * Joins a client's WebSocket with one of the backend's. What the backend answers instead of agreeing goes to the client.
 * Throws 500 where the backend cannot be reached, 400 for protocols that the platform cannot carry. `passed`: the
 * headers of the client that the backend gets.
 */
export async function passUpgradeOn(
  ctx: RequestContext,
  url: string,
  peer?: Location['peer'],
  passed = forwardedHeaders(ctx.request, ctx.user),
): Promise<Response> {
  try {
    const answer = await upgradeAt(ctx, url, peer, passed);
    if (answer.status === 101) return answer;
    if (answer.status < 400) throw plainError(`invalid upgrade response: status code ${answer.status}`);
    return new Response(answer.body, {
      status: answer.status,
      headers: answeredHeaders(answer.headers, ctx.request, ctx.user),
    });
  } catch (error) {
    throw error instanceof OutboundError ? plainError(`error dialing backend: ${error.reason}`) : error;
  }
}

/**
 * What a backend answers to a client's WebSocket: 101 with its own end, or a refusal as it came. Throws OutboundError
 * where it cannot be reached, 400 for protocols that the platform cannot carry.
 */
export async function upgradeAt(
  ctx: RequestContext,
  url: string,
  peer?: Location['peer'],
  passed = forwardedHeaders(ctx.request, ctx.user),
): Promise<Response> {
  const { request } = ctx;
  const outbound = revocableOutbound(ctx);
  if (!isWebSocket(request)) return otherUpgradeAt(request, outbound, { ...peer, url, headers: passed });
  const protocols = offeredProtocols(request.headers).join(', ');
  const headers = {
    ...passed,
    upgrade: 'websocket',
    ...(protocols !== '' && { 'sec-websocket-protocol': protocols }),
  };
  const answer = await outbound({ ...peer, url, method: request.method, headers, signal: request.signal });
  return answer.webSocket ? switchingProtocols(answer) : answer;
}

/** As {@link upgradeAt}, for another protocol than WebSocket. Only a wrapped upgrade can be passed on. */
async function otherUpgradeAt(
  request: ClientRequest,
  outbound: Outbound,
  { headers, ...backend }: Omit<OutboundRequest, 'method'>,
): Promise<Response> {
  const { method, signal } = request;
  if (request.isWrapped) {
    const bridge = { type: 'upgrade', method, protocol: request.headers.get('upgrade') ?? '' } as const;
    const answer = await openBridge(outbound, { ...backend, headers, signal }, bridge);
    if (answer?.webSocket) {
      const lines = sandboxedUpgradeLines(answer.headers.get(BRIDGED_HEADER) ?? '');
      return switchingProtocols(answer, { [WRAPPED_RESPONSE_HEADER]: lines });
    }
    if (answer !== undefined) return answer;
  } else {
    // kubectl tries these after a WebSocket that failed, and shows only this answer: a backend out of reach is the cause.
    const answer = await outbound({ ...backend, url: new URL('/', backend.url).href, method: 'HEAD', signal });
    await answer.body?.cancel();
  }
  const protocol = request.headers.get('upgrade')?.toLowerCase();
  throw badRequest(`unable to upgrade to ${protocol}: only WebSockets can be passed on`);
}
