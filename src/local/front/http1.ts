import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Limits } from './deadline.ts';
import { localAnswer } from './local-answer.ts';
import {
  addLine,
  contentLength,
  http1Field,
  type IncomingHead,
  isHost,
  MAX_HEADER_BYTES,
  passedMethod,
  passedTarget,
  type Refusal,
  refusal,
  withoutServer,
} from './request-head.ts';
import type { ResponseHead } from './response-parser.ts';
import type { Slabs } from './slabs.ts';
import type { UpstreamConnection, UpstreamPool } from './upstream.ts';
import { UpstreamRequest } from './upstream-request.ts';
import type { ResponseSink } from './upstream-types.ts';

/** Tells for a client's socket what the front adds to its requests. */
export type ClientLines = (socket: Duplex) => string;

/**
 * The HTTP/1.1 side: Node's parser reads the requests (it refuses ambiguous framing), every request is written anew.
 * The server is given sockets by `emit('connection', socket)`.
 */
export function http1Server(pool: UpstreamPool, clientLines: ClientLines, limits: Limits): Server {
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
  server.on('request', (request, response) => {
    const { socket } = request;
    socket.setTimeout(0);
    response.on('close', () => socket.setTimeout(limits.idle));
    forward(request, response, pool, clientLines(socket));
  });
  server.on('upgrade', (request, socket, head) => upgrade(request, socket, head, pool, clientLines(socket)));
  // All together are bounded by maxHeaderSize; Node leaves out those beyond a number without a word.
  server.maxHeadersCount = 0;
  server.on('clientError', (error, socket) => answerUnread(error, socket));
  return server;
}

/** From so many bytes on, a piece of an answer is copied into a buffer that is used again. */
const LARGE_BYTES = 8 * 1024;
const REQUEST_LINE = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+ \S+ HTTP\/\d\.\d\r?\n/;

