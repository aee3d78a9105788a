import {
  type ClientRequest,
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { splice } from '../../egress/streams/relay.ts';
import { needsWrapping, wrapUpgrade } from '../../egress/streams/wrap.ts';
import { sendHead } from '../../util/send-head.ts';
import { ClientResponse } from './client-response.ts';
import type { Connection } from './connections.ts';
import type { Limits } from './deadline.ts';
import { localAnswer } from './local-answer.ts';
import {
  fieldsOf,
  headerLines,
  type IncomingHead,
  isApplicationHost,
  isHost,
  lengthLast,
  MAX_HEADER_BYTES,
  passedHead,
  passedTarget,
  refusal,
  withoutServer,
} from './request-head.ts';
import type { UpstreamPool } from './upstream.ts';
import { UpstreamRequest } from './upstream-request.ts';
import type { ResponseHead } from './upstream-types.ts';

/**
 * The HTTP/1.1 side: Node's parser reads the requests (it refuses ambiguous framing), every request is written anew.
 * The server is given sockets by `emit('connection', socket)`.
 */
export function http1Server(pool: UpstreamPool, connectionOf: (socket: Duplex) => Connection, limits: Limits): Server {
  const server = createServer({
    requestTimeout: 0,
    headersTimeout: limits.header,
    connectionsCheckingInterval: Math.min(1000, limits.header / 4),
    keepAliveTimeout: 0,
    maxHeaderSize: MAX_HEADER_BYTES,
    requireHostHeader: false,
  });
  // It never listens itself: this is when it would begin to look for headers that are late.
  server.emit('listening');
  server.prependListener('connection', (socket) => socket.on('end', destroyOnEnd));
  server.on('request', (request, response) => {
    const { socket } = request;
    if (socket.writableEnded) return void socket.destroy();
    socket.setTimeout(0);
    response.on('close', () => socket.setTimeout(limits.idle));
    // Before Node's own listener. The rest of a body that nobody reads would be taken for the next request.
    response.prependListener('finish', () => {
      if (request.complete) return;
      request.removeAllListeners('data').resume();
      closeLingering(socket, limits);
    });
    forward(request, response, pool, connectionOf(socket));
  });
  server.on('upgrade', (request, socket, head) => {
    if (socket.writableEnded) socket.destroy();
    else upgrade(request, socket, head, pool, connectionOf(socket));
  });
  // All together are bounded by maxHeaderSize; Node leaves out those beyond a number without a word.
  server.maxHeadersCount = 0;
  server.on('clientError', (error, socket) => answerUnread(error, socket as Socket, limits));
  return server;
}

/** A client that ends its side cancels its request, unless the connection has been upgraded. */
function destroyOnEnd(this: Duplex): void {
  this.destroy();
}

const REQUEST_LINE = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+ \S+ HTTP\/\d\.\d\r?\n/;

/** Answers what Node's parser could not read, as Go's server does; an unknown method gets the API's answer. */
function answerUnread(error: NodeJS.ErrnoException & { rawPacket?: Buffer }, socket: Socket, limits: Limits): void {
  const { code, rawPacket } = error;
  // The parser reports its error again for every later chunk.
  if (socket.writableEnded && code?.startsWith('HPE_')) return;
  if (!socket.writable || code === 'ECONNRESET' || code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    socket.destroy();
    return;
  }
  const status = code === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request';
  if (code === 'HPE_INVALID_METHOD' && REQUEST_LINE.test(rawPacket?.toString('latin1') ?? ''))
    socket.write(unread('405 Method Not Allowed', 'application/json', UNKNOWN_METHOD));
  else socket.write(unread(status, TEXT, status));
  closeLingering(socket, limits);
}

/**
 * Ends the output and lets the parser discard input until the client closes (RFC 9112, 9.6). Closing with input unread
 * resets the connection, and the client loses the response.
 */
function closeLingering(socket: Socket, limits: Limits): void {
  // Node calls this after a response with `connection: close`.
  socket.destroySoon = () => undefined;
  socket.end();
  const timer = setTimeout(() => socket.destroy(), limits.header).unref();
  socket.on('close', () => clearTimeout(timer));
}

const TEXT = 'text/plain; charset=utf-8';

const UNKNOWN_METHOD = localAnswer({
  status: 405,
  reason: 'MethodNotAllowed',
  message: 'the server does not allow this method on the requested resource',
  details: true,
}).body;

const unread = (status: string, type: string, body: string | Uint8Array) =>
  `HTTP/1.1 ${status}\r\ncontent-type: ${type}\r\nconnection: close\r\n\r\n${body}`;

function incoming({ method = '', url = '', headers, rawHeaders }: IncomingMessage): IncomingHead {
  return {
    method,
    path: passedTarget(withoutServer(url)) ?? '',
    host: headers.host ?? '',
    fields: fieldsOf(rawHeaders),
  };
}

function forward(request: IncomingMessage, response: ServerResponse, pool: UpstreamPool, connection: Connection): void {
  const head = incoming(request);
  const fault = faultOf(request, head);
  if (fault !== undefined) {
    const [, code, reason] = /^(\d+) (.*)$/.exec(fault)!;
    response
      .writeHead(Number(code), reason, { connection: 'close', 'content-type': TEXT, 'content-length': fault.length })
      .end(fault);
    return;
  }
  const sink = new ClientResponse(response, ({ status, fields }) => {
    if (connection.closing) response.shouldKeepAlive = false;
    response.writeHead(
      status,
      lengthLast(fields).flatMap(({ name, value }) => [name, value]),
    );
    // An answer without a length streams: its head must not wait for the first event.
    if (!fields.some(({ name }) => name === 'content-length')) sendHead(response);
  });
  const refused = connection.admit(head, response) ?? refusal(head);
  if (refused) sink.fail(refused);
  else sink.exchange = new UpstreamRequest(pool, passedHead(head, connection.clientFor(head)), request, sink);
}

/** What Go's server says of a request head that it does not take, if so: status line and body. */
function faultOf(
  { httpVersionMajor, httpVersion, headers, rawHeaders }: IncomingMessage,
  head: IncomingHead,
): string | undefined {
  if (httpVersionMajor !== 1) return '505 HTTP Version Not Supported: unsupported protocol version';
  if (head.path === '') return '400 Bad Request';
  if (!/^(chunked)?$/i.test(headers['transfer-encoding'] ?? ''))
    return '501 Not Implemented: unsupported transfer encoding';
  const hosts = rawHeaders.filter((name, i) => i % 2 === 0 && name.toLowerCase() === 'host').length;
  if (hosts > 1) return '400 Bad Request';
  if (hosts === 0 && httpVersion === '1.1') return '400 Bad Request: missing required Host header';
  return isHost(head.host) ? undefined : '400 Bad Request: malformed Host header';
}

/** Passes a protocol upgrade on; what follows 101 goes through unread, both ways, inside a WebSocket if it is none. */
function upgrade(
  request: IncomingMessage,
  socket: Duplex,
  early: Buffer,
  pool: UpstreamPool,
  connection: Connection,
): void {
  const writeHead = ({ status, fields }: ResponseHead, more = ''): void => {
    socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n${headerLines(fields)}${more}\r\n`, 'latin1');
  };
  const sink = new ClientResponse(socket, (head) => writeHead(head, 'connection: close\r\n'));
  const head = incoming(request);
  const refused = connection.admit(head, socket) ?? refusal(head);
  if (refused) {
    sink.fail(refused);
    return;
  }
  // Nothing that follows the headers is forwarded before 101.
  head.fields = head.fields.filter(({ name }) => name !== 'content-length');
  const open = (method: string, headers: Record<string, string>): ClientRequest => {
    const added = fieldsOf(Object.entries(headers).flat());
    const fields = head.fields.filter(({ name }) => !Object.hasOwn(headers, name));
    const exchange = pool.open(
      passedHead({ ...head, method, fields }, [...connection.clientFor(head), ...added]),
      'upgrade',
      sink,
    );
    sink.exchange = exchange;
    return exchange.request.on('upgrade', () => {
      sink.exchange = undefined;
      socket.off('end', destroyOnEnd);
    });
  };
  if (needsWrapping(request) && !isApplicationHost(head.host)) {
    wrapUpgrade(request, socket, early, (headers) => open('GET', headers));
    return;
  }
  socket.unshift(early);
  const headers = { connection: 'Upgrade', upgrade: request.headers.upgrade ?? '' };
  open(head.method, head.method === 'GET' ? headers : { ...headers, 'content-length': '0' })
    .end()
    .on('upgrade', ({ rawHeaders }, upstream, received) => {
      writeHead({ status: 101, fields: fieldsOf(rawHeaders) });
      upstream.unshift(received);
      splice(socket, upstream);
    });
}
