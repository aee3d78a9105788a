/** Stands for Cloudflare's edge: ends TLS, checks sizes, sets `request.cf`, picks a Worker isolate, and holds or ends quiet responses. */
import { once } from 'node:events';
import { type ClientRequest, request as httpRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import {
  createSecureServer,
  type Http2SecureServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import type { KeyPair } from '../../../../src/apiserver/tenants/pki.ts';
import { pipeTo } from '../../../../src/egress/pipe-to.ts';
import {
  faultsBetween,
  LIMITS,
  latencyMs,
  type Party,
  type PassedSocket,
  type Rules,
  SOCKET_HEADER,
} from '../model.ts';
import { CoupledSockets, forward } from './passed-socket.ts';
import { cfOf, forwardedHeaders, ISOLATE_HEADER, Rejection, requireSizeLimits, responseHeaders } from './request.ts';
import { UpstreamAgent } from './upstream-agent.ts';

export interface ProxyOptions {
  tls: KeyPair;
  /** Whether to request a client certificate, as for a host with mTLS enabled. */
  mtls: boolean;
  workers: Party[];
  rules: Rules;
  portOf(worker: string): Promise<number>;
}

/** Above the limit, so that it is the rule that rejects a request and not Node.js. */
const MAX_HEAD_BYTES = 4 * LIMITS.headerBytes;
/** If a Worker leaves a longer body unread, workerd may close the connection, so it is not reused. */
const MAX_DRAINED_BYTES = 32 * 1024;
/** Node.js would close an idle connection after 6 s, and reset a request that reuses it at that moment. */
const KEEP_ALIVE_MS = 3_600_000;
const CACHED_REQUESTS = 100_000;

export class EdgeProxy {
  readonly coupled = new CoupledSockets();
  /** The isolate for requests that name none. Default: each in turn. */
  pinned: number | undefined;
  readonly #options: ProxyOptions;
  readonly #server: Http2SecureServer;
  readonly #sockets = new Set<Socket>();
  readonly #agent = new UpstreamAgent();
  readonly #open = new Set<number>();
  readonly #endedAt = new Map<number, number>();
  #requests = 0;

  constructor(options: ProxyOptions) {
    this.#options = options;
    this.#server = createSecureServer({
      ...options.tls,
      allowHTTP1: true,
      noDelay: true,
      requestCert: options.mtls,
      rejectUnauthorized: false,
      maxSessionMemory: 1000,
      maxHeaderListPairs: 10_000,
      settings: { maxHeaderListSize: MAX_HEAD_BYTES },
    });
    Object.assign(this.#server, { maxHeaderSize: MAX_HEAD_BYTES, keepAliveTimeout: KEEP_ALIVE_MS });
    this.#server.on('request', (request, response) => void this.#serve(request, response));
    this.#server.on('upgrade', (request, socket, head) => void this.#upgrade(request, socket, head));
    this.#server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
    });
  }

  async listen(port: number): Promise<number> {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Time since a request's response ended or its client left; 0 before that. */
  msSinceEnd(request: number): number {
    return this.#open.has(request) ? 0 : Date.now() - (this.#endedAt.get(request) ?? 0);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#agent.destroy();
  }

  async #serve(request: Http2ServerRequest, response: Http2ServerResponse): Promise<void> {
    try {
      const { upstream } = await this.#forward(request, response, framingOf(request));
      request.pipe(upstream);
      const [reply] = (await once(upstream, 'response')) as [IncomingMessage];
      reply.on('error', (error) => response.destroy(error));
      reply.on('end', () => request.unpipe().resume());
      this.#endWhenIdle(response, reply, request);
      hold(reply, this.#options.rules.heldBytes, (held) => {
        if (response.destroyed || response.stream?.destroyed) return;
        response.writeHead(reply.statusCode!, responseHeaders(reply));
        // Sends the headers now. `flushHeaders` would encode their bytes as UTF-8 again.
        if (request.httpVersionMajor === 1) response.write('', 'latin1');
        for (const chunk of held) response.write(chunk);
        reply.pipe(response);
      });
    } catch (error) {
      response.writeHead(statusOf(error), { 'content-type': 'text/plain' }).end(`edge rig: ${error}\n`);
      request.unpipe().resume();
    }
  }

  async #upgrade(request: Http2ServerRequest, client: Socket, head: Buffer): Promise<void> {
    const fail = (error: unknown) => client.end(`HTTP/1.1 ${statusOf(error)} Error\r\n\r\nedge rig: ${error}\n`);
    client.on('error', () => client.destroy());
    try {
      if (!this.#options.rules.webSockets) throw new Rejection(400, 'WebSockets are off for this zone');
      const { upstream, worker } = await this.#forward(request, client, {
        connection: 'Upgrade',
        upgrade: request.headers.upgrade!,
      });
      upstream.on('error', fail);
      upstream.on('response', (reply) => {
        client.write(headOf(reply, { ...responseHeaders(reply), connection: 'close' }));
        pipeTo(reply, client);
      });
      upstream.on('upgrade', (reply, server, rest) => {
        const { [SOCKET_HEADER]: object, ...headers } = reply.headers;
        client.write(headOf(reply, headers));
        server.unshift(rest);
        client.unshift(head);
        server.on('error', () => client.destroy());
        this.#couple(client, server, worker, object ? JSON.parse(String(object)) : undefined);
        this.#endWhenIdle(client, client, server);
      });
      upstream.end();
    } catch (error) {
      fail(error);
    }
  }

  #couple(client: Socket, server: Socket, worker: Party, object: PassedSocket | undefined): void {
    if (object === undefined) {
      client.on('close', () => server.destroy());
      client.pipe(server).pipe(client);
      return;
    }
    const { rules } = this.#options;
    const fault = () => faultsBetween(rules, worker, object).find(({ attempts }) => attempts === undefined)?.kind;
    const path = {
      oneWayMs: () => latencyMs(rules, worker, object),
      windowBytes: () => rules.socketWindowBytes,
      fault,
    };
    if (object.isCoupled) this.coupled.add(object.name, client);
    forward(client, server, path);
    forward(server, client, path);
  }

  #endWhenIdle(client: Writable, ...sources: Readable[]): void {
    const { idleTimeoutMs } = this.#options.rules;
    if (idleTimeoutMs === 0) return;
    const timer = setTimeout(() => client.destroy(new Error('silent for too long')), idleTimeoutMs).unref();
    for (const source of sources) source.on('data', () => timer.refresh());
    client.once('close', () => clearTimeout(timer));
  }

  /** Opens the request to an isolate. `client` emits `close` when the exchange is over. */
  async #forward(
    request: Http2ServerRequest,
    client: Writable,
    extra: OutgoingHttpHeaders,
  ): Promise<{ upstream: ClientRequest; worker: Party }> {
    const host = request.headers[':authority'] ?? request.headers.host;
    const url = `https://${host}${request.url}`;
    requireSizeLimits(url, request.rawHeaders);
    const id = this.#requests++;
    const closed = this.#track(id, client);
    const worker = this.#workerFor(request, id);
    const cf = JSON.stringify({ ...cfOf(request, worker, this.#options.rules), edgeRequest: id });
    const upstream = httpRequest({
      host: '127.0.0.1',
      port: await this.#options.portOf(worker.name),
      method: request.method,
      path: url,
      headers: { ...forwardedHeaders(request.rawHeaders, this.#options.rules), ...extra, host, 'mf-cf-blob': cf },
      agent: this.#agent,
      maxHeaderSize: MAX_HEAD_BYTES,
    });
    void closed.then(() => {
      // On an idle stream workerd notices a reset, but not an orderly close.
      if (!upstream.destroyed) upstream.socket?.resetAndDestroy();
      upstream.destroy();
    });
    // Errors reach the client through the pending response or its body.
    return { upstream: upstream.on('error', () => {}), worker };
  }

  async #track(id: number, client: Writable): Promise<void> {
    this.#open.add(id);
    await new Promise((resolve) => client.once('close', resolve));
    this.#open.delete(id);
    this.#endedAt.set(id, Date.now());
    if (this.#endedAt.size > CACHED_REQUESTS) this.#endedAt.delete(this.#endedAt.keys().next().value!);
  }

  #workerFor(request: Http2ServerRequest, id: number): Party {
    const { workers } = this.#options;
    const worker = workers[Number(request.headers[ISOLATE_HEADER] ?? this.pinned ?? id % workers.length)];
    if (worker === undefined) throw new Rejection(400, `${ISOLATE_HEADER} must be from 0 to ${workers.length - 1}`);
    return worker;
  }
}

/** Calls `release` with the start of the body, once that has so many bytes or is complete. */
function hold(body: Readable, bytes: number, release: (held: Buffer[]) => void): void {
  const held: Buffer[] = [];
  const finish = (): void => {
    body.off('data', take).off('end', finish);
    release(held);
  };
  const take = (chunk: Buffer): void => {
    held.push(chunk);
    if (held.reduce((sum, { length }) => sum + length, 0) >= bytes) finish();
  };
  if (bytes === 0) release(held);
  else body.on('data', take).on('end', finish);
}

function statusOf(error: unknown): number {
  return error instanceof Rejection ? error.status : 502;
}

/** Node.js does not chunk the body of a DELETE or GET unless told to. */
function framingOf({ headers, httpVersionMajor, stream }: Http2ServerRequest): OutgoingHttpHeaders {
  const hasBody = httpVersionMajor === 2 ? !stream.endAfterHeaders : 'transfer-encoding' in headers;
  if (hasBody && !('content-length' in headers)) return { 'transfer-encoding': 'chunked', connection: 'close' };
  return Number(headers['content-length']) > MAX_DRAINED_BYTES ? { connection: 'close' } : {};
}

function headOf({ statusCode, statusMessage }: IncomingMessage, headers: OutgoingHttpHeaders): string {
  const lines = Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().map((value) => `${name}: ${value}\r\n`),
  );
  return `HTTP/1.1 ${statusCode} ${statusMessage}\r\n${lines.join('')}\r\n`;
}
