/** The headers that the shared Worker lets a cluster's isolate send, whatever code runs in it. */
import { allowOrigin, ownsHost } from '../../apiserver/request/browser-headers.ts';
import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import { applySandbox, isForwardedFromLoopback, sandboxedUpgradeLines } from '../../apiserver/request/sandbox.ts';
import { WRAPPED_RESPONSE_HEADER } from '../../apiserver/request/wrapped-upgrade.ts';

const HSTS = 'strict-transport-security';

type Incoming = Pick<ClientRequest, 'url' | 'headers' | 'cf'>;

/** Only the isolate can verify the credentials. Basic ones do not count, because a link can carry them. */
function isThroughKubectlProxy(request: Incoming): boolean {
  const certificate = request.cf?.tlsClientAuth as { certPresented?: string } | undefined;
  const hasToken = /^bearer /i.test(request.headers.get('authorization') ?? '');
  return isForwardedFromLoopback(request) && (hasToken || certificate?.certPresented === '1');
}

export function restrictClientHeaders(headers: Headers, request: Incoming, cluster: string): void {
  // A cluster chooses its origins, but not the rest: a page that may send X-Forwarded-For could pose as `kubectl proxy`.
  const origin = headers.get('access-control-allow-origin');
  for (const name of [...headers.keys()]) if (name.startsWith('access-control-')) headers.delete(name);
  if (origin !== null && origin === request.headers.get('origin')) allowOrigin(headers, origin);
  const lines = headers.get(WRAPPED_RESPONSE_HEADER);
  if (lines !== null) headers.set(WRAPPED_RESPONSE_HEADER, sandboxedUpgradeLines(lines));
  if (isThroughKubectlProxy(request)) return;
  const hsts = headers.get(HSTS);
  applySandbox(headers);
  if (hsts !== null && ownsHost(cluster, request.url)) headers.set(HSTS, hsts);
}

/** `system` passes some of these responses on with their content type, and outside the sandbox. */
export function restrictManagementHeaders(headers: Headers): void {
  if (headers.get('content-type') !== 'application/json') headers.set('content-type', 'text/plain; charset=utf-8');
}
