/**
 * An isolate's watches of one replica, as streams on one socket.
 *
 * A socket belongs to the request that dialled it, the *owner*, and can outlive that request's response by 30 s. In that
 * time another stream's request dials a successor, and the streams move there. A replica keeps nothing of them through
 * hibernation either. In both cases each stream continues from its reader's cursor, as it does after a failure.
 *
 * The runtime can also cancel any request without notice. So the owner's checks and each stream's heartbeat watch each other.
 */
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import {
  decodeFrame,
  encodeControl,
  encodeSpec,
  type WatchControl,
  type WatchSpec,
} from '../../protocol/wire/watch.ts';
import { decodeEnd, NO_BODY, REPLY, REQUEST, type StreamRecord } from '../../protocol/wire/watch-streams.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { Route, ShardMemory } from '../routing/route.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { Freshness } from './freshness.ts';
import { ACCEPT_MS, DialError, dialWatches, type SocketListener, WatchSocket } from './watch-socket.ts';

/** A replica starts a watch after waiting up to 3 s for the revision. */
const START_MS = 4_500;
/** After its owner has left, a socket is replaced from the first time on, and given up at the second. */
const REPLACE_MS = 5_000;
const GIVE_UP_MS = 20_000;
/**
 * A request counts as cancelled when it misses this many of the other side's turns. Turns are counted instead of time, because
 * after a pause of the whole isolate everybody is late.
 */
const MISSED_HEARTBEATS = 2;
const MISSED_CHECKS = 12;
/** How long a replica that has rejected a shared socket is taken to run release 0.4.0. */
const SINGLE_MS = 10_000;

/** Any request may call these methods, so they must do no I/O. */
export interface StreamListener {
  /** Where the stream continues. Undefined while the reader has yet to take some of its frames. */
  position(): WatchSpec | undefined;
  /** The stream has a full window of credit. `revision` is set the first time. */
  started(stream: Stream, revision?: Revision): void;
  received(frame: Uint8Array): void;
  /** Not called after {@link Stream.close}. */
  lost(): void;
}

export class Stream {
  id = 0;
  /** The connection's count of checks at this stream's last heartbeat, and the heartbeats since it last grew. */
  checks = 0;
  missed = 0;
  /** Set until the replica has started it. */
  starting: PromiseWithResolvers<void> | undefined = settledElsewhere();
  /** A progress frame that the reader gets at its next heartbeat, unless a later frame comes first. */
  progress: Uint8Array | undefined;
  readonly listener: StreamListener;
  readonly #connection: WatchConnection;

  constructor(connection: WatchConnection, listener: StreamListener) {
    this.#connection = connection;
    this.listener = listener;
  }

  send(control: WatchControl): void {
    this.#connection.send({ id: this.id, kind: REQUEST.control, body: encodeControl(control) });
  }

  /** Lends the reader's request to the connection. Call it at each of that request's heartbeats. */
  heartbeat(): void {
    this.deliverProgress();
    this.#connection.heartbeat(this);
  }

  deliverProgress(): void {
    const frame = this.progress;
    this.progress = undefined;
    if (frame !== undefined) this.listener.received(frame);
  }

  /** As {@link StreamListener.position}, with the progress that the reader has yet to get. */
  position(): WatchSpec | undefined {
    const spec = this.listener.position();
    const frame = this.progress && decodeFrame(this.progress);
    return spec && frame?.type === 'progress' ? { ...spec, start: { type: 'after', revision: frame.revision } } : spec;
  }

  close(): void {
    this.#connection.close(this);
  }
}

/** By the isolate's memory of a shard, which belongs to one tenant, and by replica. */
const shared = new WeakMap<ShardMemory, Map<number, WatchConnection>>();

/** Resolves once replica `id` has started the watch. Throws DialError, or the error of the dial. */
export async function openStream(
  route: Route,
  deps: Dependencies,
  id: number,
  listener: StreamListener,
): Promise<void> {
  const connections = shared.get(route.memory) ?? new Map<number, WatchConnection>();
  const known = connections.get(id);
  if (!known?.isUnsupported) {
    const connection = known?.isOver === false ? known : new WatchConnection(route, deps, id, true);
    shared.set(route.memory, connections.set(id, connection));
    try {
      return await connection.open(listener);
    } catch (error) {
      if (!connection.isUnsupported) throw error;
    }
  }
  return new WatchConnection(route, deps, id, false).open(listener);
}

class WatchConnection implements SocketListener {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #replica: number;
  readonly #isShared: boolean;
  readonly #openedAt: number;
  #streams = new Map<number, Stream>();
  #checks = 0;
  /** The records that the replica has sent. */
  #records = 0;
  #lastId = 0;
  #socket: WatchSocket | undefined;
  #owner: Stream | undefined;
  #ownerLeftAt = 0;
  isOver = false;
  #rejectedAt = -Infinity;

  constructor(route: Route, deps: Dependencies, replica: number, isShared: boolean) {
    this.#route = route;
    this.#deps = deps;
    this.#replica = replica;
    this.#isShared = isShared;
    this.#openedAt = deps.now();
  }

