import { forbiddenPath, unauthorized } from '../../machinery/status/status.ts';
import { frontProxyError } from '../config/authn/front-proxy.ts';
import type { ClientHeaders, ClientRequest } from '../request/client-request.ts';
import { asSent, repeatedValues } from '../request/repeated.ts';
import { AGENT_PROXY_GROUP } from '../tenants/nodes.ts';
import { withAuthenticated } from './anonymous.ts';
import type { Authenticated, AuthenticationDeps } from './types.ts';
import { certifiedSubject } from './x509.ts';

/** The values of a repeated header; empty ones are none. */
const values = (headers: ClientHeaders, name: string): string[] =>
  repeatedValues(headers.get(name) ?? '').filter(Boolean);

/** A key in the rest of a header's name: lower case, and percent signs escape what names of headers cannot hold. */
export function extraKey(encoded: string): string {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return encoded;
  }
}

function extraOf(headers: ClientHeaders, prefixes: readonly string[]): Record<string, string[]> {
  const extra = new Map<string, string[]>();
  for (const prefix of prefixes.map((p) => p.toLowerCase())) {
    for (const [name, value] of headers) {
      if (!name.startsWith(prefix)) continue;
      const key = extraKey(name.slice(prefix.length));
      extra.set(key, [...(extra.get(key) ?? []), ...repeatedValues(value)]);
    }
  }
  return Object.fromEntries(extra);
}

/**
 * The front proxy: whoever shows a certificate of its authority, with one of the allowed names, is believed who its
 * headers say the user is. Anybody else's headers are not looked at. Throws Unauthorized for a certificate of another
 * authority, which a later authenticator may know.
 */
export async function requestHeader(
  request: ClientRequest,
  deps: AuthenticationDeps,
): Promise<Authenticated | undefined> {
  const proxy = deps.config.authentication.requestHeader;
  if (proxy === undefined || !deps.config.edgeClientCertificates) return undefined;
  const subject = await certifiedSubject(request, proxy, deps.now().getTime());
  if (subject === undefined) return undefined;
  if (subject.groups.includes(AGENT_PROXY_GROUP)) throw unauthorized();
  if (proxy.allowedNames.length > 0 && !proxy.allowedNames.includes(subject.name)) throw unauthorized();
  const { headers } = request;
  const name = proxy.usernameHeaders.map((h) => asSent(headers.get(h) ?? '')).find((value) => value !== '');
  if (name === undefined) return undefined;
  const unsafe = frontProxyError(deps.config);
  // After a 401, the next authenticator would serve the proxy's users with the proxy's own rights.
  if (unsafe !== undefined) throw forbiddenPath(unsafe);
  const uid = proxy.uidHeaders.map((h) => asSent(headers.get(h) ?? '')).find((value) => value !== '');
  const groups = proxy.groupHeaders.flatMap((h) => values(headers, h));
  const extra = extraOf(headers, proxy.extraHeaderPrefixes);
  return { user: withAuthenticated({ name, ...(uid === undefined ? {} : { uid }), groups, extra }) };
}
