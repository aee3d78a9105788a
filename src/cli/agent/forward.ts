/**
 * Forwards the requests of a node's kubelet and pods to the cluster. It has no credential to add, so a caller gets what its
 * own token allows, and a request without one stays anonymous.
 */
import { type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders, STATUS_CODES } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import type { Duplex } from 'node:stream';
import { pipeTo } from '../../egress/pipe-to.ts';
import { splice } from '../../egress/streams/relay.ts';
import { needsWrapping, wrapUpgrade } from '../../egress/streams/wrap.ts';
import { localAnswer } from '../../local/tls-proxy/local-answer.ts';
import { type Field, fieldsOf, headerLines, type Refusal } from '../../local/tls-proxy/request-head.ts';
import type { Upstream } from './upstream.ts';

const PER_HOP =
  /^(:.*|connection|keep-alive|proxy-connection|te|transfer-encoding|upgrade|http2-settings|host|expect)$/;
const NOT_FOUND: Refusal = {
  status: 404,
  reason: 'NotFound',
  message: 'the server could not find the requested resource',
};
const INVALID: Refusal = { status: 400, reason: 'BadRequest', message: 'the request has an invalid method or header' };

const unreachable = ({ message, code }: NodeJS.ErrnoException): Refusal => ({
  status: 503,
  reason: 'ServiceUnavailable',
  message: `the agent of this node cannot reach the cluster: ${message || code}`,
});

const endToEnd = (rawHeaders: string[]): Field[] => fieldsOf(rawHeaders).filter(({ name }) => !PER_HOP.test(name));

/** Keeps repeated headers apart. */
function headersOf(fields: Field[]): OutgoingHttpHeaders {
  const headers: Record<string, string[]> = Object.create(null);
  for (const { name, value } of fields) headers[name] = [...(headers[name] ?? []), value];
  return headers;
}

/** Undefined for a path that would lead to another cluster of the host. The server's own links have the prefix already. */
export function upstreamPath(prefix: string, target: string): string | undefined {
  if (!/^\/[\x21-\xff]*$/.test(target)) return undefined;
  const path = prefix !== '' && target.startsWith(`${prefix}/`) ? target : prefix + target;
  const staysInside = (text: string): boolean =>
    prefix === '' ? !text.startsWith('/clusters/') : text.startsWith(`${prefix}/`);
  return staysInside(path) && staysInside(new URL(`https://host${path}`).pathname) ? path : undefined;
}

function hasBody({ httpVersionMajor, stream, headers }: Http2ServerRequest): boolean {
  if (httpVersionMajor === 2) return !stream.endAfterHeaders;
  return 'transfer-encoding' in headers || Number(headers['content-length']) > 0;
}

export function forwardRequest(
  request: Http2ServerRequest,
  response: Http2ServerResponse,
  upstream: Upstream,
  mayRetry = true,
): void {
  const refuse = (refusal: Refusal): void => {
    const { head, body } = localAnswer(refusal);
    response.writeHead(head.status, headersOf(head.fields)).end(body);
    request.unpipe().resume();
  };
  const path = upstreamPath(upstream.prefix, request.url);
  if (path === undefined) return void refuse(NOT_FOUND);
  const withBody = hasBody(request);
  const framing = withBody && !('content-length' in request.headers) && { 'transfer-encoding': 'chunked' };
  let outgoing: ClientRequest;
  try {
    outgoing = upstream.request(request.method, path, { ...headersOf(endToEnd(request.rawHeaders)), ...framing });
  } catch {
    return void refuse(INVALID);
  }
  let isOver = false;
  response.on('close', () => {
    isOver = true;
    outgoing.destroy();
  });
  outgoing.on('response', (reply) => {
    reply.on('error', (error) => response.destroy(error)).on('end', () => request.unpipe().resume());
    try {
      response.writeHead(reply.statusCode!, headersOf(endToEnd(reply.rawHeaders)));
    } catch (error) {
      // HTTP/2 forbids some responses that a proxied pod can send.
      return void response.destroy(error as Error);
    }
    // A watch's headers must not wait for its first event.
    if (request.httpVersionMajor === 1) response.write('', 'latin1');
    reply.pipe(response);
  });
  outgoing.on('error', (error) => {
    if (isOver || response.headersSent) return;
    // The server may have closed an idle connection as it was reused.
    const retries = mayRetry && outgoing.reusedSocket && request.method === 'GET' && !withBody;
    if (retries) forwardRequest(request, response, upstream, false);
    else refuse(unreachable(error));
  });
  if (withBody) request.pipe(outgoing);
  else outgoing.end();
}

export function forwardUpgrade(request: IncomingMessage, socket: Duplex, early: Buffer, upstream: Upstream): void {
  socket.on('error', () => socket.destroy());
  const writeHead = (status: number, fields: Field[]): void => {
    const close = status === 101 ? '' : 'connection: close\r\n';
    socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n${headerLines(fields)}${close}\r\n`, 'latin1');
  };
  const refuse = (refusal: Refusal): void => {
    const { head, body } = localAnswer(refusal);
    writeHead(head.status, head.fields);
    socket.resume().end(body);
  };
  const path = upstreamPath(upstream.prefix, request.url!);
  if (path === undefined) return void refuse(NOT_FOUND);
  const headers = headersOf(endToEnd(request.rawHeaders).filter(({ name }) => name !== 'content-length'));
  const open = (method: string, added: OutgoingHttpHeaders): ClientRequest => {
    const outgoing = upstream.request(method, path, { ...headers, ...added });
    const abort = (): void => void outgoing.destroy();
    socket.on('close', abort);
    outgoing.on('upgrade', () => socket.off('close', abort));
    outgoing.on('response', (reply) => {
      writeHead(reply.statusCode!, endToEnd(reply.rawHeaders));
      pipeTo(reply, socket.resume());
    });
    return outgoing.on('error', (error) => refuse(unreachable(error)));
  };
  try {
    if (needsWrapping(request)) return void wrapUpgrade(request, socket, early, (added) => open('GET', added));
    const outgoing = open(request.method!, { connection: 'Upgrade', upgrade: request.headers.upgrade });
    outgoing.end().on('upgrade', ({ rawHeaders }, server, received) => {
      writeHead(101, fieldsOf(rawHeaders));
      server.unshift(received);
      socket.unshift(early);
      splice(socket, server);
    });
  } catch {
    refuse(INVALID);
  }
}
