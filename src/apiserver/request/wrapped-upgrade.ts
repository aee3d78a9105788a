/**
 * A Worker can be upgraded to WebSockets only. The local proxy and the agent therefore wrap any other upgrade, such as
 * SPDY, in a WebSocket (src/egress/streams/wrap.ts), which the egress service unwraps.
 */
import type { ClientRequest } from './client-request.ts';

/** The client's `Upgrade` header. */
export const WRAPPED_UPGRADE_HEADER = 'x-gunwale-upgrade';
export const WRAPPED_METHOD_HEADER = 'x-gunwale-upgrade-method';
/** On 101: the header lines of the backend's own 101, in base64. */
export const WRAPPED_RESPONSE_HEADER = 'x-gunwale-upgrade-response';
/** No others, or a GET could delete behind a proxy that filters by method. A wrapped POST has no body. */
export const WRAPPED_METHODS: readonly string[] = ['GET', 'POST'];

/** The request as its client made it, for every later stage to authorize, audit and serve. */
export function unwrapped(request: ClientRequest): ClientRequest {
  const protocol = request.headers.get(WRAPPED_UPGRADE_HEADER);
  if (!protocol || request.headers.get('upgrade')?.toLowerCase() !== 'websocket') return request;
  const method = request.headers.get(WRAPPED_METHOD_HEADER) ?? '';
  if (request.method !== 'GET' || !WRAPPED_METHODS.includes(method)) return request;
  const headers = new Headers([...request.headers]);
  headers.set('upgrade', protocol);
  headers.delete(WRAPPED_UPGRADE_HEADER);
  headers.delete(WRAPPED_METHOD_HEADER);
  const { url, signal, cf } = request;
  return { method, url, headers, signal, cf, body: null, arrayBuffer: async () => new ArrayBuffer(0), isWrapped: true };
}
