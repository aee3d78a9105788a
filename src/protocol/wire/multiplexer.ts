/**
 * Carries many byte streams over one WebSocket. A frame is a type byte, a 32-bit stream id and a payload. A sender may have
 * as many bytes unread as the receiver has granted, so a stalled stream blocks no other and holds bounded memory.
 */

import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import type { CallOptions } from '../services/tunnel.ts';

const TYPES = ['open', 'head', 'data', 'end', 'reset', 'credit', 'ack'] as const;
type FrameType = (typeof TYPES)[number];

const HEADER_BYTES = 5;
const MAX_DATA_BYTES = 64 << 10;
/** Counted for each data frame, so that tiny frames cannot hold more memory than the window. */
const FRAME_COST = 128;
export const INITIAL_WINDOW = 32 << 10;
const MAX_WINDOW = 1 << 20;
/** What the windows of all streams in an isolate or process may grow by together. */
const MAX_GROWTH = 8 << 20;
/** The streams of applications leave the other half to logs and webhooks. */
const APPLICATION_GROWTH = MAX_GROWTH / 2;
let growth = 0;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class ProtocolError extends Error {}

type Send = (type: FrameType, payload?: Uint8Array) => void;

/** One exchange. Each direction ends by itself; `reset` ends both. */
export class Stream {
  /** The peer's head. Rejects if the stream is reset first. */
  readonly head: Promise<unknown>;
  /** Aborted when the stream is reset. */
  readonly signal: AbortSignal;
  readonly body: ReadableStream<Uint8Array>;
  readonly #send: Send;
  readonly #onFinish: () => void;
  readonly #maxGrowth: number;
  readonly #head = Promise.withResolvers<unknown>();
  readonly #abort = new AbortController();
  readonly #received: Uint8Array[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #window = INITIAL_WINDOW;
  /** What the peer may still send. */
  #granted = INITIAL_WINDOW;
  /** Read, but not yet granted again. */
  #consumed = 0;
  /** What this end may still send. */
  #credit = INITIAL_WINDOW;
  #receivedEnd = false;
  #readEnd = false;
  #sentEnd = false;
  #finished = false;
  #wakeReader: (() => void) | undefined;
  #wakeWriter: (() => void) | undefined;

