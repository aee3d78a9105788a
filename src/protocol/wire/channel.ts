/**
 * Multiplexes calls to a replica over one WebSocket, because a separate call costs several times as much as a message.
 * A frame holds any number of calls (`id, operation, body`) or responses (`id, 1, body`, or `id, 0, flags` on an
 * error).
 */
import { elapsedSince } from '../../util/elapsed.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { isOverloaded, isRetryable, logPlatformError } from '../platform-errors.ts';
import { within } from '../within.ts';
import { Reader } from './bytes.ts';
import { FrameSender, Frames } from './frames.ts';

/** An idle connection keeps both ends in memory, so it is closed after this long. A leader stays awake as long. */
const IDLE_MS = 3_000;
const IDLE_CHECKS = 6;
/** The platform cancels a request's background work after 30 s, so another request takes over before that. */
const LIFE_MS = 20_000;

/** The runtime's `waitUntil`: keeps a request's work running after its response. */
export type Keep = (work: Promise<void>) => void;

export interface ChannelEnds {
  /** Opens the socket; called in the request that carries the connection. */
  dial(): Promise<WebSocket>;
  /** The time within which `dial` ends, unless its request is cancelled. */
  dialMs: number;
  keep: Keep;
  /** Called when a socket has opened. */
  opened?: () => void;
  /** Overrides for a Durable Object, whose sockets outlive its requests. */
  idleMs?: number;
  lifeMs?: number;
}

/**
 * The calls of all of an isolate's requests to one replica. Only the request that opened a socket may use it, so that
 * request carries the others' calls. A call is sent at most once: only its caller knows whether a retry is safe.
 */
export class Channel {
  readonly #ends: ChannelEnds;
  #connection: Connection | undefined;
  /** The expiring connection, which carries the calls until its successor is open. */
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
    const known = this.#connection;
    if (known?.isOpen && Date.now() >= known.renewAt) this.#ending = known;
    else if (known !== undefined) {
      if (known.isOpen || this.#isDialling(known)) return;
      this.#leave(known);
    }
    this.#connect();
  }

