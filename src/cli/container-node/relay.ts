/**
 * Carries TCP connections from a node to the server, over the container's standard input and output. So the server opens
 * no port for its nodes, and they need no address of the host. The frames are the tunnel's, each after its length.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket, type TcpNetConnectOpts } from 'node:net';
import { Readable, type Writable } from 'node:stream';
import { Multiplexer, ProtocolError, type Stream } from '../../protocol/wire/multiplexer.ts';

const LENGTH_BYTES = 4;
const MAX_FRAME_BYTES = 1 << 17;
const MAX_CONNECTIONS = 5_000;
const SOCKET_OPTIONS = { noDelay: true, allowHalfOpen: true };

function splice(stream: Stream, socket: Socket): void {
  socket.on('error', () => stream.reset('the connection is lost'));
  stream.signal.addEventListener('abort', () => socket.destroy());
  void stream.sendBody(socket.iterator({ destroyOnReturn: false }));
  Readable.from(stream.body, { highWaterMark: 1 })
    .on('error', () => socket.destroy())
    .pipe(socket);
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

/** The host's end. Every connection leads to `server`, whatever the node asks for. */
export function serveRelay(input: Readable, output: Writable, server: TcpNetConnectOpts): void {
  const multiplexer: Multiplexer = new Multiplexer(framesTo(output), (stream) =>
    multiplexer.size > MAX_CONNECTIONS
      ? stream.reset('too many connections')
      : splice(stream, connect({ ...server, ...SOCKET_OPTIONS })),
  );
  void receiveFrames(input, multiplexer).then(() => output.destroy());
}

/** The node's end. `onEnd` is called when the host is gone. Resolves with the port. */
export async function openRelay(input: Readable, output: Writable, port: number, onEnd: () => void): Promise<number> {
  const multiplexer = new Multiplexer(framesTo(output));
  const listener = createServer(SOCKET_OPTIONS, (socket) => splice(multiplexer.open({}), socket));
  output.on('error', onEnd);
  void receiveFrames(input, multiplexer).then(() => {
    listener.close();
    onEnd();
  });
  await once(listener.listen(port, '127.0.0.1'), 'listening');
  return (listener.address() as AddressInfo).port;
}
