import { ANONYMOUS, type UserInfo } from '../../machinery/api/identity.ts';
import { BRIDGED_HEADER } from '../outbound/egress-protocol.ts';
import type { ClientRequest } from '../request/client-request.ts';

/** Headers of one hop, and cookies. Authentication has removed the identity headers. */
const WITHHELD: ReadonlySet<string> = new Set([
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

/** The headers of a request that its backend gets. Cookies belong to the host, which all clusters share. */
export function forwardedHeaders(request: ClientRequest, user?: UserInfo): Record<string, string> {
  const { headers } = request;
  const named = new Set(
    (headers.get('connection') ?? '')
      .toLowerCase()
      .split(',')
      .map((name) => name.trim()),
  );
  const isWithheld = (name: string): boolean =>
    WITHHELD.has(name) ||
    named.has(name) ||
    ['impersonate-', WEBSOCKET, GATEWAY_HEADER].some((start) => name.startsWith(start));
  const out = Object.fromEntries([...headers].filter(([name]) => !isWithheld(name)));
  const cookies = isThroughKubectlProxy(request, user) ? (headers.get('cookie') ?? '').split(';') : [];
  const cookie = cookies
    .filter((one) => !GATEWAY_COOKIE.test(one))
    .join(';')
    .trim();
  return cookie === '' ? out : { ...out, cookie };
}

const DROPPED = ['connection', 'keep-alive', 'trailer', 'transfer-encoding', 'upgrade', BRIDGED_HEADER];
const ENCODING = ['content-encoding', 'content-length'];
const CORS = ['credentials', 'headers', 'methods', 'origin'].map((part) => `access-control-allow-${part}`);

/** What the runtime decodes when a body is read. */
export const COMPRESSED = /^(gzip|br)$/i;

/** A browser applies these to the whole host, which the console and other clusters share. */
const HOST_WIDE = [
  'alt-svc',
  'clear-site-data',
  'nel',
  'report-to',
  'service-worker-allowed',
  'set-cookie',
  'set-cookie2',
  'strict-transport-security',
];
/** Without `allow-same-origin`, the page runs in an origin of its own. */
const SANDBOX = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads';
const FROM_LOOPBACK = /^(127\.0\.0\.1|::1)\s*(,|$)/;

/** Such a page has the origin of `kubectl proxy`, where the console takes no credential, and may need its storage and cookies. */
const isThroughKubectlProxy = ({ headers }: ClientRequest, user: UserInfo | undefined): boolean =>
  user !== undefined && user.name !== ANONYMOUS && FROM_LOOPBACK.test(headers.get('x-forwarded-for') ?? '');

/** The headers of a backend's answer that the client of a request gets. */
export function answeredHeaders(headers: Headers, request: ClientRequest, user?: UserInfo): Headers {
  const out = new Headers(headers);
  const isDecoded = request.decodesAnswer === true && COMPRESSED.test(headers.get('content-encoding') ?? '');
  for (const name of [...DROPPED, ...CORS, ...(isDecoded ? ENCODING : [])]) out.delete(name);
  if (isThroughKubectlProxy(request, user)) return out;
  for (const name of HOST_WIDE) out.delete(name);
  // First, so that no policy of the backend can swallow it. Whatever the content type: a 304 replaces cached headers.
  out.set('content-security-policy', [SANDBOX, headers.get('content-security-policy')].filter(Boolean).join(', '));
  return out;
}

/** The header lines of a backend's 101, in base64, without those that apply to the whole host. */
export function answeredUpgradeLines(encoded: string): string {
  const lines = atob(encoded).split('\r\n');
  return btoa(lines.filter((line) => !HOST_WIDE.includes(line.split(':', 1)[0]!.toLowerCase())).join('\r\n'));
}
