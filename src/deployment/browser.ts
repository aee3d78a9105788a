import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { requestUrl, writtenPath } from '../apiserver/request/url.ts';
import { CONSOLE_PATH } from '../apiserver/tenants/sign-in.ts';

const ENTRY = /^(\/|\/console|\/clusters\/[a-z0-9-]{1,63}(\/console)?\/?)$/;

/**
 * Sends a browser that opens the URL of a cluster to the console. Other clients get kube-apiserver's response, as does a
 * browser behind `kubectl proxy`, which adds credentials. `cluster`: the one that the URL names, if any.
 */
export function consoleRedirect(request: ClientRequest, cluster: string | undefined): Response | undefined {
  const { method, headers } = request;
  if (headers.get('sec-fetch-dest') !== 'document' || method !== 'GET' || !ENTRY.test(writtenPath(request.url)))
    return undefined;
  const certificate = request.cf?.tlsClientAuth as { certPresented?: string } | undefined;
  if (headers.get('authorization') !== null || certificate?.certPresented === '1') return undefined;
  const { host, pathname } = requestUrl(request.url);
  // Only the deployment's own host reaches every cluster.
  const origin =
    cluster === undefined || pathname.startsWith('/clusters/') ? '' : `//${host.slice(cluster.length + 1)}`;
  const page = cluster === undefined || cluster === 'system' ? '' : `#/clusters/${encodeURIComponent(cluster)}`;
  return new Response(null, {
    status: 302,
    headers: { Location: origin + CONSOLE_PATH + page, 'Cache-Control': 'no-store' },
  });
}
