import { connect, type Socket } from 'node:net';
import { FanOut } from './fan-out.ts';
import type { Refusal } from './request-head.ts';
import { type ResponseHandler, type ResponseHead, ResponseParser } from './response-parser.ts';
import { SharedRequests } from './shared-requests.ts';
import { Slabs } from './slabs.ts';
import type { ResponseSink, UpstreamAddress } from './upstream-types.ts';

/** workerd closes a connection that was idle for 5 s: use none that was idle for nearly as long. */
const MAX_IDLE_MS = 3000;
/**
 * workerd closes a connection behind an answer when the Worker left part of the request's body unread (a 401, a 404),
 * without saying so in the answer. So a connection that carried a body rests this long before it is used again.
 */
const REST_AFTER_BODY_MS = 50;
const UNREACHABLE: Refusal = { status: 503, reason: 'ServiceUnavailable', message: 'the API server is not reachable' };
const TOO_LARGE: Refusal = {
  status: 413,
  reason: 'RequestEntityTooLarge',
  message: 'Request entity too large: limit is 3145728',
};
const READ_BUFFER_BYTES = 64 * 1024;
/** Of a new answer so much is read at once: enough to tell a large one, little where many large ones come together. */
const FIRST_READ_BYTES = 16 * 1024;
/** An answer of which so much is still to come waits for its turn, so that small ones need not wait for it. */
const LARGE_REST_BYTES = 16 * 1024;
/** Such answers that are read from in one turn of the event loop, a buffer each. */
const LARGE_AT_ONCE = 2;
/** For so long after a small answer more of them are expected, and large ones pause between two turns. */
const SMALL_MS = 10;
const PAUSE_MS = 1;

/** Keeps connections to the Worker's runtime and lends each to one request at a time. */
export class UpstreamPool {
  /** Bytes of bodies that are held back until they are complete. */
  heldBytes = 0;
  /** For answers on their way to clients. */
  readonly slabs = new Slabs();
  readonly fanOut: FanOut;
  readonly shared: SharedRequests;
  readonly #address: UpstreamAddress;
  readonly #idle: UpstreamConnection[] = [];
  readonly #large: UpstreamConnection[] = [];
  /** When the last answer ended that had to wait for no turn. */
  #smallAt = Number.NEGATIVE_INFINITY;
  /** Reads are synchronous with their callback, so all connections share one buffer. */
  readonly #buffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);

  /** `cfBlobHeader`: in which the Worker's runtime expects `request.cf`. */
  constructor(address: UpstreamAddress, cfBlobHeader: string) {
    this.#address = address;
    this.shared = new SharedRequests(address, cfBlobHeader, () => this.ended(false));
    this.fanOut = new FanOut((fanOut, sink) => {
      const head = `GET / HTTP/1.1\r\nhost: localhost\r\n${cfBlobHeader}: ${JSON.stringify({ fanOut })}\r\n\r\n`;
      return this.request(head, undefined, false, sink);
    });
  }

  /**
   * Begins a request; `head` is its request line and headers with the empty line, `body` what is there of its body,
   * and `hasBody` tells whether there is or will be any.
   */
  request(head: string, body: Buffer | undefined, hasBody: boolean, sink: ResponseSink): UpstreamConnection {
    const connection = this.#take();
    connection.begin(head, body, hasBody, sink);
    return connection;
  }

  /** Lets a connection with a large answer go on when its turn comes; those that had one are first, to be over soon. */
  queue(connection: UpstreamConnection, hadTurn: boolean): void {
    const waiting = hadTurn ? this.#large.unshift(connection) : this.#large.push(connection);
    if (waiting === 1) this.#schedule();
  }

