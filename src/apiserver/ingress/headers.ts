/** The headers between a visitor and an application. */
import { LINK_COOKIE, LINK_PARAMETER } from '../../machinery/meta/ingress.ts';
import { cookiesWithoutGateway, namedInConnection } from '../proxy/headers.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { acceptEncodingOf } from '../request/compression.ts';
import { cookieName } from './cookies.ts';

/** A copy of the link's cookie that a browser also sends when another site's form leads back here. */
export const RETURN_COOKIE: string = `${LINK_COOKIE}-return`;
/** Marks a request that has cookies only for the sake of the link. */
export const ANONYMOUS_HEADER = 'gunwale-anonymous';

/** Those of one hop, those that the edge sets anew, and the credentials of Cloudflare Access. */
const REPLACED =
  /^(?:accept-encoding|connection|content-length|cookie|expect|host|http2-settings|keep-alive|proxy-(?:authorization|connection)|te|trailer|transfer-encoding|upgrade|sec-websocket-.*|cf-access-.*)$/;
/** Applications believe these, so a visitor must not set them. CGI turns `Proxy` into `HTTP_PROXY`. */
const FORWARDING =
  /^(?:forwarded|proxy|x-real-ip|x-scheme|x-forwarded-.*|x-rewrite-url|x-original-(?:url|uri|forwarded-.*))$/;

const isLinkCookie = (pair: string): boolean => [LINK_COOKIE, RETURN_COOKIE].includes(cookieName(pair));

function isWithheld(name: string, value: string): boolean {
  // CGI-style servers read an underscore as a hyphen.
  const folded = name.replaceAll('_', '-');
  if (REPLACED.test(folded) || FORWARDING.test(folded) || folded === ANONYMOUS_HEADER) return true;
  return name === 'referer' ? value.includes(`${LINK_PARAMETER}=`) : folded !== name && folded.startsWith('cf-');
}

export function requestHeaders(request: ClientRequest, url: URL): Record<string, string> {
  const { headers } = request;
  const ofHop = namedInConnection(request);
  const passed = [...headers].filter(([name, value]) => !ofHop.has(name) && !isWithheld(name, value));
  const cookies = headers.get(ANONYMOUS_HEADER) === null ? cookiesWithoutGateway(request) : [];
  const cookie = cookies
    .filter((pair) => !isLinkCookie(pair))
    .join(';')
    .trim();
  const [address, encodings] = [headers.get('cf-connecting-ip'), acceptEncodingOf(request)];
  return {
    ...Object.fromEntries(passed),
    ...(cookie !== '' && { cookie }),
    ...(encodings !== null && { 'accept-encoding': encodings }),
    ...(address !== null && { 'x-forwarded-for': address, 'x-real-ip': address }),
    'x-forwarded-host': url.host,
    'x-forwarded-port': url.port || '443',
    'x-forwarded-proto': 'https',
  };
}

/** An application must not replace the visitor's link. */
export function dropLinkCookies(headers: Headers): void {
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
    const kept = attributes.filter((each) => cookieName(each).toLowerCase() !== 'domain');
    headers.append('set-cookie', [pair, ...kept].join(';'));
  }
  // Turns off `document.domain`, by which pages of two hosts could share an origin.
  headers.set('origin-agent-cluster', '?1');
}
