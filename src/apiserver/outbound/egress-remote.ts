/**
 * Calls an egress service across a network, where a proxy may respond in its place. The service repeats a random id from
 * each call and sends the peer's response inside its own, so that a proxy's error page cannot pass for it.
 */
import { contentLength } from '../../util/content-length.ts';
import { FRAME, FrameReader, type PeerHead } from './egress-frames.ts';
import {
  CALL_HEADER,
  decodeTarget,
  type EgressService,
  encodeTarget,
  FAILURE_HEADER,
  FAILURE_STATUS,
  GUARDED_KEY_HEADER,
  KEY_HEADER,
  REFUSED_HEADER,
  STATUS_HEADER,
  TARGET_HEADER,
  VERSION_HEADER,
} from './egress-protocol.ts';

type Network = Pick<Fetcher, 'fetch'>;

/** The runtime adds these for `no-store`. */
const CACHE_HEADERS: readonly string[] = ['cache-control', 'pragma'];
const WITHOUT_BODY: readonly number[] = [204, 205, 304];
/** All peers share the service's URL. */
const UNCACHED = { cache: 'no-store', redirect: 'manual' } as const;

/** Responds as the service does on a local socket: with the peer's response, or with a failure in its header. */
export const remoteService = (network: Network): EgressService => ({
  async fetch(url, init, onConnected) {
    const headers = new Headers(init.headers);
    const target = decodeTarget(headers.get(TARGET_HEADER)!);
    if ('close' in target) return network.fetch(url, { ...init, ...UNCACHED });
    const call = { id: crypto.randomUUID(), omit: CACHE_HEADERS.filter((name) => !headers.has(name)) };
    // An edge in front of the service would replace the header itself.
    const repeated = { ...target.repeated, 'accept-encoding': [headers.get('accept-encoding') ?? 'identity'] };
    headers.set(TARGET_HEADER, encodeTarget({ ...target, call, repeated }));
    const sent = { ...init, ...UNCACHED, headers };
    const response = await network.fetch(url, sent);
    if (response.headers.get(CALL_HEADER) === call.id) {
      onConnected?.();
      return response.headers.has(STATUS_HEADER) ? withOwnStatus(response) : unframed(response);
    }
    if (response.status === 101 || isOfService(response)) return response;
    const reason = await doubtOf(response, network, url, sent);
    if (reason === undefined) return response;
    await response.body?.cancel();
    return failure(reason);
  },
});

const failure = (reason: string): Response =>
  new Response(null, { status: FAILURE_STATUS, headers: { [FAILURE_HEADER]: encodeURIComponent(reason) } });

const isOfService = ({ status, headers }: Response): boolean =>
  headers.has(FAILURE_HEADER) || (status === 403 && headers.has(REFUSED_HEADER));

async function withOwnStatus(response: Response): Promise<Response> {
  const headers = new Headers(response.headers);
  const status = Number(headers.get(STATUS_HEADER));
  for (const name of [CALL_HEADER, STATUS_HEADER]) headers.delete(name);
  return new Response(WITHOUT_BODY.includes(status) ? null : response.body, { status, headers });
}

async function unframed(response: Response): Promise<Response> {
  const frames = new FrameReader(response.body!);
  const { type, payload } = await frames.next();
  const text = new TextDecoder().decode(payload);
  if (type !== FRAME.head) {
    await frames.cancel();
    return failure(text);
  }
  const { status, headers: lines } = JSON.parse(text) as PeerHead;
  const headers = new Headers(lines);
  if (!WITHOUT_BODY.includes(status)) return new Response(frames.body(contentLength(headers)), { status, headers });
  await frames.cancel();
  return new Response(null, { status, headers });
}

/**
 * Why a response without the call's id is not the peer's. A service of an earlier release sends no id, so requests
 * without a target, which reach no peer, find out what is at the URL.
 */
async function doubtOf(
  response: Response,
  network: Network,
  url: string,
  { method, signal, headers }: RequestInit & { headers: Headers },
): Promise<string | undefined> {
  const foreign = `the egress service did not respond: ${causeOf(response)}`;
  if (response.headers.has(CALL_HEADER)) return foreign;
  const probe = async (sent: Record<string, string>): Promise<Response> => {
    const reply = await network.fetch(url, { method, signal, headers: sent, ...UNCACHED });
    await reply.body?.cancel();
    return reply;
  };
  const refusal = await probe({});
  if (!isOfService(refusal) || refusal.headers.has(VERSION_HEADER) || isChallenge(response)) return foreign;
  if (!isGatewayError(response.status)) return undefined;
  // With the key, that service responds with a 502 of its own.
  const key = headers.get(KEY_HEADER) ?? headers.get(GUARDED_KEY_HEADER);
  if (isOfService(await probe(key === null ? {} : { [KEY_HEADER]: key }))) return undefined;
  return `a proxy in front of the egress service hides the cause of a ${response.status}: the operator must update the service`;
}

const isGatewayError = (status: number): boolean => status === 502 || status === 504 || status >= 520;
const isChallenge = ({ headers }: Response): boolean => headers.has('cf-mitigated');

/** Tenants read this, so it holds none of the response's text or addresses. */
function causeOf(response: Response): string {
  const { status, headers } = response;
  const exempt = "the operator must exempt the Worker's requests";
  if (headers.has(CALL_HEADER))
    return 'a cache sent the response to another call; the operator must turn off caching for its URL';
  if (status >= 300 && status < 400)
    return `a proxy in front of it redirected with ${status}, as for a Cloudflare Access login; ${exempt}`;
  if (status === 401 || status === 403 || status === 429 || isChallenge(response))
    return `a proxy or firewall in front of it (Cloudflare Access, the WAF) rejected the request with ${status}; ${exempt}`;
  if (status >= 500) return `a proxy in front of it responded with ${status}; the service or its tunnel may be down`;
  return `a proxy, a cache or another server at its URL responded with ${status}`;
}
