/** URLs of requests as Go's net/http reads them: a path is what its client wrote, since `.` and `..` may be names. */

const ADDRESS = /^[a-z][a-z0-9+.-]*:\/\/[^/?#]*([^?#]*)/i;
const AUTHORITY = /^([a-z][a-z0-9+.-]*:\/\/)[^/?#]*/i;
const ESCAPES = /(?:%[0-9a-f]{2})+/gi;
const MALFORMED_ESCAPE = /%(?![0-9a-f]{2})/i;

const utf8 = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/** The path of a URL, escaped as its client escaped it; `new URL` would resolve `..` and so name something else. */
export const writtenPath = (url: string): string => ADDRESS.exec(url)?.[1] || '/';

/** A path without its escapes; what is no UTF-8 becomes U+FFFD, malformed escapes stay. */
export function decodedPath(path: string): string {
  if (!path.includes('%')) return path;
  return path.replace(ESCAPES, (run) =>
    utf8.decode(Uint8Array.from(run.slice(1).split('%'), (hex) => parseInt(hex, 16))),
  );
}

const NEEDS_ESCAPE = /[^\w.~$&+,/:;=@-]/;
const ESCAPE_OR_SPECIAL = /%[0-9a-fA-F]{2}|[^\w.~$&+,/:;=@-]/gu;
const encoder = new TextEncoder();

function escapeByte(byte: number): string {
  const character = String.fromCharCode(byte);
  return NEEDS_ESCAPE.test(character) ? `%${byte.toString(16).toUpperCase().padStart(2, '0')}` : character;
}

/**
 * Escapes a written path as Go does after unescaping it. The result has the segments of {@link decodedPath}, and no
 * character that a URL parser would take for a separator, such as a backslash.
 */
export const canonicalPath = (written: string): string =>
  written.replace(ESCAPE_OR_SPECIAL, (found) =>
    found.length === 3
      ? escapeByte(parseInt(found.slice(1), 16))
      : Array.from(encoder.encode(found), escapeByte).join(''),
  );

/** `/clusters/NAME` if a request was sent below it, else empty. */
export const pathPrefixOf = (written: string): string => /^\/clusters\/[^/]*/.exec(written)?.[0] ?? '';

/** Whether a path has segments that a URL would resolve. */
export const hasDotSegments = (path: string): boolean => /(?:^|\/)\.\.?(?:\/|$)/.test(path);

/** The URL of a request; its query leaves out pairs that Go cannot read: with `;` or with malformed escapes. */
export function requestUrl(text: string): URL {
  const url = addressOf(text);
  const { search } = url;
  if (!search.includes(';') && !MALFORMED_ESCAPE.test(search)) return url;
  const pairs = search.slice(1).split('&');
  url.search = pairs.filter((pair) => !pair.includes(';') && !MALFORMED_ESCAPE.test(pair)).join('&');
  return url;
}

/** A client may write a host that no URL can have (`a:b`): nothing depends on it. */
function addressOf(text: string): URL {
  try {
    return new URL(text);
  } catch {
    return new URL(text.replace(AUTHORITY, '$1localhost'));
  }
}
