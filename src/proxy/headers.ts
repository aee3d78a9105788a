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
  const named = new Set((headers.get('connection') ?? '').toLowerCase().split(/\s*,\s*/));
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

/** The headers of a backend's answer that the client of a request gets. */
export function answeredHeaders(headers: Headers, { decodesAnswer }: ClientRequest): Headers {
  const out = new Headers(headers);
  const isDecoded = decodesAnswer === true && COMPRESSED.test(headers.get('content-encoding') ?? '');
  for (const name of [...DROPPED, ...CORS, ...(isDecoded ? ENCODING : [])]) out.delete(name);
  return out;
}
