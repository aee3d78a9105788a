import { traitsOf } from '../../../src/protocol/cluster-traits.ts';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { closeQuietly } from '../../../src/protocol/wire/frames.ts';
import {
  decodeControl,
  decodeSpec,
  encodeFrame,
  PING,
  PONG,
  type WatchSpec,
} from '../../../src/protocol/wire/watch.ts';
import { REQUEST, type StreamEnd, type StreamRecord } from '../../../src/protocol/wire/watch-streams.ts';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../../src/util/watch-quota.ts';
import type { Cursor, HubSink } from '../../keyspace/watch.ts';
import { watcherBytes } from '../../keyspace/watch-groups.ts';
import { requireOpen } from '../driver/closed.ts';
import type { Driver } from '../driver/driver.ts';
import { Rejection } from '../driver/rejection.ts';
import { SendBacklog } from './send-backlog.ts';
import { GOING_AWAY, type PeerStream, WatchPeer } from './watch-peer.ts';

/** Least time between two frames of a live watch: under load, events share the cost of a message. */
const FRAME_MS = 5;
const PROTOCOL_ERROR = 1002;
/** An estimate of a socket's heap, besides its watches. */
const PEER_BYTES = 1_000;

/**
 * Connects watch sockets to the hub. The sockets outlive a hibernation, but their streams do not: the Worker has the only
 * lasting copy of each cursor. The next instance asks for the streams when it first has something to tell them.
 */
export class WatchSockets implements HubSink {
  readonly #ctx: DurableObjectState;
  readonly #activate: () => void;
  readonly #peers = new Map<WebSocket, WatchPeer>();
  /** Those that may have streams from before the hibernation. */
  readonly #restored = new Set<WatchPeer>();
  readonly #backlog = new SendBacklog(isolateMemory);
  readonly #lease = new WatchLease();
  #bytes = 0;
  #driver: Driver | undefined;
  /** Set from the loss of the leader until a read barrier has passed. */
  #isDoubtful = false;
  #pumpAt = 0;
  #pumps = 0;

  /** `activate` starts the timers of a dormant replica. */
  constructor(ctx: DurableObjectState, activate: () => void) {
    this.#ctx = ctx;
    this.#activate = activate;
  }

  /** The number of pending timers. */
  get timers(): number {
    return this.#pumps;
  }

  get isFull(): boolean {
    return this.#backlog.isFull;
  }

