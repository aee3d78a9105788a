/** Content negotiation for gzip. kube-apiserver reads `Accept-Encoding` differently for objects, OpenAPI and metrics. */
import type { ClientHeaders, ClientRequest } from './client-request.ts';

/** Smaller objects and documents are sent uncompressed. */
export const GZIP_THRESHOLD: number = 128 << 10;

type Negotiating = Pick<ClientRequest, 'headers' | 'cf'>;

/** The local TLS proxy names no data center. */
export const hasPassedEdge = ({ cf }: Pick<ClientRequest, 'cf'>): boolean => Boolean(cf?.colo);

/**
 * The client's `Accept-Encoding`, or null if it sent none. Cloudflare and `wrangler dev` replace the header with their own,
 * and pass the client's in `cf`. Without that, the header may still be theirs.
 */
export function acceptEncodingOf(request: Negotiating): string | null {
  const original = request.cf?.clientAcceptEncoding as string | undefined;
  return original === undefined && !hasPassedEdge(request) ? request.headers.get('accept-encoding') : original || null;
}

const codingsOf = (request: Negotiating): string[] =>
  (acceptEncodingOf(request) ?? '').split(',').map((coding) => coding.trim());

function qualityOf(codings: readonly string[], ...names: string[]): number {
  const qualities = codings
    .filter((coding) => names.includes(coding.split(';')[0]!.trim()))
    .map((coding) => Number(/;\s*q=([^;]*)/.exec(coding)?.[1] ?? 1) || 0);
  return Math.max(0, ...qualities);
}

/** For objects and discovery: only the bare token counts. */
export const acceptsGzip = (request: Negotiating): boolean => codingsOf(request).includes('gzip');

function allows(request: Negotiating, name: string): boolean {
  const codings = codingsOf(request).map((coding) => coding.toLowerCase());
  return qualityOf(codings, name) > 0;
}

/** For OpenAPI: in any case, with any quality above zero. */
export const allowsGzip = (request: Negotiating): boolean => allows(request, 'gzip');

/** For a backend's response. As in RFC 9110, `*` stands for the codings that the header does not name. */
export function acceptsCoding(request: Negotiating, coding: string): boolean {
  const name = coding.toLowerCase();
  const isNamed = codingsOf(request).some((each) => each.split(';')[0]!.trim().toLowerCase() === name);
  return allows(request, isNamed ? name : '*');
}

/** For metrics: `identity` wins a tie. */
export function prefersGzip(request: Negotiating): boolean {
  const codings = codingsOf(request);
  return qualityOf(codings, 'gzip', '*') > qualityOf(codings, 'identity', '*');
}

/** For a body that is already compressed. Without `manual` the runtime would compress it again. */
export function gzipInit(base: HeadersInit, status = 200): ResponseInit {
  const headers = new Headers(base);
  headers.set('Content-Encoding', 'gzip');
  if (!headers.get('Vary')?.includes('Accept-Encoding')) headers.append('Vary', 'Accept-Encoding');
  return { status, headers, encodeBody: 'manual' };
}

const gzipStreams = new WeakSet<ReadableStream>();

/** A lasting response whose bytes this server compresses as it writes them. */
export function gzipStreamResponse(body: ReadableStream, headers: HeadersInit): Response {
  gzipStreams.add(body);
  return new Response(body, gzipInit(headers));
}

/** Whether reading the body gives compressed bytes. That of a proxied response gives plain ones, whatever its header says. */
export const isGzipStream = ({ body }: Response): boolean => body !== null && gzipStreams.has(body);

/** Weak comparison (RFC 9110), because a proxy that changes the encoding also weakens the ETag. */
export function isNotModified(headers: ClientHeaders, etag: string): boolean {
  const tags = headers.get('if-none-match')?.split(',') ?? [];
  return tags.some((tag) => ['*', etag, `W/${etag}`].includes(tag.trim()));
}
