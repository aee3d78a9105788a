import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { Reader, Writer } from '../../../src/protocol/wire/bytes.ts';
import { decodeResponse } from '../../../src/protocol/wire/messages.ts';
import { decodeFrame, encodeFrame } from '../../raft/codec.ts';
import type { Message } from '../../raft/types.ts';
import { decodeReport, encodeReport, type Report } from './leadership/reports.ts';
import type { RoundTrips } from './leadership/round-trips.ts';

/** Calls in flight per peer. Further messages wait for the next call. */
const MAX_CALLS = 3;
/** Over a connection, one more call per this much round trip, so that a write does not queue behind distant responses. */
const CALL_SPACING_MS = 10;
/** Messages that may wait for a peer; more are dropped, as a network would. */
const MAX_WAITING = 512;
/** Bytes of entries in one call. */
const MAX_CALL_BYTES = 1 << 20;

/** How long messages that are not urgent wait to form a batch. */
const LATER_MS = 25;

/** The version of the envelope around messages. Adding to a report does not change it. */
const FRAME_VERSION = 2;

interface Peer {
  waiting: Message[];
  /** Whether the waiting messages are sent as soon as a call is free. */
  hurried: boolean;
  /** The smoothed duration of its calls in ms. `askedAt` is the start of the first call since its last response. */
  latency: number;
  askedAt: number | undefined;
  /** Calls in flight. */
  calls: number;
  /** The peer's calls that are being served. Their responses carry the messages that are sent to it meanwhile. */
  serving: number;
  /** The last frame's envelope, cached because it rarely changes. */
  envelope?: { report: Report; bytes: Uint8Array };
}

export interface TransportHost {
  /** Calls a peer's `raft` operation, and resolves with the response's frame. Rejects after `timeoutMs`. */
  post(peer: number, frame: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Whether frames to a peer travel over an open connection. */
  isConnected(peer: number): boolean;
  roundTrips: RoundTrips;
  report(): Report;
  heard(peer: number, report: Report): void;
  /** Steps messages, and resolves once their effects are written. */
  step(messages: readonly Message[]): Promise<void>;
  unreachable(peer: number): void;
  now(): number;
  schedule(ms: number, run: () => void): void;
  /** How many peers must get a message at once for a quorum. The rest get it in a batch. Undefined: all at once. */
  enough(): number | undefined;
}

/**
 * Carries Raft messages in calls and their responses. Calls and queues are bounded per peer, so that a slow peer cannot
 * exhaust memory. Dropping messages is safe, because Raft sends them again.
 */
export class Transport {
  readonly #host: TransportHost;
  readonly #peers = new Map<number, Peer>();
  #later = false;

  constructor(host: TransportHost) {
    this.#host = host;
  }

  /** Calls in flight, in both directions. */
  get calls(): number {
    let calls = 0;
    for (const peer of this.#peers.values()) calls += peer.calls + peer.serving;
    return calls + (this.#later ? 1 : 0);
  }

  /** A failed call is reported as `unreachable`, and never retried. */
  send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    const enough = this.#host.enough();
    const asked = new Set<number>();
    for (const message of messages) {
      const peer = this.#peer(message.to);
      if (peer.waiting.length >= MAX_WAITING) peer.waiting.splice(0, MAX_WAITING / 2);
      peer.waiting.push(message);
      if (enough === undefined || !isForMany(message)) peer.hurried = true;
      else if (message.type !== 'append' || message.entries.length > 0) asked.add(message.to);
    }
    for (const id of this.#quickest(asked, enough)) this.#peer(id).hurried = true;
    for (const [id, peer] of this.#peers) if (peer.hurried && peer.serving === 0) this.#pump(id);
    this.#pumpLater();
  }

  /** Sends a frame, even an empty one, unless a call to the peer is under way. */
  greet(id: number): void {
    const peer = this.#peer(id);
    if (peer.calls > 0) return;
    peer.hurried = true;
    this.#pump(id);
  }

  /** The `enough` fastest peers. The wait for an outstanding response counts as latency. */
  #quickest(ids: ReadonlySet<number>, enough = ids.size): Iterable<number> {
    if (ids.size <= enough) return ids;
    const now = this.#host.now();
    const cost = (id: number) => {
      const { latency, askedAt } = this.#peer(id);
      return Math.max(latency, askedAt === undefined ? 0 : now - askedAt);
    };
    return [...ids].sort((a, b) => cost(a) - cost(b)).slice(0, enough);
  }

  /** Schedules the messages that are not urgent. */
  #pumpLater(): void {
    if (this.#later || !this.#isLeftOver()) return;
    this.#later = true;
    this.#host.schedule(LATER_MS, () => {
      this.#later = false;
      for (const [id, peer] of this.#peers) {
        peer.hurried ||= peer.waiting.length > 0;
        if (peer.serving === 0) this.#pump(id);
      }
    });
  }

