import { ANONYMOUS, type UserInfo } from '../../machinery/api/identity.ts';
import { BRIDGED_HEADER } from '../outbound/egress-protocol.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { acceptEncodingOf, acceptsCoding } from '../request/compression.ts';
import { asSent } from '../request/repeated.ts';
import { applySandbox, isForwardedFromLoopback } from '../request/sandbox.ts';

/** Headers of one hop, cookies, and what the edge replaces. Authentication has removed the identity headers. */
const WITHHELD: ReadonlySet<string> = new Set([
  'accept-encoding',
  'connection',
  'content-length',
  'cookie',
  'host',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);
const WEBSOCKET = 'sec-websocket-';

/** The credentials of Cloudflare Access, which it passes on to the Worker. */
const GATEWAY_HEADER = 'cf-access-';
const GATEWAY_COOKIE = /^\s*CF_(Authorization|Binding|AppSession|Session|Device)\s*=/i;

export const cookiesWithoutGateway = ({ headers }: ClientRequest): string[] =>
  (headers.get('cookie') ?? '').split(';').filter((one) => !GATEWAY_COOKIE.test(one));

/** The headers that the client means only for this hop. */
export const namedInConnection = ({ headers }: ClientRequest): Set<string> =>
  new Set((headers.get('connection') ?? '').split(',').map((name) => name.trim().toLowerCase()));

/** The headers of a request that its backend gets. Cookies belong to the host, which all clusters share. */
export function forwardedHeaders(request: ClientRequest, user?: UserInfo): Record<string, string> {
  const { headers } = request;
  const named = namedInConnection(request);
  const isWithheld = (name: string): boolean =>
    WITHHELD.has(name) ||
    named.has(name) ||
    ['impersonate-', WEBSOCKET, GATEWAY_HEADER].some((start) => name.startsWith(start));
  const out = Object.fromEntries(
    [...headers].filter(([name]) => !isWithheld(name)).map(([name, value]) => [name, asSent(value)]),
  );
  const cookie = isThroughKubectlProxy(request, user) ? cookiesWithoutGateway(request).join(';').trim() : '';
  const encodings = acceptEncodingOf(request);
  return { ...out, ...(cookie !== '' && { cookie }), ...(encodings !== null && { 'accept-encoding': encodings }) };
}

const DROPPED = ['connection', 'keep-alive', 'trailer', 'transfer-encoding', 'upgrade', BRIDGED_HEADER];
const ENCODING = ['content-encoding', 'content-length'];
const CORS = ['credentials', 'headers', 'methods', 'origin'].map((part) => `access-control-allow-${part}`);

/** What the runtime decodes when a body is read. It knows no other spelling. */
export const COMPRESSED = /^(gzip|br)$/;

/** Makes the runtime decode a response that a backend has compressed against the client's wishes. */
export function dropUnacceptedEncoding(headers: Headers, request: ClientRequest): void {
  const coding = headers.get('content-encoding') ?? '';
  const canDecode = COMPRESSED.test(coding) && !headers.has('content-range') && headers.get('content-length') !== '0';
  if (!canDecode || acceptsCoding(request, coding)) return;
  for (const name of ENCODING) headers.delete(name);
  if (headers.get('etag')?.startsWith('"')) headers.set('etag', `W/${headers.get('etag')}`);
}

/** Such a page has the origin of `kubectl proxy`, where the console takes no credential, and may need its storage and cookies. */
const isThroughKubectlProxy = (request: ClientRequest, user: UserInfo | undefined): boolean =>
  user !== undefined && user.name !== ANONYMOUS && isForwardedFromLoopback(request);

/** The headers of a backend's answer that the client of a request gets. */
export function answeredHeaders(headers: Headers, request: ClientRequest, user?: UserInfo): Headers {
  const out = new Headers(headers);
  for (const name of [...DROPPED, ...CORS]) out.delete(name);
  dropUnacceptedEncoding(out, request);
  if (!isThroughKubectlProxy(request, user)) applySandbox(out);
  return out;
}
