/** URIs in alternative names, as Go's net/url reads and writes them. They are ASCII. */
import { isIPv6 } from 'node:net';
import { urlError } from '../../cel/library/url.ts';
import { quote } from '../../status/status.ts';

interface Uri {
  /** With its colon. */
  scheme: string;
  /** With its `@`. */
  user: string;
  /** With its port. Undefined without `//`. */
  host: string | undefined;
  path: string;
  /** With its question mark. */
  query: string;
  fragment: string;
  /** Like `urn:a`, whose path is neither checked nor escaped. */
  isOpaque: boolean;
}

export function splitUri(text: string): Uri {
  const [head = '', scheme = '', authority, path = '', query = ''] =
    /^([a-z][a-z0-9+.-]*:)?(?:\/\/([^/?#]*))?([^?#]*)(\?[^#]*)?/i.exec(text)!;
  const user = authority?.slice(0, authority.lastIndexOf('@') + 1) ?? '';
  const isOpaque = scheme !== '' && authority === undefined && !path.startsWith('/');
  return {
    scheme,
    user,
    host: authority?.slice(user.length),
    path,
    query,
    fragment: text.slice(head.length + 1),
    isOpaque,
  };
}

function partsError({ user, host = '', path, fragment, isOpaque }: Uri): string | undefined {
  const isLiteral = host.startsWith('[') && isIPv6(host.slice(1, host.lastIndexOf(']')));
  if (host.includes('[') && !isLiteral) return 'invalid IP-literal';
  if (/[^\w.:~!$&'()*+,;=%@-]/.test(user)) return 'net/url: invalid userinfo';
  const broken = /%(?!25).{0,2}/.exec(host) ?? /%(?![0-9a-f]{2}).{0,2}/i.exec(`${isOpaque ? '' : path}\n${fragment}`);
  return broken === null ? undefined : `invalid URL escape ${quote(broken[0])}`;
}

export function uriSyntaxError(text: string): string | undefined {
  const uri = splitUri(text);
  const error = urlError(text);
  if (error !== undefined && !(uri.isOpaque && urlError(text.replaceAll('%', '')) === undefined)) return error;
  const why = partsError(uri);
  return why && `parse ${quote(text)}: ${why}`;
}

/** A part with a character that needs an escape is escaped anew as a whole. */
function escapePart(part: string, reserved: RegExp): string {
  if (!/[^\w.~!$&'()*+,;=:@[\]%/?-]/.test(part)) return part;
  return part
    .replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
    .replace(reserved, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);
}

export function normalizeUri(text: string): string {
  const { scheme, user, host, path, query, fragment, isOpaque } = splitUri(text);
  return [
    scheme.toLowerCase(),
    host === undefined || user + host + path === '' ? '' : `//${user}${host}`,
    isOpaque ? path : escapePart(path, /[^\w.~$&+,/:;=@-]/g),
    query,
    fragment && `#${escapePart(fragment, /[^\w.~$&+,/:;=@?!()*-]/g)}`,
  ].join('');
}