  get isUnsupported(): boolean {
    return elapsedSince(this.#rejectedAt, this.#deps.now()) < SINGLE_MS;
  }

  async open(listener: StreamListener): Promise<void> {
    const stream = new Stream(this, listener);
    const started = stream.starting!.promise;
    stream.checks = this.#checks;
    this.#add(stream);
    if (stream.id === 1) this.#dial(stream);
    const waitMs = (this.#socket === undefined ? ACCEPT_MS + START_MS : START_MS) * this.#route.timeoutScale;
    const records = this.#records;
    const timer = setTimeout(() => this.#timedOut(stream, records), waitMs);
    await started.finally(() => clearTimeout(timer));
  }

  send(record: StreamRecord): void {
    this.#socket?.send(record);
  }

  heartbeat(stream: Stream): void {
    stream.missed = stream.checks === this.#checks ? stream.missed + 1 : 0;
    stream.checks = this.#checks;
    if (stream.missed >= MISSED_HEARTBEATS) this.lost(new DialError('unavailable'));
    else if (this.#ownerlessMs >= REPLACE_MS) this.#dial(stream);
  }

  close(stream: Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.send({ id: stream.id, kind: REQUEST.close, body: NO_BODY });
    if (stream === this.#owner) [this.#owner, this.#ownerLeftAt] = [undefined, this.#deps.now()];
    if (this.#streams.size === 0) this.#end();
  }

  received({ id, kind, body }: StreamRecord): void {
    this.#records++;
    if (kind === REPLY.resend) this.#sendStreams(true);
    if (kind === REPLY.complete) {
      for (const each of this.#streams.values()) if (each.id <= id) each.progress = body;
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (kind === REPLY.frame) stream.progress = undefined;
    if (kind === REPLY.end) {
      const { status, revision } = decodeEnd(body);
      this.#fail(stream, new DialError(status, revision));
    } else if (stream.starting === undefined) stream.listener.received(body);
    else {
      const frame = decodeFrame(body);
      if (frame.type !== 'started') return;
      stream.starting.resolve();
      stream.starting = undefined;
      stream.listener.started(stream, frame.revision);
    }
  }

  lost(error: unknown): void {
    const streams = this.#streams;
    this.#streams = new Map();
    this.#end();
    for (const stream of streams.values()) this.#fail(stream, error);
  }

  check(): void {
    this.#checks++;
    for (const stream of this.#streams.values())
      if (this.#checks - stream.checks > MISSED_CHECKS) this.#fail(stream, new DialError('unavailable'));
    if (this.#ownerlessMs >= GIVE_UP_MS) this.lost(new DialError('unavailable'));
    if (!this.isOver && this.#checks % 2 === 0) this.#verifyReplica();
  }

  get #ownerlessMs(): number {
    return this.#owner === undefined ? elapsedSince(this.#ownerLeftAt, this.#deps.now()) : 0;
  }

  #add(stream: Stream): void {
    stream.id = ++this.#lastId;
    this.#streams.set(stream.id, stream);
    if (this.#socket === undefined) return;
    const spec = stream.position();
    if (spec === undefined) this.#fail(stream, new DialError('unavailable'));
    else {
      this.send({ id: stream.id, kind: stream.starting ? REQUEST.open : REQUEST.resume, body: encodeSpec(spec) });
      if (stream.starting === undefined) stream.listener.started(stream);
    }
  }

  /** Sends every stream under a new id, so that the frames still in flight are ignored. */
  #sendStreams(isSameSocket: boolean): void {
    for (const stream of [...this.#streams.values()]) {
      if (isSameSocket) this.send({ id: stream.id, kind: REQUEST.close, body: NO_BODY });
      this.#streams.delete(stream.id);
      this.#add(stream);
    }
  }

  #dial(owner: Stream): void {
    this.#owner = owner;
    const served = this.#serve().catch((error: unknown) => {
      if (this.#isShared && error instanceof DialError && error.status === 'malformed')
        this.#rejectedAt = this.#deps.now();
      this.lost(error);
    });
    this.#route.keep?.(served);
  }

  async #serve(): Promise<void> {
    const dialled = await dialWatches(this.#route, this.#replica, this.#isShared, this.#deps.now);
    const socket = new WatchSocket(dialled, this.#isShared, this);
    this.#socket?.close();
    this.#socket = socket;
    if (this.isOver) socket.close();
    this.#sendStreams(false);
    return socket.run();
  }

  /** A watch that is opened again needs a quorum, so a replica that is cut off cannot serve it. */
  #verifyReplica(): void {
    const leave = (isStale: boolean): void => {
      if (!isStale || this.isOver) return;
      this.#route.failed(this.#replica, this.#deps.now());
      this.lost(new DialError('unavailable'));
    };
    Freshness.of(this.#route)
      .isStale(this.#route, this.#deps, this.#replica, this.#openedAt)
      .then(leave, () => leave(true));
  }

  #timedOut(stream: Stream, recordsBefore: number): void {
    if (stream.starting === undefined) return;
    logPlatformError(`watch on replica ${this.#route.shard}/${this.#replica}`, new Error('timed out'));
    this.#route.failed(this.#replica, this.#deps.now());
    // The socket may be dead, or its request cancelled, and further watches would join it.
    if (this.#records === recordsBefore) this.lost(new DialError('unavailable'));
    else this.#fail(stream, new DialError('unavailable'));
  }

  #fail(stream: Stream, error: unknown): void {
    stream.deliverProgress();
    this.close(stream);
    if (stream.starting === undefined) stream.listener.lost();
    else stream.starting.reject(error);
  }

  #end(): void {
    this.isOver = true;
    this.#owner = undefined;
    this.#socket?.close();
    this.#socket = undefined;
  }
}
