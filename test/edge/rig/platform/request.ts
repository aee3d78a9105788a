/** What the edge does to a request on its way to the Worker. */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import type { Http2ServerRequest } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { cfBlob } from '../../../../src/local/tls-proxy/request-head.ts';
import { LIMITS, type Party, type Rules } from '../model.ts';
import { GEOGRAPHY } from './regions.ts';

/** Number of the Worker isolate that is to serve a request. */
export const ISOLATE_HEADER = 'x-edge-isolate';
/** JSON to merge into `request.cf`, as a Worker with a service binding could. */
export const CF_HEADER = 'x-edge-cf';

const HOP_BY_HOP = /^(connection|keep-alive|proxy-connection|transfer-encoding|upgrade|te|expect)$/;
const RESERVED = /^(:|cf-|mf-|x-edge-)/;

/** A request that does not reach the Worker. */
export class Rejection extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function requireSizeLimits(url: string, rawHeaders: string[]): void {
  if (url.length > LIMITS.urlBytes) throw new Rejection(414, `the URL exceeds ${LIMITS.urlBytes} bytes`);
  if (rawHeaders.join(': ').length > LIMITS.headerBytes)
    throw new Rejection(431, `the headers exceed ${LIMITS.headerBytes} bytes`);
}

/** Repeated headers are joined: https://developers.cloudflare.com/workers/runtime-apis/headers/ */
export function forwardedHeaders(rawHeaders: string[], rules: Rules): OutgoingHttpHeaders {
  const headers = new Headers({ 'cf-connecting-ip': '127.0.0.1' });
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i]!.toLowerCase();
    if (!HOP_BY_HOP.test(name) && !RESERVED.test(name)) headers.append(name, rawHeaders[i + 1]!);
  }
  // https://developers.cloudflare.com/speed/optimization/content/compression/
  if (rules.replacesAcceptEncoding) headers.set('accept-encoding', 'br, gzip');
  return Object.fromEntries(headers);
}

export function responseHeaders({ headers }: IncomingMessage): OutgoingHttpHeaders {
  // Node.js rejects a `Content-Disposition` in UTF-8 that follows the length.
  const { 'content-length': length, ...rest } = headers;
  const kept = Object.entries(rest).filter(([name]) => !HOP_BY_HOP.test(name));
  return { ...Object.fromEntries(kept), ...(length !== undefined && { 'content-length': length }) };
}

export function cfOf(request: Http2ServerRequest, worker: Party, rules: Rules): object {
  const certificate = (request.socket as TLSSocket).getPeerX509Certificate()?.raw;
  return {
    ...GEOGRAPHY[worker.region],
    httpProtocol: request.httpVersionMajor === 2 ? 'HTTP/2' : 'HTTP/1.1',
    clientAcceptEncoding: rules.reportsAcceptEncoding ? request.headers['accept-encoding'] : undefined,
    ...JSON.parse(cfBlob(certificate ? [certificate] : [])),
    ...JSON.parse(String(request.headers[CF_HEADER] ?? '{}')),
  };
}
