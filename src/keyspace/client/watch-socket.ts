/** The Worker's end of one WebSocket for watches. Only the request that dialled it may use it, so others queue. */
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import { closeQuietly, Frames } from '../../protocol/wire/frames.ts';
import { decodeResponse, type ReplicaResponse, STATUSES, type Status } from '../../protocol/wire/messages.ts';
import { PING, WATCH_CLOSE } from '../../protocol/wire/watch.ts';
import {
  REPLY,
  REQUEST,
  readRecords,
  SHARED_WATCHES,
  SINGLE_WATCH,
  type StreamRecord,
  writeRecord,
} from '../../protocol/wire/watch-streams.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { Route } from '../routing/route.ts';

/** A replica that lives accepts the socket at once. */
export const ACCEPT_MS = 1_500;
const CHECK_MS = 5_000;
/** Checks without a message after which a socket is pinged. Messages are billed, and single sockets are many. */
const PING_CHECKS = { shared: 3, single: 12 };
const PONG_CHECKS = 3;
/**
 * The runtime counts the memory of the stub that dialled until this request next runs after the stub's collection. With
 * only the checks, a burst of single sockets would fill the isolate.
 */
const EARLY_WAKES_MS = [1_000, 2_000, 3_000, 4_000];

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

/** Throws DialError if the replica rejects the socket. Any other error also marks the replica as unreachable. */
export async function dialWatches(route: Route, id: number, isShared: boolean, now: () => number): Promise<WebSocket> {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), ACCEPT_MS * route.timeoutScale);
  try {
    const response = await route.link(id).upgrade(isShared ? SHARED_WATCHES : SINGLE_WATCH, abort.signal);
    if (response.webSocket !== null) return response.webSocket;
    const bytes = new Uint8Array(await response.arrayBuffer());
    const rejection = response.status === 200 ? decodeResponse(bytes) : undefined;
    throw new DialError(rejection?.status ?? 'unavailable', 0, rejection);
  } catch (error) {
    if (!(error instanceof DialError)) {
      logPlatformError(`watch on replica ${route.shard}/${id}`, error);
      route.failed(id, now());
    }
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

/** Called in the socket's request, and not after {@link WatchSocket.close}. */
export interface SocketListener {
  received(record: StreamRecord): void;
  lost(error: DialError): void;
  /** Called every {@link CHECK_MS}. */
  check(): void;
}

/** It pings the replica, because a dead connection looks like quiet watches. */
export class WatchSocket {
  readonly #socket: WebSocket;
  readonly #listener: SocketListener;
  /** Shared sockets only. */
  readonly #frames: Frames | undefined;
  /** Single sockets only. */
  #bodies: Uint8Array[] = [];
  #onlyStream = 0;
  #silentChecks = 0;
  #isClosed = false;
  #wakeSender: (() => void) | undefined;

  constructor(socket: WebSocket, isShared: boolean, listener: SocketListener) {
    this.#socket = socket;
    this.#listener = listener;
    this.#frames = isShared ? new Frames() : undefined;
  }

  /** Any request may call it. */
  send(record: StreamRecord): void {
    if (this.#frames !== undefined) writeRecord(this.#frames, record);
    else if (record.kind !== REQUEST.close) {
      this.#onlyStream = record.id;
      this.#bodies.push(record.body);
    }
    this.#notify();
  }

  /** Any request may call it. */
  close(): void {
    this.#isClosed = true;
    this.#notify();
  }

  /** Serves the socket until it is closed. Call it in the request that dialled. */
  async run(): Promise<void> {
    const socket = this.#socket;
    socket.binaryType = 'arraybuffer';
    socket.accept();
    socket.addEventListener('message', ({ data }) => this.#received(data));
    socket.addEventListener('close', ({ code, reason }) =>
      this.#lose(STATUSES[code - WATCH_CLOSE], Number(reason) || 0),
    );
    socket.addEventListener('error', () => this.#lose());
    const checks = setInterval(() => this.#check(), CHECK_MS);
    const wakes = this.#frames === undefined ? EARLY_WAKES_MS.map((ms) => setTimeout(() => undefined, ms)) : [];
    while (!this.#isClosed) {
      const { promise, resolve } = settledElsewhere();
      this.#wakeSender = resolve;
      for (const message of this.#frames?.take() ?? this.#bodies.splice(0)) this.#transmit(message);
      await promise;
    }
    clearInterval(checks);
    for (const timer of wakes) clearTimeout(timer);
    closeQuietly(socket, 1000, 'done');
  }

  #notify(): void {
    const wake = this.#wakeSender;
    this.#wakeSender = undefined;
    wake?.();
  }

  #transmit(message: Uint8Array | string): void {
    try {
      this.#socket.send(message);
    } catch {
      // The socket is closing: its close event follows.
    }
  }

  #received(data: ArrayBuffer | string): void {
    this.#silentChecks = 0;
    if (typeof data === 'string') return;
    const message = new Uint8Array(data);
    const records = this.#frames ? readRecords(message) : [{ id: this.#onlyStream, kind: REPLY.frame, body: message }];
    for (const record of records) {
      // A view would keep the whole message in memory for as long as the slowest reader takes.
      if (2 * record.body.length < message.length) record.body = record.body.slice();
      if (!this.#isClosed) this.#listener.received(record);
    }
  }

  #check(): void {
    const overdue = ++this.#silentChecks - PING_CHECKS[this.#frames ? 'shared' : 'single'];
    if (overdue === 0) this.#transmit(PING);
    if (overdue >= PONG_CHECKS) this.#lose();
    if (!this.#isClosed) this.#listener.check();
  }

  #lose(status: Status = 'unavailable', revision = 0): void {
    if (!this.#isClosed) this.#listener.lost(new DialError(status, revision));
    this.close();
  }
}
