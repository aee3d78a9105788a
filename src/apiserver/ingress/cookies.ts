/** Reads `Cookie` and `Set-Cookie` as RFC 6265 does, and finds the cookies that must not pass in either direction. */
import { trim } from '../../util/go-strings.ts';
import { hasLink, unescaped } from './target.ts';

/** The credentials of Cloudflare Access, also after a comma, which joins repeated headers. */
const ACCESS_COOKIE =
  /(?:^|[^a-z0-9_-])CF[^a-z0-9](?:Authorization|Binding|AppSession|Session|Device)[^a-z0-9_=-]{0,16}=/i;
/** Browsers restrict who may set a cookie whose name begins like this. */
const PREFIX = /^__(?:host|secure|http)-/i;
/** What a server that trims, decodes or replaces characters might take for such a prefix. */
const LIKE_PREFIX = /^[^a-z0-9]{2,}(?:host|secure|http)-/i;
/** Some servers also split cookies at white space and commas. */
const INNER_SEPARATOR = /[^\x21-\x2b\x2d-\x7e]+/;

/** Only spaces and tabs surround a name or a value. `String.trim` would remove other characters too. */
const stripped = (text: string): string => trim(text, ' \t');

/** Without `=`, the text is the value of a cookie that has no name. */
function parseCookie(pair: string): { name: string; value: string } {
  const at = pair.indexOf('=');
  return { name: stripped(pair.slice(0, Math.max(0, at))), value: stripped(pair.slice(at + 1)) };
}

/** A browser sends a name once for each path that has it. */
export const cookieValues = (header: string | null | undefined, wanted: string): string[] =>
  (header ?? '')
    .split(';')
    .map(parseCookie)
    .flatMap(({ name, value }) => (name === wanted ? [value] : []));

/** One character at a time, because sorting a run of combining marks takes quadratic time. */
const normalized = (text: string): string => text.replace(/\P{ASCII}/gu, (one) => one.normalize('NFKC'));

const isLikePrefixed = (text: string): boolean => LIKE_PREFIX.test(normalized(unescaped(text)));

/** Whether a pod or a browser could read the cookie under a name that its author was not allowed to set. */
function isDisguised(pair: string): boolean {
  const { name, value } = parseCookie(pair);
  if (stripped(pair).split(INNER_SEPARATOR).slice(1).some(isLikePrefixed)) return true;
  if (name === '') return value.includes('=') || isLikePrefixed(value);
  return !PREFIX.test(name) && isLikePrefixed(name);
}

/** False for the cookies of a link or of Cloudflare Access, and for disguised ones. `pair`: `NAME=VALUE`. */
export const isApplicationCookie = (pair: string): boolean =>
  !hasLink(pair) && !ACCESS_COOKIE.test(unescaped(pair)) && !isDisguised(pair);

/** The `Cookie` header for a pod. */
export const applicationCookies = (header: string): string =>
  stripped(header.split(';').filter(isApplicationCookie).join(';'));
