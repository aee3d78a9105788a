/** The headers between a visitor and an application. */
import { cookiesWithoutGateway, forwardedHeaders } from '../proxy/headers.ts';
import type { ClientRequest } from '../request/client-request.ts';

export const LINK_PARAMETER = 'gunwale-link';
/** With this prefix, a browser lets no other host set it. */
export const LINK_COOKIE = '__Host-gunwale-link';

/** Applications believe these, so a visitor must not set them. */
const FORWARDING = /^(forwarded|expect|x-real-ip|x-forwarded[-_].*|x-original-(url|forwarded-for))$/;

const isLinkCookie = (pair: string): boolean => pair.split('=', 1)[0]!.trim() === LINK_COOKIE;

export function requestHeaders(request: ClientRequest, url: URL): Record<string, string> {
  const passed = Object.entries(forwardedHeaders(request)).filter(
    ([name, value]) => !FORWARDING.test(name) && !(name === 'referer' && value.includes(`${LINK_PARAMETER}=`)),
  );
  const cookies = cookiesWithoutGateway(request).filter((pair) => !isLinkCookie(pair));
  const [cookie, address] = [cookies.join(';').trim(), request.headers.get('cf-connecting-ip')];
  return {
    ...Object.fromEntries(passed),
    ...(cookie !== '' && { cookie }),
    ...(address !== null && { 'x-forwarded-for': address, 'x-real-ip': address }),
    'x-forwarded-host': url.host,
    'x-forwarded-port': url.port || '443',
    'x-forwarded-proto': 'https',
  };
}

/** Redirects to the chart's own host, to plain HTTP or to the pod's port stay on the generated name. */
export function keepRedirect(headers: Headers, url: URL, ruleHost: string): void {
  const target = URL.parse(headers.get('location') ?? '');
  if (target === null || !/^https?:$/.test(target.protocol) || ![url.hostname, ruleHost].includes(target.hostname))
    return;
  headers.set('location', `https://${url.host}${target.pathname}${target.search}${target.hash}`);
}

/** An application must not replace the visitor's link. */
export function dropLinkCookie(headers: Headers): void {
  const cookies = headers.getSetCookie();
  headers.delete('set-cookie');
  for (const cookie of cookies) if (!isLinkCookie(cookie)) headers.append('set-cookie', cookie);
}

/** Removes what would reach beyond the application's own host. The shared Worker does this, whatever an isolate sends. */
export function confineToHost(headers: Headers): void {
  const cookies = headers.getSetCookie();
  // Clear-Site-Data clears the cookies of the whole registrable domain.
  for (const name of ['set-cookie', 'set-cookie2', 'clear-site-data', 'alt-svc']) headers.delete(name);
  for (const cookie of cookies) {
    const [pair = '', ...attributes] = cookie.split(';');
    const kept = attributes.filter((each) => each.split('=', 1)[0]!.trim().toLowerCase() !== 'domain');
    headers.append('set-cookie', [pair, ...kept].join(';'));
  }
  // Turns off `document.domain`, by which pages of two hosts could share an origin.
  headers.set('origin-agent-cluster', '?1');
}
