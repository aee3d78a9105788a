import { type Agent, type ClientRequest, type IncomingMessage, request } from 'node:http';
import { assetPathOf, staticAsset } from '../static-assets.ts';
import { agentFor, type Endpoint } from '../transport/endpoint.ts';
import { ignoreWriteErrors } from './early-response.ts';
import { Pacer } from './pacer.ts';
import { CONNECTION_HEADERS, fieldsOf, MAX_HEADER_BYTES, type Refusal, type RequestHead } from './request-head.ts';
import type { Exchange, ResponseSink } from './upstream-types.ts';

/** workerd closes a connection that was idle for 5 s. */
const MAX_IDLE_MS = 3000;
/** A response with this much still to come is paced. */
const LARGE_BYTES = 32 * 1024;
/** A long response gets longer turns: a pause after every chunk would limit it to about 60 MB/s. */
const LONG = { fromBytes: 4 << 20, turnBytes: 256 << 10 };
const API_PATH = /^(\/clusters\/[^/]+)?\/api/;
const UNREACHABLE: Refusal = { status: 503, reason: 'ServiceUnavailable', message: 'the API server is not reachable' };

/** The HTTP client to workerd. */
export class UpstreamPool {
  /** Bytes of all buffered request bodies. */
  heldBytes = 0;
  readonly pacer = new Pacer();
  readonly #agent: Agent;
  readonly #singleUse: Agent;

  constructor(address: Endpoint) {
    this.#agent = agentFor(address, { keepAlive: true, timeout: MAX_IDLE_MS });
    this.#singleUse = agentFor(address);
  }

  /** Sends a complete request. */
  send(head: RequestHead, body: Buffer, sink: ResponseSink): Exchange {
    const asset = head.forApplication ? undefined : assetPathOf(head.method, head.path);
    if (asset !== undefined) return serveAsset(asset, head, sink);
    const exchange = this.open(head, body.length > 0 ? 'body' : 'nothing', sink);
    exchange.request.end(body);
    return exchange;
  }

  /**
   * Starts a request; the caller writes its body and ends it. A request with a body gets its own connection, because workerd
   * closes one without notice when the Worker leaves a body unread.
   */
  open(
    { method, path, fields }: RequestHead,
    follows: 'nothing' | 'body' | 'upgrade',
    sink: ResponseSink,
  ): HttpExchange {
    const headers = fields.flatMap(({ name, value }) => [name, value]);
    const agent = follows === 'nothing' ? this.#agent : this.#singleUse;
    const outgoing = request({ method, path, headers, agent, maxHeaderSize: MAX_HEADER_BYTES });
    if (follows === 'body') outgoing.once('socket', ignoreWriteErrors);
    return new HttpExchange(outgoing, sink, this);
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Static assets never reach the Worker. */
function serveAsset(path: string, { method, fields }: RequestHead, sink: ResponseSink): Exchange {
  try {
    const { headers, body } = staticAsset(path, method, fields.find(({ name }) => name === 'accept-encoding')?.value);
    sink.head({ status: 200, fields: fieldsOf(Object.entries(headers).flat()) });
    sink.body(body);
    sink.end();
  } catch {
    sink.fail({ status: 500, reason: 'InternalError', message: 'build/assets cannot be read: start the server again' });
  }
  return { pause() {}, resume() {}, abort() {} };
}

/** An API response without a length is large, unless it is a watch, which forbids transformation. */
const isStreamedList = ({ path }: ClientRequest, { headers }: IncomingMessage): boolean =>
  API_PATH.test(path) && 'transfer-encoding' in headers && !headers['cache-control']?.includes('private, no-transform');

/** Delivers the response to an HTTP request to a sink. */
export class HttpExchange implements Exchange {
  readonly request: ClientRequest;
  #sink: ResponseSink | undefined;
  #response: IncomingMessage | undefined;
  /** By the client's backpressure. */
  #paused = false;
  /** At the pacer. */
  #queued = false;

  constructor(outgoing: ClientRequest, sink: ResponseSink, pool: UpstreamPool) {
    this.request = outgoing;
    this.#sink = sink;
    outgoing.maxHeadersCount = 0;
    outgoing.on('response', (response) => this.#receive(response, pool));
    outgoing.on('error', ({ syscall }: NodeJS.ErrnoException) => {
      if (this.#response === undefined) this.#detach()?.fail(syscall === 'connect' ? UNREACHABLE : undefined);
    });
  }

  pause(): void {
    this.#paused = true;
    this.#response?.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#queued) this.#response?.resume();
  }

  abort(): void {
    this.#detach();
    if (!this.#response?.readableEnded || !this.request.writableEnded) this.request.destroy();
  }

  #receive(response: IncomingMessage, { pacer }: UpstreamPool): void {
    this.#response = response;
    let remaining = Number(response.headers['content-length'] ?? 0);
    if (isStreamedList(this.request, response)) remaining = Infinity;
    if (remaining >= LARGE_BYTES) this.#yield(pacer, false);
    else pacer.noteSmall();
    let [received, yieldAt] = [0, LARGE_BYTES];
    response.on('data', (bytes: Buffer) => {
      this.#sink?.body(bytes);
      remaining -= bytes.length;
      received += bytes.length;
      if (remaining < LARGE_BYTES || received < yieldAt) return;
      yieldAt = received + (received < LONG.fromBytes ? LARGE_BYTES : LONG.turnBytes);
      this.#yield(pacer, true);
    });
    response.on('end', () => this.#detach()?.end());
    response.on('error', () => this.#detach()?.fail(undefined));
    const fields = fieldsOf(response.rawHeaders).filter(({ name }) => !CONNECTION_HEADERS.has(name));
    this.#sink?.head({ status: response.statusCode!, fields });
  }

  #yield(pacer: Pacer, started: boolean): void {
    this.#queued = true;
    this.#response?.pause();
    pacer.enqueue(() => {
      this.#queued = false;
      if (!this.#paused) this.#response?.resume();
    }, started);
  }

  #detach(): ResponseSink | undefined {
    const sink = this.#sink;
    this.#sink = undefined;
    return sink;
  }
}
