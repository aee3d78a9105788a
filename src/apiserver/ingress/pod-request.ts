/** A visitor's request as a pod may see it. Rules, variables and affinity get only this, never the request itself. */
import { namedInConnection } from '../proxy/headers.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { acceptEncodingOf } from '../request/compression.ts';
import { applicationCookies } from './cookies.ts';
import { ANONYMOUS_HEADER } from './headers.ts';
import { hasLink, type PodRequest, parseTarget } from './target.ts';

/** Those of one hop, those that the edge sets anew, and the credentials of Cloudflare Access. */
const REPLACED =
  /^(?:accept-encoding|connection|content-length|cookie2?|expect|host|http2-settings|keep-alive|proxy-(?:authorization|connection)|te|trailer|transfer-encoding|upgrade|sec-websocket-.*|cf-access-.*)$/;
/** Applications believe these, so a visitor must not set them. CGI turns `Proxy` into `HTTP_PROXY`. */
const FORWARDING =
  /^(?:forwarded|proxy|x-real-ip|x-scheme|x-forwarded-.*|x-rewrite-url|x-original-(?:url|uri|forwarded-.*))$/;

/** Rules can match these, as the edge sets them. */
const SET_ANEW = /^(?:accept-encoding|connection|cookie|host|upgrade|x-real-ip|x-forwarded-(?:for|host|port|proto))$/;

/** CGI-style servers read an underscore, and some read any punctuation, as a hyphen. */
export const foldedName = (name: string): string => name.replace(/[^a-z0-9]/g, '-');

export const isHiddenFromRules = (name: string): boolean => isWithheldHeader(name) && !SET_ANEW.test(name);

export function isWithheldHeader(name: string): boolean {
  const folded = foldedName(name);
  if (REPLACED.test(folded) || FORWARDING.test(folded) || folded === ANONYMOUS_HEADER) return true;
  return folded !== name && folded.startsWith('cf-');
}

/** Every token begins like this. An application's own header may mention the name without one. */
const TOKEN_START = 'eyJ';

const holdsLink = (name: string, value: string): boolean =>
  hasLink(value) && (name === 'referer' || value.includes(TOKEN_START));

function headersOf(request: ClientRequest, url: URL): Record<string, string> {
  const { headers } = request;
  const ofHop = namedInConnection(request);
  const passed = [...headers].filter(
    ([name, value]) => !ofHop.has(name) && !isWithheldHeader(name) && !holdsLink(name, value),
  );
  const cookie = headers.get(ANONYMOUS_HEADER) === null ? applicationCookies(headers.get('cookie') ?? '') : '';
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

/** Throws a page for a target that is too long or ambiguous. */
export const podRequestOf = (request: ClientRequest, url: URL): PodRequest => ({
  host: url.host,
  target: parseTarget(request.url),
  headers: headersOf(request, url),
});
