/** The path and query of a visitor's request. One parse gives both the path that rules match and the one that the pod gets. */
import { utf8Bytes } from '../../util/utf8-bytes.ts';
import { writtenPath } from '../request/url.ts';
import { Page } from './page.ts';

export interface Target {
  /** Escaped as the visitor has escaped it, with dot segments resolved. */
  path: string;
  /** With its `?`, or empty. */
  query: string;
  /** The path unescaped and with repeated slashes merged. Each character is a byte, as in nginx. */
  matched: string;
}

/** A visitor's request as a pod may see it. `pod-request.ts` makes it. */
export interface PodRequest {
  /** With the port. */
  host: string;
  target: Target;
  /** By name in lower case. */
  headers: Readonly<Record<string, string>>;
}

/** For a request's path and query, and for each text that an annotation makes of a request. Twice Cloudflare's limit for a URL. */
export const MAX_TARGET_LENGTH = 32_768;

/** Some servers also split a path at a backslash, or ignore what follows a semicolon. */
const DOT_SEGMENT = /[/\\]\.\.?(?:[/\\;]|$)/;

const escapeByte = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;

export const escapePath = (bytes: string): string => bytes.replace(/[^\x21-\x7e]|["#%<>?\\^`{|}]/g, escapeByte);

export const escapeArgument = (bytes: string): string => escapePath(bytes).replace(/[&+;]/g, escapeByte);

export const unescaped = (path: string): string =>
  path.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

/** Escapes only what a request line cannot hold. */
export const printable = (text: string): string =>
  text.replace(/[^\x21-\x7e]+/g, (run) => utf8Bytes(run).replace(/./gs, escapeByte));

/** Whether the text has the parameter or a cookie of a link, also in a spelling that the edge would not accept. */
export const hasLink = (text: string): boolean =>
  /gunwale[-_]link(?:[-_]return)?[^a-z0-9=]{0,16}=/i.test(unescaped(text));

export const mergeSlashes = (path: string): string => path.replace(/\/{2,}/g, '/');

function resolveDots(path: string): string {
  const [segments, kept] = [path.split('/').slice(1), [] as string[]];
  for (const [i, segment] of segments.entries()) {
    const dots = segment.replace(/%2e/gi, '.');
    if (dots === '..') kept.pop();
    if (dots !== '.' && dots !== '..') kept.push(segment);
    else if (i === segments.length - 1) kept.push('');
  }
  return `/${kept.join('/')}`;
}

export const hasOneReading = (path: string): boolean => !DOT_SEGMENT.test(unescaped(path));

/** Throws a page if servers would disagree on what the path names. */
export function requireOneReading(path: string): void {
  if (!hasOneReading(path))
    throw new Page(400, 'This path has a "." or ".." segment that servers read in different ways.');
}

function queryOf(url: string): string {
  const [beforeFragment = ''] = url.split('#', 1);
  const queryAt = beforeFragment.indexOf('?');
  if (queryAt < 0) return '';
  const pairs = beforeFragment.slice(queryAt + 1).split('&');
  const kept = pairs.filter((pair) => !hasLink(pair));
  return kept.length > 0 ? `?${printable(kept.join('&'))}` : '';
}

export function parseTarget(url: string): Target {
  const [path, query] = [resolveDots(printable(writtenPath(url))), queryOf(url)];
  if (path.length + query.length > MAX_TARGET_LENGTH)
    throw new Page(414, `The path and query of this request exceed ${MAX_TARGET_LENGTH} characters.`);
  requireOneReading(path);
  return { path, query, matched: mergeSlashes(unescaped(path)) };
}
