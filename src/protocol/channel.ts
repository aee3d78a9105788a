/**
 * Calls of a replica's operations over one WebSocket, many at a time: a call by itself costs the runtime several times as
 * much as a message, and those that come together share one.
 *
 * A frame holds any number of calls (`id, operation, body`) or of answers (`id, 1, body`; `id, 0, flags` where the operation
 * threw).
 */
import { settledElsewhere } from '../util/settled-elsewhere.ts';
import { Reader } from './bytes.ts';
import { FrameSender, Frames } from './frames.ts';
import { isOverloaded, isRetryable, logPlatformError } from './platform-errors.ts';
import { within } from './within.ts';

/** A connection that carries nothing for so long is closed: it keeps both ends in memory. A leader stays awake as long. */
const IDLE_MS = 3_000;
const IDLE_CHECKS = 6;
/** Another request takes over before the platform ends what one has left behind, after 30 s. */
const LIFE_MS = 20_000;

/** Keeps the work of a request going when that has been answered: the runtime's `waitUntil`. */
export type Keep = (work: Promise<void>) => void;

/** Where a channel leads, and what keeps it up. */
export interface ChannelEnds {
  /** Opens the socket; called in the request that carries the connection. */
  dial(): Promise<WebSocket>;
  keep: Keep;
  /** Overrides for a Durable Object, whose sockets outlive its requests. */
  idleMs?: number;
  lifeMs?: number;
}

/**
 * The calls that all requests of an isolate make to one replica. The socket belongs to the request that found none open:
 * the others hand it their calls, and it hands them the answers.
 */
export class Channel {
  readonly #ends: ChannelEnds;
  #connection: Connection | undefined;
  /** Is about to end, and carries the calls until its successor is open. */
  #ending: Connection | undefined;

  constructor(ends: ChannelEnds) {
    this.#ends = ends;
  }

  /** Whether a call would leave without waiting for a handshake. */
  get isOpen(): boolean {
    return this.#ending !== undefined || this.#connection?.isOpen === true;
  }

