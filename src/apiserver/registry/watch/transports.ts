/** The connections over which a watch reaches its client: chunked HTTP or a WebSocket. */

import { sleep } from '../../../util/delay.ts';
import { isolateMemory } from '../../../util/memory-budget.ts';
import { gzipMember, StoredGzip } from '../../request/gzip-source.ts';

/** The runtime copies each write, so this is what a client that stops reading holds of its own. */
export const SLICE_BYTES = 64 << 10;
const MAX_POLL_MS = 500;
/** The length that precedes each event of a protobuf stream. */
const LENGTH_BYTES = 4;

export interface WatchTransport {
  /** Most bytes for one write. */
  readonly sliceBytes: number;
  /** Resolves when the client can take more. */
  write(bytes: Uint8Array): Promise<void>;
  close(): void;
  /** Ends the response so that the client sees a failure. */
  abort(): void;
}

export class HttpTransport implements WatchTransport {
  readonly sliceBytes = SLICE_BYTES;
  readonly #writer: WritableStreamDefaultWriter;

  constructor(writable: WritableStream) {
    this.#writer = writable.getWriter();
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#writer.write(bytes);
  }

  close(): void {
    this.#writer.close().catch(() => undefined);
  }

  abort(): void {
    this.#writer.abort(new Error('the client stopped reading its watch')).catch(() => undefined);
  }
}

export class GzipTransport extends HttpTransport {
  override write(bytes: Uint8Array): Promise<void> {
    return super.write(gzipMember(bytes));
  }
}

/** Any write puts bytes on the wire, even an empty one. */
export class StoredGzipTransport extends HttpTransport {
  readonly #gzip = new StoredGzip();

  override write(bytes: Uint8Array): Promise<void> {
    return super.write(this.#gzip.encode(bytes));
  }

  override close(): void {
    super.write(this.#gzip.end()).catch(() => undefined);
    super.close();
  }
}

export class WebSocketTransport implements WatchTransport {
  /** A message holds whole events. */
  readonly sliceBytes = Infinity;
  readonly #socket: WebSocket;
  readonly #text: boolean;

  constructor(socket: WebSocket, text: boolean) {
    this.#socket = socket;
    this.#text = text;
  }

  async write(bytes: Uint8Array): Promise<void> {
    const copy = await isolateMemory.reserve(bytes.length);
    try {
      this.#send(bytes);
      // A WebSocket has no drain event.
      for (let ms = 1; this.#isCongested(); ms = Math.min(2 * ms, MAX_POLL_MS)) await sleep(ms);
    } finally {
      copy.release();
    }
  }

  close(code = 1000): void {
    if (this.#socket.readyState === WebSocket.OPEN) this.#socket.close(code);
  }

  abort(): void {
    this.close(1013);
  }

  /** As upstream, sends each event as one message, without the newline or the length that delimits it in a stream. */
  #send(bytes: Uint8Array): void {
    const events = this.#text ? new TextDecoder().decode(bytes).split('\n') : protobufEvents(bytes);
    for (const event of events) if (event.length > 0) this.#socket.send(event);
  }

  #isCongested(): boolean {
    return this.#socket.readyState === WebSocket.OPEN && this.#socket.bufferedAmount > SLICE_BYTES;
  }
}

function* protobufEvents(frames: Uint8Array): Iterable<Uint8Array> {
  const view = new DataView(frames.buffer, frames.byteOffset, frames.length);
  for (let at = 0; at < frames.length;) {
    const start = at + LENGTH_BYTES;
    at = start + view.getUint32(at);
    yield frames.subarray(start, at);
  }
}
