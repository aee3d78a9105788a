/** Content negotiation for gzip. kube-apiserver reads `Accept-Encoding` differently for objects, OpenAPI and metrics. */
import type { ClientHeaders, ClientRequest } from './client-request.ts';

/** Smaller objects and documents are sent uncompressed. */
export const GZIP_THRESHOLD: number = 128 << 10;

type Negotiating = Pick<ClientRequest, 'headers' | 'cf'>;

/** Cloudflare and `wrangler dev` replace the header with their own, and pass the client's in `cf`. */
function codingsOf({ headers, cf }: Negotiating): string[] {
  const accepted = String(cf?.clientAcceptEncoding ?? headers.get('accept-encoding') ?? '');
  return accepted.split(',').map((coding) => coding.trim());
}

function qualityOf(codings: readonly string[], ...names: string[]): number {
  const qualities = codings
    .filter((coding) => names.includes(coding.split(';')[0]!.trim()))
    .map((coding) => Number(/;\s*q=([^;]*)/.exec(coding)?.[1] ?? 1) || 0);
  return Math.max(0, ...qualities);
}

/** For objects and discovery: only the bare token counts. */
export const acceptsGzip = (request: Negotiating): boolean => codingsOf(request).includes('gzip');

/** For OpenAPI: in any case, with any quality above zero. */
export function allowsGzip(request: Negotiating): boolean {
  const codings = codingsOf(request).map((coding) => coding.toLowerCase());
  return qualityOf(codings, 'gzip') > 0;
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

/** Weak comparison (RFC 9110), because a proxy that changes the encoding also weakens the ETag. */
export function isNotModified(headers: ClientHeaders, etag: string): boolean {
  const tags = headers.get('if-none-match')?.split(',') ?? [];
  return tags.some((tag) => ['*', etag, `W/${etag}`].includes(tag.trim()));
}
