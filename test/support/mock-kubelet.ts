/** A kubelet on loopback. Its SPDY framing is written apart from the product's, so that each checks the other. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { Duplex } from 'node:stream';
import { constants, inflateSync } from 'node:zlib';
import { listen } from '../e2e/cli/run.ts';
import { authority } from './authority.ts';

export interface MockKubelet {
  server: ReturnType<typeof createServer>;
  port: number;
  /** The next upgrade, not yet answered. */
  nextUpgrade(): Promise<[IncomingMessage, Duplex, Buffer]>;
  close(): void;
}

export async function mockKubelet(): Promise<MockKubelet> {
  const server = createServer({ ...(await (await authority('kubelet')).issue(['127.0.0.1'])), allowHalfOpen: true });
  const sockets = new Set<Duplex>();
  server.on('secureConnection', (socket) => sockets.add(socket.on('error', () => undefined)));
  return {
    server,
    port: await listen(server),
    nextUpgrade: () => once(server, 'upgrade') as ReturnType<MockKubelet['nextUpgrade']>,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

export function acceptSpdy(socket: Duplex, protocol: string): void {
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: ${protocol}\r\n\r\n`,
  );
}

function spdyFrame(first: number, flags: number, body: Buffer): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt32BE(first);
  header.writeUInt32BE(body.length, 4);
  header[4] = flags;
  return Buffer.concat([header, body]);
}

const [SYN_STREAM, SYN_REPLY, RST_STREAM, PING] = [0x80030001, 0x80030002, 0x80030003, 0x80030006];
export const SPDY_PING: Buffer = spdyFrame(PING, 0, Buffer.of(0, 0, 0, 7));

/** The kubelet's end of exec over SPDY. */
export class SpdyCommand {
  /** Ids by stream type. */
  readonly streams = new Map<string, number>();
  readonly ended = new Set<string>();
  pings = 0;
  readonly #received = new Map<number, Buffer[]>();
  readonly #socket: Duplex;
  #headerBlocks = Buffer.alloc(0);

  constructor(socket: Duplex) {
    this.#socket = socket;
    acceptSpdy(socket, 'v4.channel.k8s.io');
    let bytes = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      while (bytes.length >= 8 && bytes.length >= 8 + bytes.readUIntBE(5, 3)) {
        const end = 8 + bytes.readUIntBE(5, 3);
        this.#receive(bytes.readUInt32BE(0), bytes[4]!, bytes.subarray(8, end));
        bytes = bytes.subarray(end);
      }
    });
  }

  input(type: string): Buffer {
    return Buffer.concat(this.#received.get(this.streams.get(type)!) ?? []);
  }

  send(type: string, bytes: Buffer | string): boolean {
    return this.#socket.write(spdyFrame(this.streams.get(type)!, 0, Buffer.from(bytes)));
  }

  /** Reports the status, resets every stream and closes, as containerd does. */
  finish(status: object): void {
    this.send('error', JSON.stringify(status));
    for (const id of this.streams.values())
      this.#socket.write(spdyFrame(RST_STREAM, 0, Buffer.of(0, 0, 0, id, 0, 0, 0, 5)));
    this.#socket.end();
  }

  #receive(first: number, flags: number, body: Buffer): void {
    if (first === PING) this.pings++;
    else if (first === SYN_STREAM) {
      this.#headerBlocks = Buffer.concat([this.#headerBlocks, body.subarray(10)]);
      const blocks = inflateSync(this.#headerBlocks, { finishFlush: constants.Z_SYNC_FLUSH });
      this.streams.set(blocks.subarray(blocks.lastIndexOf('streamtype') + 14).toString(), body.readUInt32BE(0));
      this.#socket.write(spdyFrame(SYN_REPLY, 0, body.subarray(0, 4)));
    } else {
      if (!this.#received.has(first)) this.#received.set(first, []);
      this.#received.get(first)!.push(body);
      for (const [type, id] of this.streams) if (id === first && flags === 1) this.ended.add(type);
    }
  }
}