  /** Binds the driver, and finds the sockets that have outlived a hibernation. */
  start(driver: Driver): void {
    this.#driver = driver;
    for (const socket of this.#ctx.getWebSockets()) this.#restored.add(this.#addPeer(WatchPeer.restored(socket)));
  }

  accept(isShared: boolean): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING, PONG));
    this.#ctx.acceptWebSocket(server);
    this.#addPeer(WatchPeer.accepted(server, isShared));
    return new Response(null, { status: 101, webSocket: client });
  }

  /** Resolves once the watches that the message opens have started or were rejected. */
  async message(socket: WebSocket, data: ArrayBuffer | string): Promise<void> {
    const [driver, peer] = [this.#driver, this.#peers.get(socket)];
    if (typeof data === 'string') return;
    if (driver === undefined || peer === undefined) return closeQuietly(socket, GOING_AWAY, 'not serving');
    const starts: Promise<void>[] = [];
    try {
      for (const record of peer.read(new Uint8Array(data))) {
        const start = this.#serve(driver, peer, record);
        if (start !== undefined) starts.push(start);
      }
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.gone(socket, PROTOCOL_ERROR, 'malformed message');
    }
    await Promise.all(starts);
    this.#renewLease();
  }

  /** Removes a socket with its streams, and completes the closing handshake, which the Worker's request waits for. */
  gone(socket: WebSocket, code = 1000, reason = ''): void {
    closeQuietly(socket, code, reason);
    const peer = this.#peers.get(socket);
    if (peer === undefined) return;
    for (const stream of peer.streams.values()) this.#drop(stream);
    this.#peers.delete(socket);
    this.#restored.delete(peer);
    this.#backlog.delete(socket);
    this.#bytes -= PEER_BYTES;
    if (this.#lease.bytes > 0) this.#renewLease();
  }

  send({ peer, id }: PeerStream, frame: Uint8Array): void {
    this.#backlog.add(peer.socket, frame.length);
    if (this.#backlog.isLarge) this.wake();
    peer.send(id, frame);
  }

  end(stream: PeerStream, end: StreamEnd = { status: 'ok', revision: 0 }): void {
    if (this.#drop(stream)) stream.peer.end(stream.id, end);
  }

  changed(): void {
    for (const peer of this.#restored) this.#requestStreams(peer);
  }

  complete(revision: number): void {
    const hub = this.#driver?.hub;
    for (const peer of this.#peers.values()) {
      if (hub === undefined || peer.streams.size === 0) continue;
      // The Worker may have streams that this instance does not know.
      const areLive = !this.#restored.has(peer) && peer.streams.values().every((stream) => hub.isLive(stream));
      if (areLive && peer.complete(encodeFrame('progress', revision))) continue;
      for (const stream of peer.streams.values()) hub.progress(stream);
    }
  }

  wake(): void {
    if (this.#pumps > 0) return;
    const now = Date.now();
    this.#pumpAt = Math.max(now, Math.min(this.#pumpAt, now) + FRAME_MS);
    this.#pumps++;
    setTimeout(() => this.#pump(), this.#pumpAt - now);
  }

  /** Call it when the replica may hibernate, because eviction follows without notice. */
  sleep(): void {
    watchQuota.renew(this.#lease, 0);
  }

  /** Ends every watch, so that its Worker resumes it on another replica. */
  dismiss(): void {
    this.#isDoubtful = true;
    for (const socket of this.#peers.keys()) this.gone(socket, GOING_AWAY, 'no leader');
  }

  /** Closes every socket before the storage is deleted. */
  closeAll(): void {
    this.#driver = undefined;
    for (const socket of this.#ctx.getWebSockets()) closeQuietly(socket, GOING_AWAY, 'purged');
  }

  #addPeer(peer: WatchPeer): WatchPeer {
    if (!this.#peers.has(peer.socket)) this.#bytes += PEER_BYTES;
    this.#peers.set(peer.socket, peer);
    return peer;
  }

  #pump(): void {
    this.#pumps--;
    if (this.#backlog.isLarge) for (const stuck of this.#backlog.measure(Date.now())) this.gone(stuck);
    this.#driver?.hub.pump();
    if (this.#backlog.isLarge) this.wake();
    this.#renewLease();
  }

  #renewLease(): void {
    watchQuota.renew(this.#lease, this.#driver?.asleep ? 0 : this.#bytes);
  }

  #requestStreams(peer: WatchPeer): void {
    if (this.#restored.delete(peer)) peer.requestStreams();
  }

  #serve(driver: Driver, peer: WatchPeer, { id, kind, body }: StreamRecord): Promise<void> | undefined {
    const stream = peer.streams.get(id);
    if (kind === REQUEST.open || kind === REQUEST.resume) {
      if (stream !== undefined) throw new RangeError('the stream is open already');
      return this.#open(driver, peer, id, decodeSpec(body), kind === REQUEST.resume);
    }
    if (kind !== REQUEST.control && kind !== REQUEST.close) throw new RangeError('unknown kind of record');
    if (stream === undefined) {
      if (kind === REQUEST.control) this.#requestStreams(peer);
    } else if (kind === REQUEST.close) this.#drop(stream);
    else {
      const control = decodeControl(body);
      if (control.type === 'credit') driver.hub.credit(stream, control.bytes);
      else driver.hub.progress(stream);
    }
    return undefined;
  }

  #open(driver: Driver, peer: WatchPeer, id: number, spec: WatchSpec, resumes: boolean): Promise<void> | undefined {
    const stream = { peer, id, bytes: watcherBytes(spec) };
    watchQuota.renew(this.#lease, this.#bytes);
    const held = traitsOf(this.#ctx.id.name ?? '').limitedByDefault ? this.#bytes : 0;
    if (!watchQuota.admits(stream.bytes, held)) return void peer.end(id, { status: 'overloaded', revision: 0 });
    peer.streams.set(id, stream);
    this.#bytes += stream.bytes;
    const cursor = cursorOf(driver, spec);
    // A stream that only continues is as fresh as it was, so it wakes no other replica.
    if (!resumes || this.#isDoubtful || driver.replaying || cursor.revision > driver.state.scalars.revision)
      return this.#start(driver, stream, spec, resumes);
    driver.hub.open(stream, spec.prefix, spec.selector, cursor);
    return undefined;
  }

  async #start(driver: Driver, stream: PeerStream, spec: WatchSpec, resumes: boolean): Promise<void> {
    const { peer, id } = stream;
    const { start } = spec;
    try {
      this.#activate();
      await driver.readBarrier.readable('revision' in start ? { type: 'linearizable' } : start.consistency, 0);
      requireOpen(driver);
      if ('revision' in start) await driver.readBarrier.reached(start.revision);
      if (peer.streams.get(id) !== stream) return;
      if ('revision' in start) this.#isDoubtful = false;
      const cursor = cursorOf(driver, spec);
      if (!resumes) peer.send(id, encodeFrame('started', cursor.revision));
      driver.hub.open(stream, spec.prefix, spec.selector, cursor);
    } catch (error) {
      if (!(error instanceof Rejection)) logPlatformError('starting a watch', error);
      this.end(stream, error instanceof Rejection ? error : new Rejection('unavailable'));
    }
  }

  /** Whether the stream was still open. */
  #drop(stream: PeerStream): boolean {
    if (stream.peer.streams.get(stream.id) !== stream) return false;
    stream.peer.streams.delete(stream.id);
    this.#driver?.hub.close(stream);
    this.#bytes -= stream.bytes;
    return true;
  }
}

function cursorOf({ state }: Driver, { start }: WatchSpec): Cursor {
  const { revision } = state.scalars;
  if (start.type === 'after') return { phase: 'events', revision: start.revision };
  if (start.type === 'state') return { phase: 'state', revision: start.revision, after: start.after };
  return start.type === 'initial' ? { phase: 'state', revision, after: '' } : { phase: 'events', revision };
}