  /** Starts to connect, unless there is a connection that will still be there for the next call. */
  connect(): void {
    if (this.#connection?.isOpen && Date.now() >= this.#connection.renewAt) this.#ending = this.#connection;
    else if (this.#connection !== undefined) return;
    this.#connect();
  }

  /**
   * Resolves with the answer; rejects when the replica cannot be reached, failed, or has not answered within `timeoutMs`.
   * The error keeps the platform's `retryable` and `overloaded` flags.
   */
  async call(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (this.#ending !== undefined && this.#connection?.isOpen) this.#leave(this.#ending);
    const connection = this.#ending ?? this.#connection ?? this.#connect();
    const { id, response } = connection.call(operation, body);
    try {
      // A timer for each call costs the runtime a good part of the call, but it takes a request for hung that waits for nothing
      // except for what another request is to settle.
      return await within(timeoutMs, response);
    } catch (error) {
      connection.abandon(id);
      this.#leave(connection); // it may be dead: the next call tries another
      throw error;
    }
  }

  /** Closes the connection, if there is one, as soon as every call on it is answered. */
  rest(): void {
    for (const connection of [this.#ending, this.#connection]) if (connection !== undefined) this.#leave(connection);
  }

  #connect(): Connection {
    const connection = new Connection();
    this.#connection = connection;
    this.#ends.keep(connection.carry(this.#ends, () => this.#leave(connection)));
    return connection;
  }

  #leave(connection: Connection): void {
    if (this.#connection === connection) this.#connection = undefined;
    if (this.#ending === connection) this.#ending = undefined;
    connection.retire();
  }
}

/** One socket, with the calls that wait for it or for their answers. */
class Connection {
  readonly #waiting = new Map<number, PromiseWithResolvers<Uint8Array>>();
  readonly #calls = new Frames();
  #last = 0;
  #news: (() => void) | undefined;
  #retired = false;
  #lost = false;
  isOpen = false;
  /** From this time on, a call may be the last that it can carry. */
  renewAt: number = Number.POSITIVE_INFINITY;

  call(operation: string, body: Uint8Array): { id: number; response: Promise<Uint8Array> } {
    const answer = settledElsewhere<Uint8Array>();
    const id = ++this.#last;
    this.#waiting.set(id, answer);
    this.#calls
      .open(ENVELOPE + operation.length + body.length)
      .varint(id)
      .string(operation)
      .bytes(body);
    this.#tell();
    return { id, response: answer.promise };
  }

  /** Stops waiting for a response, which would otherwise hold the socket open for good. */
  abandon(id: number): void {
    this.#waiting.delete(id);
  }

  /** Takes no more calls from now on; those under way are seen through. */
  retire(): void {
    this.#retired = true;
    this.#tell();
  }

  /** Sends what there is to say until the connection is retired. `idle` is called when nobody has used it for a while. */
  async carry(ends: ChannelEnds, idle: () => void): Promise<void> {
    const stop = this.#watchIdleness(ends, idle);
    let failure: unknown;
    try {
      const socket = await ends.dial();
      socket.binaryType = 'arraybuffer';
      socket.addEventListener('message', ({ data }) => this.#answered(new Uint8Array(data as ArrayBuffer)));
      for (const end of ['close', 'error'] as const) socket.addEventListener(end, () => this.#lose());
      socket.accept();
      this.isOpen = true;
      while (!this.#lost && (!this.#retired || this.#waiting.size > 0)) {
        const news = settledElsewhere();
        this.#news = news.resolve;
        for (const frame of this.#calls.take()) socket.send(frame);
        await news.promise;
      }
      socket.close(1000, 'done');
    } catch (error) {
      if (!this.isOpen) failure = error;
      if (!this.#lost) logPlatformError('connection to a replica', error);
    }
    stop();
    idle();
    for (const { reject } of this.#waiting.values())
      reject(failure ?? flagged('the connection to the replica is lost', RETRYABLE));
  }

  #tell(): void {
    const news = this.#news;
    this.#news = undefined;
    news?.();
  }

  #lose(): void {
    this.#lost = true;
    this.#tell();
  }

  #answered(frame: Uint8Array): void {
    const reader = new Reader(frame);
    while (!reader.done) {
      const id = reader.varint();
      const succeeded = reader.u8() === 1;
      const body = reader.bytes();
      const caller = this.#waiting.get(id);
      this.#waiting.delete(id);
      if (succeeded) caller?.resolve(body);
      else caller?.reject(flagged('the replica failed', body[0]));
    }
    if (this.#retired) this.#tell();
  }

  #watchIdleness({ idleMs = IDLE_MS, lifeMs = LIFE_MS }: ChannelEnds, idle: () => void): () => void {
    const end = Date.now() + lifeMs;
    this.renewAt = end - idleMs;
    // Dialling counts as use, or a call that an older connection would carry could find a new one closed.
    let [seen, unused] = [-1, 0];
    const timer = setInterval(() => {
      unused = seen === this.#last ? unused + 1 : 0;
      if (Date.now() >= end || (unused >= IDLE_CHECKS && this.#waiting.size === 0)) idle();
      seen = this.#last;
    }, idleMs / IDLE_CHECKS);
    return () => clearInterval(timer);
  }
}

const [RETRYABLE, OVERLOADED] = [1, 2];

const flagsOf = (error: unknown): number =>
  (isRetryable(error) ? RETRYABLE : 0) | (isOverloaded(error) ? OVERLOADED : 0);

function flagged(message: string, flags = 0): Error {
  return Object.assign(new Error(message), {
    retryable: (flags & RETRYABLE) !== 0,
    overloaded: (flags & OVERLOADED) !== 0,
  });
}

/** Most bytes of a call or an answer beside its operation and its body. */
const ENVELOPE = 24;

/**
 * Answers the calls that come over a socket. Where `serve` rejects, the caller is told that it failed. `closed` is called
 * when no more can come.
 */
export function serveChannel(
  socket: WebSocket,
  serve: (operation: string, body: Uint8Array) => Promise<Uint8Array>,
  closed: () => void,
): void {
  const answers = new FrameSender(socket);
  const answer = (id: number, succeeded: 0 | 1, body: Uint8Array) =>
    answers
      .open(ENVELOPE + body.length)
      .varint(id)
      .u8(succeeded)
      .bytes(body);
  socket.binaryType = 'arraybuffer';
  socket.addEventListener('message', ({ data }) => {
    const reader = new Reader(new Uint8Array(data as ArrayBuffer));
    while (!reader.done) {
      const id = reader.varint();
      const operation = reader.string();
      serve(operation, reader.bytes()).then(
        (body) => answer(id, 1, body),
        (error) => {
          logPlatformError('replica operation', error);
          answer(id, 0, Uint8Array.of(flagsOf(error)));
        },
      );
    }
  });
  socket.addEventListener('close', closed, { once: true });
  socket.accept();
}