/** Answers what Node's parser could not read, as Go's server does; an unknown method gets the API's answer. */
function answerUnread(error: NodeJS.ErrnoException & { rawPacket?: Buffer }, socket: Duplex): void {
  const { code, rawPacket } = error;
  if (!socket.writable || code === 'ECONNRESET' || code === 'ERR_HTTP_REQUEST_TIMEOUT') socket.destroy();
  else if (code === 'HPE_INVALID_METHOD' && REQUEST_LINE.test(rawPacket?.toString('latin1') ?? ''))
    socket.end(unread('405 Method Not Allowed', 'application/json', UNKNOWN_METHOD));
  else {
    const status = code === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request';
    socket.end(unread(status, TEXT, status));
  }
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

function incoming(request: IncomingMessage): IncomingHead {
  const head: IncomingHead = {
    method: request.method ?? '',
    path: passedTarget(withoutServer(request.url ?? '')) ?? '',
    host: '',
    lines: '',
    contentLength: -1,
  };
  const raw = request.rawHeaders;
  for (let i = 0; i < raw.length; i += 2) {
    const field = http1Field(raw[i]!, raw[i + 1]!);
    if (field.use === 'pass' || field.use === 'cookie') addLine(head, field);
    else if (field.use === 'length') head.contentLength = contentLength(field.value, head.contentLength);
    else if (field.use === 'host') head.host = field.value;
    else if (field.use === 'invalid') head.contentLength = -2;
  }
  return head;
}

function headText(head: IncomingHead, extra: string): string {
  return `${passedMethod(head.method)} ${head.path} HTTP/1.1\r\nhost: ${head.host || 'localhost'}\r\n${head.lines}${extra}`;
}

function forward(request: IncomingMessage, response: ServerResponse, pool: UpstreamPool, lines: string): void {
  const head = incoming(request);
  const fault = faultOf(request, head);
  if (fault !== undefined) {
    const [, code, reason] = /^(\d+) (.*)$/.exec(fault)!;
    response
      .writeHead(Number(code), reason, { connection: 'close', 'content-type': TEXT, 'content-length': fault.length })
      .end(fault);
    return;
  }
  const refused = refusal(head);
  if (refused) {
    refuse(response, refused);
    return;
  }
  const exchange = new Http1Exchange(request, response, pool.slabs);
  exchange.start(new UpstreamRequest(pool, headText(head, lines), head.contentLength, exchange));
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

function refuse(response: ServerResponse, refused: Refusal): void {
  const headers = { connection: 'close', 'content-type': 'application/json' };
  response.writeHead(refused.status, headers).end(localAnswer(refused).body);
}

/** One request and its answer. */
class Http1Exchange implements ResponseSink {
  readonly headRequest: boolean;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #slabs: Slabs;
  #upstream: UpstreamRequest | undefined;

  constructor(request: IncomingMessage, response: ServerResponse, slabs: Slabs) {
    this.#request = request;
    this.#response = response;
    this.#slabs = slabs;
    this.headRequest = request.method === 'HEAD';
  }

  start(upstream: UpstreamRequest): void {
    this.#upstream = upstream;
    const [request, response] = [this.#request, this.#response];
    request.on('data', (bytes: Buffer) => {
      if (this.#upstream && !this.#upstream.data(bytes)) request.pause();
    });
    request.on('end', () => this.#upstream?.end());
    response.on('drain', () => this.#upstream?.resume());
    response.on('close', () => {
      this.#upstream?.abort();
      this.#upstream = undefined;
    });
  }

  get unsent(): number {
    return this.#response.writableLength;
  }

  drained(): void {
    this.#request.resume();
  }

  head({ status, reason, fields }: ResponseHead): void {
    const headers = fields.flatMap(({ name, value }) => [name, value]);
    this.#response.writeHead(status, reason, headers);
    // An answer without a length streams: its head must not wait for the first event.
    if (!fields.some(({ name }) => name === 'content-length')) this.#response.flushHeaders();
  }

  body(bytes: Buffer, start: number, end: number): void {
    if (!this.#write(bytes, start, end)) this.#upstream?.pause();
  }

  #write(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < LARGE_BYTES) return this.#response.write(Buffer.from(bytes.subarray(start, end)));
    const slab = this.#slabs.take();
    bytes.copy(slab, 0, start, end);
    return this.#response.write(slab.subarray(0, end - start), (error) => {
      if (!error) this.#slabs.give(slab);
    });
  }

  end(): void {
    this.#upstream = undefined;
    this.#response.end();
    // What is left of a body that nobody reads would be taken for the next request.
    if (!this.#request.complete) this.#response.once('finish', () => this.#request.socket.destroySoon());
  }

  fail(failure: Refusal | undefined): void {
    this.#upstream = undefined;
    if (failure && !this.#response.headersSent) refuse(this.#response, failure);
    else this.#request.socket.destroy();
  }
}

/** Passes a protocol upgrade on; what follows 101 goes through unread, both ways. */
function upgrade(request: IncomingMessage, socket: Duplex, early: Buffer, pool: UpstreamPool, lines: string): void {
  const head = incoming(request);
  const refused = refusal(head);
  if (refused) {
    socket.end(`HTTP/1.1 ${refused.status} ${refused.reason}\r\nconnection: close\r\n\r\n`);
    return;
  }
  const protocol = (request.headers.upgrade ?? '').replace(/[^A-Za-z0-9/._-]/g, '');
  const framing = head.contentLength >= 0 ? `content-length: ${head.contentLength}\r\n` : '';
  const tunnel = new Tunnel(socket, early);
  const extra = `${lines}${framing}connection: Upgrade\r\nupgrade: ${protocol}\r\n\r\n`;
  tunnel.start(pool.request(headText(head, extra), undefined, true, tunnel));
}

/** An upgraded connection, or the refusal to upgrade it. */
class Tunnel implements ResponseSink {
  readonly headRequest = false;
  readonly #socket: Duplex;
  readonly #early: Buffer;
  #upstream: UpstreamConnection | undefined;

  constructor(socket: Duplex, early: Buffer) {
    this.#socket = socket;
    this.#early = early;
  }

  start(upstream: UpstreamConnection): void {
    this.#upstream = upstream;
    const over = () => {
      this.#upstream?.abort();
      this.#upstream = undefined;
      this.#socket.destroy();
    };
    for (const event of ['end', 'error', 'close']) this.#socket.on(event, over);
    this.#socket.on('drain', () => this.#upstream?.resume());
  }

  head(head: ResponseHead): void {
    if (head.status !== 101) {
      const lines = head.fields.map(({ name, value }) => `${name}: ${value}\r\n`).join('');
      this.#socket.write(`HTTP/1.1 ${head.status} ${head.reason}\r\n${lines}connection: close\r\n\r\n`, 'latin1');
      return;
    }
    this.#socket.write(head.text, 'latin1');
    if (this.#early.length > 0) this.#upstream?.write(this.#early);
    this.#socket.on('data', (bytes: Buffer) => {
      if (this.#upstream && !this.#upstream.write(bytes)) this.#socket.pause();
    });
  }

  get unsent(): number {
    return this.#socket.writableLength;
  }

  drained(): void {
    this.#socket.resume();
  }

  body(bytes: Buffer, start: number, end: number): void {
    if (!this.#socket.write(Buffer.from(bytes.subarray(start, end)))) this.#upstream?.pause();
  }

  end(): void {
    this.#upstream = undefined;
    this.#socket.end();
  }

  fail(failure: Refusal | undefined): void {
    this.#upstream = undefined;
    if (failure) this.#socket.end(`HTTP/1.1 ${failure.status} ${failure.reason}\r\nconnection: close\r\n\r\n`);
    else this.#socket.destroy();
  }
}