  /**
   * Rejects if the replica is unreachable, throws or times out. The error keeps `retryable` and `overloaded`. `leftMs` is
   * what remains of the timeout, if the call has already waited for the socket.
   */
  async call(operation: string, body: Uint8Array, timeoutMs: number, leftMs: number = timeoutMs): Promise<Uint8Array> {
    if (this.#ending !== undefined && this.#connection?.isOpen) this.#leave(this.#ending);
    const connection = this.#ending ?? this.#connection ?? this.#connect();
    const { id, response } = connection.call(operation, body);
    const { framesReceived } = connection;
    try {
      // A timer per call is costly, but the runtime cancels a request as hung if it waits only for a promise that
      // another request settles.
      return await within(leftMs, response);
    } catch (error) {
      const timedOut = connection.abandon(id);
      // A connection that is only slow must stay, because a new one would be slower still.
      const { openedAt } = connection;
      const isAlive =
        openedAt === undefined
          ? this.#isDialling(connection)
          : connection.framesReceived > framesReceived || elapsedSince(openedAt) < timeoutMs / 2;
      if (!timedOut || !isAlive) this.#leave(connection);
      throw error;
    }
  }

  /** Closes the connection, if there is one, as soon as every call on it has its response. */
  rest(): void {
    for (const connection of [this.#ending, this.#connection]) if (connection !== undefined) this.#leave(connection);
  }

  /** For a connection that is not open. False if the runtime must have cancelled the request that dialled. */
  #isDialling({ dialledAt }: Connection): boolean {
    return elapsedSince(dialledAt) <= this.#ends.dialMs;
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

/** One socket, with the calls that wait for it or for their responses. */
class Connection {
  readonly #waiting = new Map<number, PromiseWithResolvers<Uint8Array>>();
  readonly #unsent = new Map<number, { operation: string; body: Uint8Array }>();
  #last = 0;
  #wakeSender: (() => void) | undefined;
  #retired = false;
  #lost = false;
  readonly dialledAt: number = Date.now();
  openedAt: number | undefined;
  framesReceived = 0;
  /** From this time on, a call may be the last that it can carry. */
  renewAt: number = Number.POSITIVE_INFINITY;

  get isOpen(): boolean {
    return this.openedAt !== undefined;
  }

  call(operation: string, body: Uint8Array): { id: number; response: Promise<Uint8Array> } {
    const response = settledElsewhere<Uint8Array>();
    const id = ++this.#last;
    this.#waiting.set(id, response);
    this.#unsent.set(id, { operation, body });
    this.#notify();
    return { id, response: response.promise };
  }

  /** Drops a call, which would otherwise be sent late or hold the socket open. Returns whether it was still waiting. */
  abandon(id: number): boolean {
    this.#unsent.delete(id);
    const wasWaiting = this.#waiting.delete(id);
    if (this.#retired) this.#notify();
    return wasWaiting;
  }

  /** Closes the socket once the calls in flight have their responses. */
  retire(): void {
    this.#retired = true;
    this.#notify();
  }

  /** Sends the queued calls until the connection is retired. Calls `idle` when it is unused, expired or lost. */
  async carry(ends: ChannelEnds, idle: () => void): Promise<void> {
    const stop = this.#watchIdleness(ends, idle);
    let failure: unknown;
    try {
      const socket = await ends.dial();
      socket.binaryType = 'arraybuffer';
      socket.addEventListener('message', ({ data }) => this.#received(new Uint8Array(data as ArrayBuffer)));
      for (const end of ['close', 'error'] as const) socket.addEventListener(end, () => this.#lose());
      socket.accept();
      this.openedAt = Date.now();
      ends.opened?.();
      while (!this.#lost && (!this.#retired || this.#waiting.size > 0)) {
        const wakeUp = settledElsewhere();
        this.#wakeSender = wakeUp.resolve;
        for (const frame of this.#takeUnsent()) socket.send(frame);
        await wakeUp.promise;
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

  #takeUnsent(): Uint8Array[] {
    const frames = new Frames();
    for (const [id, { operation, body }] of this.#unsent)
      frames
        .open(ENVELOPE + operation.length + body.length)
        .varint(id)
        .string(operation)
        .bytes(body);
    this.#unsent.clear();
    return frames.take();
  }

  #notify(): void {
    const wake = this.#wakeSender;
    this.#wakeSender = undefined;
    wake?.();
  }

  #lose(): void {
    this.#lost = true;
    this.#notify();
  }

  #received(frame: Uint8Array): void {
    this.framesReceived++;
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
    if (this.#retired) this.#notify();
  }

  #watchIdleness({ idleMs = IDLE_MS, lifeMs = LIFE_MS }: ChannelEnds, idle: () => void): () => void {
    const end = Date.now() + lifeMs;
    this.renewAt = end - idleMs;
    // Dialling counts as use, or a call that an older connection would carry could find a new one closed.
    let [seen, unused] = [-1, 0];
    const timer = setInterval(() => {
      unused = this.isOpen && seen === this.#last ? unused + 1 : 0;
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

/** The most bytes of a call or response besides its operation and body. */
const ENVELOPE = 24;

/**
 * Serves the calls on a socket. If `serve` rejects, the caller gets an error. `closed` is called when the socket
 * closes.
 */
export function serveChannel(
  socket: WebSocket,
  serve: (operation: string, body: Uint8Array) => Promise<Uint8Array>,
  closed: () => void,
): void {
  const responses = new FrameSender(socket);
  const respond = (id: number, succeeded: 0 | 1, body: Uint8Array) =>
    responses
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
        (body) => respond(id, 1, body),
        (error) => {
          logPlatformError('replica operation', error);
          respond(id, 0, Uint8Array.of(flagsOf(error)));
        },
      );
    }
  });
  socket.addEventListener('close', closed, { once: true });
  socket.accept();
}