  #isLeftOver(): boolean {
    for (const { waiting, hurried } of this.#peers.values()) if (waiting.length > 0 && !hurried) return true;
    return false;
  }

  /** Serves a peer's call: steps its messages, and responds with those that wait for it. */
  async serve(from: number, frame: Uint8Array): Promise<Uint8Array> {
    const messages = this.#open(from, frame);
    const peer = this.#peer(from);
    peer.serving++;
    try {
      await this.#host.step(messages);
    } finally {
      peer.serving--;
    }
    return this.#close(peer, undefined);
  }

  /** A frame: version, report with its length, messages. */
  #close(peer: Peer, roundTripMs: number | undefined): Uint8Array {
    const report = { ...this.#host.report(), roundTripMs };
    if (peer.envelope === undefined || !isSameReport(peer.envelope.report, report))
      peer.envelope = { report, bytes: new Writer(48).u8(FRAME_VERSION).bytes(encodeReport(report)).finish() };
    return encodeFrame(take(peer), peer.envelope.bytes);
  }

  /** Throws RangeError or CodecError on a frame that this code does not know. */
  #open(from: number, frame: Uint8Array): Message[] {
    const reader = new Reader(frame);
    const version = reader.u8();
    if (version !== FRAME_VERSION)
      throw new RangeError(`frame has version ${version}, this release reads ${FRAME_VERSION}`);
    const report = decodeReport(reader.bytes());
    const messages = decodeFrame(reader.rest()).filter((message) => message.from === from);
    if (report.roundTripMs !== undefined) this.#host.roundTrips.add(from, report.roundTripMs);
    this.#host.heard(from, report);
    return messages;
  }

  #peer(id: number): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { waiting: [], hurried: false, latency: 0, askedAt: undefined, calls: 0, serving: 0 };
      this.#peers.set(id, peer);
    }
    return peer;
  }

  #pump(id: number): void {
    const peer = this.#peer(id);
    const roundTripMs = this.#host.roundTrips.to(id);
    const extra = this.#host.isConnected(id) ? Math.floor((roundTripMs ?? 0) / CALL_SPACING_MS) : 0;
    while (peer.hurried && peer.calls < MAX_CALLS + extra) {
      this.#call(id, peer, this.#close(peer, roundTripMs)).catch((error) => logPlatformError('Raft transport', error));
    }
  }

  async #call(id: number, peer: Peer, frame: Uint8Array): Promise<void> {
    const { roundTrips } = this.#host;
    const startedAt = this.#host.now();
    peer.askedAt ??= startedAt;
    peer.calls++;
    let response: Uint8Array | undefined;
    try {
      response = await this.#host.post(id, frame, roundTrips.timeouts.call).finally(() => peer.calls--);
      const ms = this.#host.now() - startedAt;
      peer.askedAt = undefined;
      peer.latency += (ms - peer.latency) / 8;
      roundTrips.add(id, ms);
      // A rejection names leader 0 where a frame has the length of its report.
      if (response[1] === 0) throw new Error(`rejected as ${decodeResponse(response).status}`);
      const messages = this.#open(id, response);
      if (messages.length > 0) await this.#host.step(messages);
    } catch (error) {
      // The host logs the failures of `post`.
      if (response !== undefined) logPlatformError(`Raft exchange with replica ${id}`, error);
      peer.latency = roundTrips.timeouts.call;
      roundTrips.unreachable(id);
      this.#host.unreachable(id);
    }
    this.#pump(id);
  }
}

const isSameReport = (a: Report, b: Report): boolean =>
  a.level === b.level &&
  a.checkpoint === b.checkpoint &&
  a.confirmed === b.confirmed &&
  a.paged === b.paged &&
  a.pinned === b.pinned &&
  a.pairs === b.pairs &&
  a.quorumMs === b.quorumMs &&
  a.sleep === b.sleep &&
  a.roundTripMs === b.roundTripMs;

/** Whether a leader sends the message to all, and needs responses only from a majority. */
const isForMany = (message: Message): boolean =>
  message.type === 'append' || (message.type === 'heartbeat' && !message.quiesce);

/** Dequeues the messages for one call. */
function take(peer: Peer): Message[] {
  let bytes = 0;
  let count = 0;
  for (; count < peer.waiting.length && (count === 0 || bytes < MAX_CALL_BYTES); count++) {
    const message = peer.waiting[count]!;
    if (message.type === 'append') for (const entry of message.entries) bytes += entry.data.length;
  }
  const taken = peer.waiting.splice(0, count);
  peer.hurried &&= peer.waiting.length > 0;
  return taken;
}
