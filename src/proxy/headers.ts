import { ANONYMOUS, type UserInfo } from '../api/identity.ts';
import { BRIDGED_HEADER } from '../outbound/egress-protocol.ts';
import type { ClientHeaders, ClientRequest } from '../request/client-request.ts';

/** Headers of one hop, and those that no backend may see: credentials of the client, what the edge adds. */
const WITHHELD: ReadonlySet<string> = new Set([
  'authorization',
  'connection',
  'content-length',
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

/** The headers of a request that its backend gets. */
export function forwardedHeaders(headers: ClientHeaders): Record<string, string> {
  const named = new Set(
    (headers.get('connection') ?? '')
      .toLowerCase()
      .split(',')
      .map((name) => name.trim()),
  );
  const out: Record<string, string> = {};
  for (const [name, value] of headers) {
    const own = WITHHELD.has(name) || named.has(name) || name.startsWith('impersonate-') || name.startsWith(WEBSOCKET);
    if (!own) out[name] = value;
  }
  return out;
}

const DROPPED = ['connection', 'keep-alive', 'trailer', 'transfer-encoding', 'upgrade', BRIDGED_HEADER];
const ENCODING = ['content-encoding', 'content-length'];
const CORS = ['credentials', 'headers', 'methods', 'origin'].map((part) => `access-control-allow-${part}`);

/** What the runtime decodes when a body is read. */
const COMPRESSED = /^(gzip|br)$/i;

/** A browser applies these to the whole host, which the console and other clusters share. */
const HOST_WIDE = [
  'alt-svc',
  'clear-site-data',
  'nel',
  'report-to',
  'service-worker-allowed',
  'strict-transport-security',
];
/** Without `allow-same-origin`, the page runs in an origin of its own. */
const SANDBOX = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads';
const FROM_LOOPBACK = /^(127\.0\.0\.1|::1)\s*(,|$)/;

/** Such a page has the origin of `kubectl proxy`, where the console takes no credential, and may need its storage. */
const isThroughKubectlProxy = ({ headers }: ClientRequest, user: UserInfo): boolean =>
  user.name !== ANONYMOUS && FROM_LOOPBACK.test(headers.get('x-forwarded-for') ?? '');

/** The headers of a backend's answer that the client of a request gets. */
export function answeredHeaders(headers: Headers, request: ClientRequest, user?: UserInfo): Headers {
  const out = new Headers(headers);
  const isDecoded = request.decodesAnswer === true && COMPRESSED.test(headers.get('content-encoding') ?? '');
  for (const name of [...DROPPED, ...CORS, ...(isDecoded ? ENCODING : [])]) out.delete(name);
  if (user !== undefined && isThroughKubectlProxy(request, user)) return out;
  for (const name of HOST_WIDE) out.delete(name);
  // First, so that no policy of the backend can swallow it. Whatever the content type: a 304 replaces cached headers.
  out.set('content-security-policy', [SANDBOX, headers.get('content-security-policy')].filter(Boolean).join(', '));
  return out;
}