  /**
   * A flood of large answers would take all processor time there is, also from the Worker and from clients, and whatever a
   * small request waits for would wait for that at every step: while small ones come, some time is left to them.
   */
  #schedule(): void {
    if (performance.now() - this.#smallAt < SMALL_MS) setTimeout(() => this.#turn(), PAUSE_MS);
    else setImmediate(() => this.#turn());
  }

  #turn(): void {
    for (const connection of this.#large.splice(0, LARGE_AT_ONCE)) connection.turn();
    if (this.#large.length > 0) this.#schedule();
  }

  /** Closes the idle connections and those that many requests share. */
  close(): void {
    this.fanOut.close();
    this.shared.close();
    for (const connection of this.#idle.splice(0)) connection.abort();
  }

  #take(): UpstreamConnection {
    const oldest = performance.now() - MAX_IDLE_MS;
    for (let last = this.#idle.pop(); last; last = this.#idle.pop()) {
      if (last.idleSince > oldest && last.usable) return last;
      last.abort();
    }
    return new UpstreamConnection(this.#address, this.#buffer, this);
  }

  /** Takes note of the end of an answer. */
  ended(hadTurn: boolean): void {
    if (!hadTurn) this.#smallAt = performance.now();
  }

  /** Takes a connection back whose request is over. */
  keep(connection: UpstreamConnection): void {
    this.#idle.push(connection);
    const oldest = connection.idleSince - MAX_IDLE_MS;
    while (this.#idle[0]!.idleSince < oldest) this.#idle.shift()!.abort();
  }
}

/** One connection; between `begin` and the end of the answer it serves one request. */
export class UpstreamConnection implements ResponseHandler {
  /** Time of `performance.now()` at which its last request ended. */
  idleSince = 0;
  readonly #socket: Socket;
  readonly #parser: ResponseParser;
  readonly #pool: UpstreamPool;
  #sink: ResponseSink | undefined;
  #requestDone = false;
  #hasBody = false;
  #connected = false;
  #closed = false;
  /** The client cannot take more; other answers come first. */
  #paused = false;
  #queued = false;
  #hadTurn = false;
  #readsLittle = true;

  constructor(address: UpstreamAddress, buffer: Buffer, pool: UpstreamPool) {
    this.#pool = pool;
    this.#parser = new ResponseParser(pool.fanOut.header);
    const [little, much] = [buffer.subarray(0, FIRST_READ_BYTES), buffer];
    const onread = {
      buffer: () => (this.#readsLittle ? little : much),
      callback: (bytes: number, data: Uint8Array) => this.#read(data as Buffer, bytes),
    };
    this.#socket = connect({ ...address, onread });
    this.#socket.on('connect', () => {
      this.#connected = true;
    });
    this.#socket.on('drain', () => this.#sink?.drained());
    this.#socket.on('error', () => {});
    this.#socket.on('end', () => this.#ended());
    this.#socket.on('close', () => this.#ended());
  }

  /** False once the peer has closed it. */
  get usable(): boolean {
    return !this.#closed;
  }

  begin(head: string, body: Buffer | undefined, hasBody: boolean, sink: ResponseSink): void {
    this.#sink = sink;
    this.#requestDone = !hasBody;
    this.#hasBody = hasBody;
    this.#hadTurn = false;
    this.#parser.begin(sink.headRequest);
    if (body === undefined) {
      this.#socket.write(head, 'latin1');
      return;
    }
    this.#socket.cork();
    this.#socket.write(head, 'latin1');
    this.#socket.write(body);
    this.#socket.uncork();
  }

  /** Sends bytes of the request's body; false asks to wait for `drained`. */
  write(bytes: Buffer | string): boolean {
    return this.#socket.write(bytes as string, 'latin1');
  }

  /** The request is complete: the connection may serve another one after the answer. */
  requestEnded(): void {
    this.#requestDone = true;
  }

  pause(): void {
    this.#paused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#queued) this.#socket.resume();
  }

  /** Reads on: from the pool. */
  turn(): void {
    this.#queued = false;
    this.#hadTurn = true;
    if (!this.#paused && !this.#closed) this.#socket.resume();
  }

  /** Ends the connection at once; its sink hears nothing more. The Worker's `request.signal` fires. */
  abort(): void {
    const sink = this.#sink;
    this.#sink = undefined;
    this.#closed = true;
    this.#socket.destroy();
    sink?.released?.();
  }

  /** From the parser. */
  head(head: ResponseHead): void {
    if (head.shared !== undefined && this.#sink !== undefined)
      this.#sink = this.#pool.fanOut.sinkOf(head.shared, this.#sink, () => this.abort());
    this.#sink?.head(head);
  }

  /** From the parser. */
  body(bytes: Buffer, start: number, end: number): void {
    this.#sink?.body(bytes, start, end);
  }

  #read(data: Buffer, bytes: number): boolean {
    if (!this.#sink) {
      this.abort();
      return true;
    }
    const outcome = this.#parser.read(data, bytes, this);
    this.#readsLittle = outcome !== 'more';
    const sink = this.#sink;
    if (!sink) return true;
    if (outcome === 'more') return this.#readsOn();
    this.#sink = undefined;
    if (outcome === 'malformed') this.#fail(sink);
    else this.#finish(sink);
    return true;
  }

  /** Whether the rest of an answer may come at once; else the connection waits for its turn. */
  #readsOn(): boolean {
    if (this.#parser.awaited < LARGE_REST_BYTES) return true;
    if (!this.#queued) this.#pool.queue(this, this.#hadTurn);
    this.#queued = true;
    return false;
  }

  #finish(sink: ResponseSink): void {
    this.#pool.ended(this.#hadTurn);
    const { keepAlive, surplus } = this.#parser;
    const reusable = keepAlive && !surplus && this.#requestDone && !this.#closed;
    if (!reusable) this.abort();
    else if (this.#hasBody) setTimeout(() => this.#rest(), REST_AFTER_BODY_MS);
    else this.#rest();
    sink.end();
  }

  #rest(): void {
    if (this.#closed) return;
    this.idleSince = performance.now();
    this.resume();
    this.#pool.keep(this);
  }

  #fail(sink: ResponseSink): void {
    const failure = this.#failure();
    this.abort();
    sink.fail(failure);
  }

  /**
   * A request that never left is answered 503. When the Worker refuses a body unread (it is too large), workerd closes
   * behind the answer, and the answer is lost when a write meets the close: the front gives it again. A request whose
   * body did not arrive has changed nothing.
   */
  #failure(): Refusal | undefined {
    if (!this.#connected) return UNREACHABLE;
    const { errored } = this.#socket as { errored: (Error & { syscall?: string }) | null };
    return this.#hasBody && errored?.syscall === 'write' ? TOO_LARGE : undefined;
  }

  #ended(): void {
    this.#closed = true;
    const sink = this.#sink;
    if (!sink) return;
    this.#sink = undefined;
    if (this.#parser.endsWithConnection) {
      this.#socket.destroy();
      sink.end();
    } else this.#fail(sink);
  }
}