  constructor(send: Send, onFinish: () => void, maxGrowth: number) {
    this.#maxGrowth = maxGrowth;
    this.#send = send;
    this.#onFinish = onFinish;
    this.head = this.#head.promise;
    this.head.catch(() => undefined);
    this.signal = this.#abort.signal;
    this.body = new ReadableStream(
      { pull: (controller) => this.#pull(controller), cancel: () => this.reset('context canceled') },
      { highWaterMark: 0 },
    );
  }

  /** Tells the peer that this end is alive, though it has no head yet. */
  acknowledge(): void {
    if (!this.#finished) this.#send('ack');
  }

  sendHead(head: object): void {
    if (!this.#finished) this.#send('head', jsonBytes(head));
  }

  /** Sends the chunks as the peer grants credit, then ends this direction. A failure of the source resets the stream. */
  async sendBody(source: AsyncIterable<Uint8Array> | null): Promise<void> {
    try {
      for await (const chunk of source ?? []) await this.#write(chunk);
      this.signal.throwIfAborted();
      this.#send('end');
      this.#sentEnd = true;
      if (this.#readEnd) this.#finish();
    } catch {
      this.reset('unexpected EOF');
    }
  }

  reset(reason: string): void {
    if (this.#finished) return;
    this.#send('reset', encoder.encode(reason));
    this.fail(reason);
  }

  /** Unless it has finished by then. */
  resetIn(ms: number, reason: string): void {
    if (!this.#finished) this.#timer = setTimeout(() => this.reset(reason), Math.max(0, ms));
  }

  /** Ends the stream without telling the peer. */
  fail(reason: string): void {
    if (this.#finished) return;
    const error = new Error(reason);
    this.#finish();
    // A complete body stays readable: a peer may respond without reading all of the request.
    if (!this.#receivedEnd) this.#received.length = 0;
    this.#head.reject(error);
    this.#abort.abort(error);
    this.#wakeReader?.();
    this.#wakeWriter?.();
  }

  receive(type: FrameType, payload: Uint8Array): void {
    if (type === 'head') this.#head.resolve(parseHead(payload));
    else if (type === 'reset') this.fail(decoder.decode(payload.subarray(0, 1024)));
    else if (type === 'end') this.#receivedEnd = true;
    else if (type === 'credit') this.#credit += uint32(payload, 0);
    else if (type === 'data') {
      this.#granted -= payload.length + FRAME_COST;
      if (this.#granted < 0 || payload.length === 0) throw new ProtocolError('data beyond the window');
      this.#received.push(payload);
    }
    (type === 'credit' ? this.#wakeWriter : this.#wakeReader)?.();
  }

  async #write(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length;) {
      while (this.#credit <= FRAME_COST && !this.#finished)
        await new Promise<void>((resolve) => (this.#wakeWriter = resolve));
      this.signal.throwIfAborted();
      const part = chunk.subarray(at, at + Math.min(MAX_DATA_BYTES, this.#credit - FRAME_COST));
      this.#credit -= part.length + FRAME_COST;
      at += part.length;
      this.#send('data', part);
    }
  }

  async #pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    while (this.#received.length === 0 && !this.#receivedEnd) {
      this.signal.throwIfAborted();
      await new Promise<void>((resolve) => (this.#wakeReader = resolve));
    }
    const chunk = this.#received.shift();
    if (chunk !== undefined) {
      this.#grant(chunk.length + FRAME_COST);
      return controller.enqueue(chunk);
    }
    controller.close();
    this.#readEnd = true;
    if (this.#sentEnd) this.#finish();
  }

  /** Returns credit by half windows. The window doubles while the reader keeps up, which hides a long round trip. */
  #grant(bytes: number): void {
    this.#consumed += bytes;
    if (this.#consumed < this.#window / 2 || this.#receivedEnd || this.#finished) return;
    const grows = this.#received.length === 0 && this.#window < MAX_WINDOW && growth + this.#window <= this.#maxGrowth;
    const extra = grows ? this.#window : 0;
    const payload = new Uint8Array(4);
    new DataView(payload.buffer).setUint32(0, this.#consumed + extra);
    growth += extra;
    this.#window += extra;
    this.#granted += this.#consumed + extra;
    this.#consumed = 0;
    this.#send('credit', payload);
  }

  #finish(): void {
    if (this.#finished) return;
    this.#finished = true;
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    growth -= this.#window - INITIAL_WINDOW;
    this.#onFinish();
  }
}

/** One end of a connection. Only an end with `accept` takes streams. */
export class Multiplexer {
  /** Called when the last open stream has ended. */
  onIdle: (() => void) | undefined;
  readonly #streams = new Map<number, Stream>();
  readonly #transmit: (frame: Uint8Array) => void;
  readonly #accept: ((stream: Stream, head: unknown) => void) | undefined;
  /** Random, so that frames for an instance from before hibernation match no stream. */
  #nextId = crypto.getRandomValues(new Uint32Array(1))[0]!;

  constructor(transmit: (frame: Uint8Array) => void, accept?: (stream: Stream, head: unknown) => void) {
    this.#transmit = transmit;
    this.#accept = accept;
  }

  get size(): number {
    return this.#streams.size;
  }

  open(head: object, onFinish?: () => void): Stream {
    this.#nextId = (this.#nextId + 1) >>> 0;
    const stream = this.#add(this.#nextId, head, onFinish);
    this.#send(this.#nextId, 'open', jsonBytes(head));
    return stream;
  }

  /** Throws ProtocolError, after which the connection must be closed. */
  receive(frame: Uint8Array): void {
    const [id, type, payload] = [uint32(frame, 1), TYPES[frame[0]!], frame.subarray(HEADER_BYTES)];
    if (type === undefined) throw new ProtocolError(`unknown frame type ${frame[0]}`);
    if (type === 'open') this.#opened(id, payload);
    else this.#streams.get(id)?.receive(type, payload);
  }

  #opened(id: number, payload: Uint8Array): void {
    if (this.#accept === undefined || this.#streams.has(id)) throw new ProtocolError('unexpected stream');
    const head = parseHead(payload);
    this.#accept(this.#add(id, head), head);
  }

  close(reason: string): void {
    for (const stream of [...this.#streams.values()]) stream.fail(reason);
  }

  #add(id: number, head: unknown, onFinish?: () => void): Stream {
    const stream = new Stream(
      (type, payload) => this.#send(id, type, payload),
      () => {
        this.#remove(id);
        onFinish?.();
      },
      (head as CallOptions | null)?.application ? APPLICATION_GROWTH : MAX_GROWTH,
    );
    this.#streams.set(id, stream);
    return stream;
  }

  #remove(id: number): void {
    this.#streams.delete(id);
    if (this.#streams.size === 0) this.onIdle?.();
  }

  #send(id: number, type: FrameType, payload: Uint8Array = new Uint8Array()): void {
    const frame = new Uint8Array(HEADER_BYTES + payload.length);
    frame[0] = TYPES.indexOf(type);
    new DataView(frame.buffer).setUint32(1, id);
    frame.set(payload, HEADER_BYTES);
    this.#transmit(frame);
  }
}

function uint32(bytes: Uint8Array, at: number): number {
  if (bytes.length < at + 4) throw new ProtocolError('truncated frame');
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(at);
}

function parseHead(payload: Uint8Array): unknown {
  try {
    return parseJsonBytes(payload);
  } catch {
    throw new ProtocolError('a head is not JSON');
  }
}
