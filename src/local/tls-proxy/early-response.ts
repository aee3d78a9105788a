import type { Socket } from 'node:net';

/**
 * When the Worker responds without reading the whole body, workerd closes the connection, and Node.js would discard the
 * response at the next failed write. So write errors are ignored: a read reports the close.
 */
export function ignoreWriteErrors(socket: Socket): void {
  const [write, writev] = [socket._write.bind(socket), socket._writev!.bind(socket)];
  socket._write = (chunk, encoding, done) => write(chunk, encoding, () => done());
  socket._writev = (chunks, done) => writev(chunks, () => done());
}
