import { WebSocket } from 'ws';
import { FrameSender } from '../../protocol/frames.ts';
import {
  type ResponseFrame,
  readResponses,
  type SharedRequestsOffer,
  sendRequest,
} from '../../protocol/shared-requests.ts';
import { dial, type Endpoint } from '../transport/endpoint.ts';
import type { Exchange, ResponseSink } from './upstream-types.ts';

/** A connection takes no more requests after so long: the runtime keeps some memory of each until it is closed. */
const LIFE_MS = 10_000;
/** Where none can be opened, it is not tried again before. */
const RETRY_MS = 1_000;
/** Reads of what has a name, and writes: what is answered with one object, as a rule. */
const SMALL =
  /^(?:GET \/(?:api|apis\/[^/ ?]+)\/[^/ ?]+(?:\/namespaces\/[^/ ?]+)?\/(?!watch\/)[^/ ?]+\/[^/ ?]+[ ?]|(?:POST|PUT|PATCH|DELETE) \/apis?\/)/;
const CLUSTER_PREFIX = /^(\w+ )\/clusters\/[^/ ?]+/;

/** Connections that carry small requests of many clients, one at a time; each gives way to the next. */
export class SharedRequests {
  readonly #address: Endpoint;
  readonly #headers: Record<string, string>;
  readonly #answered: () => void;
  readonly #connections = new Set<Connection>();
  #current: Connection | undefined;
  #dialling = false;

  /** `cfHeader`: in which the Worker's runtime expects `request.cf`; `answered` is called when responses arrive. */
  constructor(address: Endpoint, cfHeader: string, answered: () => void) {
    this.#answered = answered;
    const sharedRequests: SharedRequestsOffer = { cfHeader };
    this.#address = address;
    this.#headers = { [cfHeader]: JSON.stringify({ sharedRequests }) };
  }

  /** Sends a request that is complete. Undefined for one that has to go by itself. */
  send(head: string, body: Buffer | undefined, sink: ResponseSink): Exchange | undefined {
    if (!SMALL.test(head.replace(CLUSTER_PREFIX, '$1'))) return undefined;
    if (this.#current === undefined || this.#current.age > LIFE_MS) this.#dial();
    return this.#current?.send(head, body, sink);
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  #dial(): void {
    if (this.#dialling) return;
    this.#dialling = true;
    const socket = new WebSocket('ws://localhost/', {
      headers: this.#headers,
      createConnection: () => dial(this.#address),
      perMessageDeflate: false,
      // Between two processes of one machine no proxy could be misled: the mask stays zero, which costs nothing.
      generateMask: () => undefined,
    });
    const connection = new Connection(socket);
    this.#connections.add(connection);
    socket.on('message', this.#answered);
    socket.on('open', () => {
      this.#dialling = false;
      this.#current?.retire();
      this.#current = connection;
    });
    socket.on('error', () => {
      setTimeout(() => (this.#dialling = false), RETRY_MS).unref();
    });
    socket.on('close', () => {
      if (this.#current === connection) this.#current = undefined;
      this.#connections.delete(connection);
      connection.lost();
    });
  }
}

class Connection {
  readonly #socket: WebSocket;
  readonly #since = performance.now();
  readonly #sinks = new Map<number, ResponseSink>();
  readonly #requests: FrameSender;
  #last = 0;
  #retired = false;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    // Requests that come in one turn of the event loop share a message.
    this.#requests = new FrameSender(socket, setImmediate);
    socket.on('message', (message: Buffer) => {
      for (const frame of readResponses(message)) this.#read(frame);
      this.#closeIfDone();
    });
  }

  /** Milliseconds. */
  get age(): number {
    return performance.now() - this.#since;
  }

  send(head: string, body: Buffer | undefined, sink: ResponseSink): Exchange {
    const id = ++this.#last;
    this.#sinks.set(id, sink);
    sendRequest(this.#requests, {
      type: 'request',
      id,
      head: Buffer.from(head, 'latin1'),
      body: body ?? Buffer.alloc(0),
    });
    return {
      pause: () => this.#tell('pause', id),
      resume: () => this.#tell('resume', id),
      abort: () => {
        this.#tell('abort', id);
        this.#sinks.delete(id);
        this.#closeIfDone();
      },
    };
  }

  /** Closes it as soon as every request is answered. */
  retire(): void {
    this.#retired = true;
    this.#closeIfDone();
  }

  close(): void {
    this.#socket.terminate();
  }

  /** Whoever waits for an answer is told that there is none: nobody knows what became of the request. */
  lost(): void {
    for (const sink of this.#sinks.values()) sink.fail(undefined);
    this.#sinks.clear();
  }

  #tell(type: 'pause' | 'resume' | 'abort', id: number): void {
    if (this.#sinks.has(id)) sendRequest(this.#requests, { type, id });
  }

  #closeIfDone(): void {
    if (this.#retired && this.#sinks.size === 0) this.#socket.close();
  }

  #read(frame: ResponseFrame): void {
    const sink = this.#sinks.get(frame.id);
    if (sink === undefined) return;
    if (frame.type === 'failed' || frame.last) this.#sinks.delete(frame.id);
    if (frame.type === 'failed') {
      sink.fail(undefined);
      return;
    }
    this.#pass(frame, sink);
    if (frame.last) sink.end();
  }

  #pass(frame: Exclude<ResponseFrame, { type: 'failed' }>, sink: ResponseSink): void {
    if (frame.type === 'head') {
      const { status, lines } = frame;
      const fields = (lines as Buffer)
        .toString('latin1')
        .split('\r\n')
        .slice(0, -1)
        .map((line) => ({ name: line.slice(0, line.indexOf(': ')), value: line.slice(line.indexOf(': ') + 2) }));
      sink.head({ status, fields });
    }
    if (frame.body.length > 0) sink.body(frame.body as Buffer);
  }
}
