/**
 * Carries requests and TCP connections between a node and its host, over the container's standard input and output. So
 * neither needs an address of the other, wherever the engine runs. The frames are the tunnel's, each after its length.
 */
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { Readable, type Writable } from 'node:stream';
import { Multiplexer, ProtocolError, type Stream } from '../../protocol/wire/multiplexer.ts';
import type { Endpoint } from './protocol.ts';

const LENGTH_BYTES = 4;
const MAX_FRAME_BYTES = 1 << 17;
const MAX_CONNECTIONS = 5_000;
const SOCKET_OPTIONS = { noDelay: true, allowHalfOpen: true };

export function splice(stream: Stream, input: Readable, output: Writable): void {
  const destroy = (): void => {
    input.destroy();
    output.destroy();
  };
  for (const end of [input, output]) end.on('error', () => stream.reset('the connection is lost'));
  stream.signal.addEventListener('abort', destroy);
  void stream.sendBody(input.iterator({ destroyOnReturn: false }));
  Readable.from(stream.body, { highWaterMark: 1 }).on('error', destroy).pipe(output);
}

export function spliceTo(stream: Stream, endpoint: Endpoint): void {
  const socket = connect({ ...endpoint, ...SOCKET_OPTIONS });
  splice(stream, socket, socket);
}

const framesTo =
  (output: Writable) =>
  (frame: Uint8Array): void => {
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(frame.length);
    if (output.writable) output.write(Buffer.concat([length, frame]));
  };

/** Resolves when the input ends or breaks the protocol. All connections are closed then. */
async function receiveFrames(input: Readable, multiplexer: Multiplexer): Promise<void> {
  let pending: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of input) {
      pending = pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);
      while (pending.length >= LENGTH_BYTES) {
        const end = LENGTH_BYTES + pending.readUInt32BE();
        if (end > MAX_FRAME_BYTES) throw new ProtocolError('a frame is too long');
        if (pending.length < end) break;
        multiplexer.receive(pending.subarray(LENGTH_BYTES, end));
        pending = pending.subarray(end);
      }
    }
  } catch {
    // The container ends with its input, and its host then starts another.
  }
  multiplexer.close('the relay has ended');
}

/** One end of the relay, which opens streams with heads of the type `Request`. */
export class Relay<Request extends object> {
  /** Resolves when the other end is gone. */
  readonly ended: Promise<void>;
  readonly #multiplexer: Multiplexer;
  readonly #listeners = new Set<Server>();

  constructor(input: Readable, output: Writable, accept: (stream: Stream, head: unknown) => void) {
    this.#multiplexer = new Multiplexer(framesTo(output), accept);
    const broken = new Promise<void>((resolve) => output.on('error', () => resolve()));
    this.ended = Promise.race([receiveFrames(input, this.#multiplexer), broken]).then(() => {
      for (const listener of this.#listeners) listener.close();
    });
  }

  get isFull(): boolean {
    return this.#multiplexer.size > MAX_CONNECTIONS;
  }

  open(request: Request): Stream {
    return this.#multiplexer.open(request);
  }

  /** Each connection to `endpoint` becomes a stream with this request, until the relay ends. */
  async listen(endpoint: Endpoint, request: Request): Promise<Server> {
    const listener = createServer(SOCKET_OPTIONS, (socket) =>
      this.isFull ? socket.destroy() : splice(this.open(request), socket, socket),
    );
    await once(listener.listen(endpoint), 'listening');
    this.#listeners.add(listener);
    // A connection that cannot be accepted, as for lack of descriptors, must not end the process.
    return listener.on('error', () => {}).on('close', () => this.#listeners.delete(listener));
  }
}
