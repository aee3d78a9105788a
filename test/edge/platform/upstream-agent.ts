import { Agent, type ClientRequestArgs } from 'node:http';
import type { Duplex } from 'node:stream';

/** Well below the 5 s after which workerd closes an idle connection. */
const IDLE_MS = 1000;

/**
 * Connections to workerd. When a Worker responds without reading the whole body, workerd closes the connection, and
 * Node.js would discard the response at the next failed write. So write errors are ignored: a read reports the close.
 */
export class UpstreamAgent extends Agent {
  constructor() {
    super({ keepAlive: true, timeout: IDLE_MS });
  }

  override createConnection(options: ClientRequestArgs): Duplex {
    const socket = super.createConnection(options)!;
    const [write, writev] = [socket._write.bind(socket), socket._writev!.bind(socket)];
    socket._write = (chunk, encoding, done) => write(chunk, encoding, () => done());
    socket._writev = (chunks, done) => writev(chunks, () => done());
    return socket;
  }
}
