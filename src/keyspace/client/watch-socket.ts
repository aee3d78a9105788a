import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import { decodeResponse, type ReplicaResponse, STATUSES, type Status } from '../../protocol/wire/messages.ts';
import { decodeFrame, encodeSpec, PING, WATCH_CLOSE, type WatchSpec } from '../../protocol/wire/watch.ts';
import type { Route } from '../routing/route.ts';
import { Liveness, PING_CHECK_MS } from './watch-liveness.ts';

/** A replica that lives accepts the socket at once, and starts the watch after waiting up to 3 s for the revision. */
const ACCEPT_MS = 1_500;
const START_MS = 4_500;

export class DialError extends Error {
  readonly status: Status;
  readonly revision: Revision;
  /** Set if the replica rejected the upgrade. */
  readonly response: ReplicaResponse | undefined;

  constructor(status: Status, revision = 0, response?: ReplicaResponse) {
    super(status);
    this.response = response;
    this.status = status;
    this.revision = revision;
  }
}

export interface SocketListener {
  started(socket: WatchSocket, revision: Revision): void;
  received(frame: Uint8Array): void;
  /** Not called after {@link WatchSocket.close}. */
  lost(): void;
  /** Called at each check of the socket. */
  verify(socket: WatchSocket): void;
}

/** Resolves once replica `id` has started the watch. */
export async function dialWatch(
  route: Route,
  id: number,
  spec: WatchSpec,
  listener: SocketListener,
  now: () => number,
): Promise<void> {
  const abort = new AbortController();
  let timer = setTimeout(() => abort.abort(), ACCEPT_MS * route.timeoutScale);
  try {
    const response = await route.link(id).upgrade('watch', abort.signal);
    clearTimeout(timer);
    if (response.webSocket === null) {
      const bytes = new Uint8Array(await response.arrayBuffer());
      const rejection = response.status === 200 ? decodeResponse(bytes) : undefined;
      throw new DialError(rejection?.status ?? 'unavailable', 0, rejection);
    }
    const socket = new WatchSocket(response.webSocket, listener, new Liveness(route.memory, id), now);
    timer = setTimeout(() => {
      socket.close();
      abort.abort();
    }, START_MS * route.timeoutScale);
    await socket.start(spec);
  } catch (error) {
    if (abort.signal.aborted || !(error instanceof DialError)) {
      logPlatformError(`watch on replica ${route.shard}/${id}`, error);
      route.failed(id, now());
    }
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

const EARLY_WAKES = 5;
const EARLY_WAKE_MS = 1_000;

/** The Worker's end of one watch socket. It pings the replica, because a dead connection looks like a quiet watch. */
export class WatchSocket {
  readonly #socket: WebSocket;
  readonly #liveness: Liveness;
  readonly #now: () => number;
  /** Undefined once closed: frames that were in flight still arrive. */
  #listener: SocketListener | undefined;
  #starting: PromiseWithResolvers<void> | undefined;
  #pinger: ReturnType<typeof setInterval> | undefined;
  #waker: ReturnType<typeof setTimeout> | undefined;

  constructor(socket: WebSocket, listener: SocketListener, liveness: Liveness, now: () => number) {
    this.#socket = socket;
    this.#listener = listener;
    this.#liveness = liveness;
    this.#now = now;
    socket.binaryType = 'arraybuffer';
    socket.accept();
    socket.addEventListener('message', ({ data }) => this.#received(data));
    socket.addEventListener('close', ({ code, reason }) =>
      this.#lost(STATUSES[code - WATCH_CLOSE], Number(reason) || 0),
    );
    socket.addEventListener('error', () => this.#lost());
  }

  start(spec: WatchSpec): Promise<void> {
    this.#starting = Promise.withResolvers();
    this.#socket.send(encodeSpec(spec));
    return this.#starting.promise;
  }

  send(message: Uint8Array | string): void {
    try {
      this.#socket.send(message);
    } catch {
      // The socket is closing: its close event follows.
    }
  }

  close(): void {
    this.#listener = undefined;
    this.#starting?.reject(new DialError('unavailable'));
    clearInterval(this.#pinger);
    clearTimeout(this.#waker);
    try {
      this.#socket.close(1000, 'done');
    } catch {
      // Closed already.
    }
  }

  #received(data: ArrayBuffer | string): void {
    if (this.#listener === undefined) return;
    this.#liveness.heard(this.#now());
    if (typeof data === 'string') return;
    if (this.#starting === undefined) this.#listener.received(new Uint8Array(data));
    else this.#started(new Uint8Array(data));
  }

  #started(bytes: Uint8Array): void {
    const frame = decodeFrame(bytes);
    if (frame.type !== 'started') return;
    this.#starting?.resolve();
    this.#starting = undefined;
    this.#pinger = setInterval(() => this.#check(), PING_CHECK_MS);
    this.#wakeEarly(EARLY_WAKES);
    this.#listener?.started(this, frame.revision);
  }

  /**
   * The runtime counts the memory of the stub that dialled until this request next runs after the stub's collection. With
   * only the checks, a burst of new watches would fill the isolate.
   */
  #wakeEarly(left: number): void {
    if (left > 0) this.#waker = setTimeout(() => this.#wakeEarly(left - 1), EARLY_WAKE_MS);
  }

  #check(): void {
    const verdict = this.#liveness.check(this.#now());
    if (verdict === 'ping') this.send(PING);
    else if (verdict === 'lost') this.#lost();
    this.#listener?.verify(this);
  }

  #lost(status: Status = 'unavailable', revision = 0): void {
    if (this.#starting === undefined) this.#listener?.lost();
    else this.#starting.reject(new DialError(status, revision));
    this.close();
  }
}
