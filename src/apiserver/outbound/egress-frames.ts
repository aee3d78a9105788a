/**
 * The body of a framed response of the egress service: a head, data and an end, or a failure, with pings between them.
 * A frame is its type, its length in four bytes, and its payload.
 */
export const FRAME = { ping: 0, head: 1, data: 2, end: 3, failure: 4 } as const;

/** The payload of a head, as JSON. */
export interface PeerHead {
  status: number;
  headers: [name: string, value: string][];
}

export interface Frame {
  type: number;
  payload: Uint8Array;
}

const PREFIX_BYTES = 5;
const MAX_PAYLOAD_BYTES = 1 << 20;
const BROKEN = 'the connection to the egress service ended early';

export function encodeFrame(type: number, payload: Uint8Array = new Uint8Array()): Uint8Array {
  const frame = new Uint8Array(PREFIX_BYTES + payload.length);
  frame[0] = type;
  new DataView(frame.buffer).setUint32(1, payload.length);
  frame.set(payload, PREFIX_BYTES);
  return frame;
}

export class FrameReader {
  readonly #source: ReadableStreamDefaultReader<Uint8Array>;
  #unread: Uint8Array = new Uint8Array();

  constructor(body: ReadableStream<Uint8Array>) {
    this.#source = body.getReader();
  }

  /** Skips pings. Throws if the body ends first. */
  async next(): Promise<Frame> {
    for (;;) {
      const prefix = await this.#take(PREFIX_BYTES);
      const view = new DataView(prefix.buffer, prefix.byteOffset);
      const [type, length] = [view.getUint8(0), view.getUint32(1)];
      if (type > FRAME.failure || length > MAX_PAYLOAD_BYTES)
        throw new Error("the egress service's response was changed on its way");
      const payload = await this.#take(length);
      if (type !== FRAME.ping) return { type, payload };
    }
  }

  /**
   * The peer's body, after its head. It fails unless the service confirms its end. The runtime takes a response's length
   * from its stream, and a FixedLengthStream could not be piped into another.
   */
  body(expectedLength?: number): ReadableStream<Uint8Array> {
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const { type, payload } = await this.next();
      if (type === FRAME.data) return controller.enqueue(payload);
      if (type !== FRAME.end) throw new Error('unexpected EOF');
      // Reading to the end keeps the connection for the next call.
      await this.#source.read();
      controller.close();
    };
    const source = { pull, cancel: () => this.cancel(), ...(expectedLength !== undefined && { expectedLength }) };
    return new ReadableStream(source, { highWaterMark: 0 });
  }

  cancel(): Promise<void> {
    return this.#source.cancel().catch(() => undefined);
  }

  async #take(length: number): Promise<Uint8Array> {
    const taken = new Uint8Array(length);
    for (let filled = 0; filled < length;) {
      if (this.#unread.length === 0) this.#unread = await this.#read();
      const part = this.#unread.subarray(0, length - filled);
      taken.set(part, filled);
      filled += part.length;
      this.#unread = this.#unread.subarray(part.length);
    }
    return taken;
  }

  async #read(): Promise<Uint8Array> {
    const { done, value } = await this.#source.read().catch((cause: unknown) => {
      throw new Error(BROKEN, { cause });
    });
    if (done) throw new Error(BROKEN);
    return value;
  }
}
