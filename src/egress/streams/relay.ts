/** Joins two connections with backpressure and half-close, and loses nothing that one of them sent before it closed. */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

export interface Sink {
  write(bytes: Buffer): void;
  end(): void;
}

export interface Outlet extends Sink {
  /** Bytes written and not yet sent. */
  backlog(): number;
}

interface Sides<T> {
  client: T;
  peer: T;
}

/** Given the output to each side, returns where the input from each side goes. An exception ends both connections. */
export type Translator = (to: Sides<Outlet>) => Sides<Sink>;

export const unchanged: Translator = ({ client, peer }) => ({ client: peer, peer: client });

/** Replies to pings are dropped beyond this backlog, or a side that never reads could fill the memory. */
export const MAX_REPLY_BACKLOG = 1 << 20;
/** How long connections stay open with nothing to deliver after one of them has ended. */
const LINGER_MS = 5 * 60_000;
/** Pause after each chunk that has nowhere to go. */
const DISCARD_PAUSE_MS = 10;

export function splice(clientSocket: Duplex, peerSocket: Duplex, translator: Translator = unchanged): void {
  const [client, peer] = [new Side(clientSocket), new Side(peerSocket)];
  const sides = [client, peer];
  const destroy = (): void => {
    for (const { socket } of sides) socket.destroy();
  };
  let linger: NodeJS.Timeout | undefined;
  const expire = (): void => (sides.some((side) => side.backlog() > 0) ? void linger?.refresh() : destroy());
  const guarded = (step: () => void): void => {
    for (const { socket } of sides) socket.cork();
    try {
      step();
    } catch {
      destroy();
    }
    for (const { socket } of sides) socket.uncork();
  };

  function pump(from: Side, sink: Sink, to: Side): void {
    const { socket } = from;
    const onData = (bytes: Buffer): void => {
      guarded(() => sink.write(bytes));
      if (to.isOpen) linger?.refresh();
      if (to.isOpen && !to.socket.writableNeedDrain) return;
      socket.pause();
      // Reading goes on: closing with input unread would reset the connection, and discard what is on its way out.
      if (!to.isOpen) setTimeout(() => socket.resume(), DISCARD_PAUSE_MS).unref();
    };
    const onEnd = (): void => {
      if (from.hasEnded) return;
      from.hasEnded = true;
      guarded(() => {
        // After a reset, what was read ahead is still in the buffer.
        const rest: Buffer | null = socket.off('data', onData).pause().read(socket.readableLength);
        if (rest !== null) sink.write(rest);
        sink.end();
      });
      if (to.hasEnded) for (const side of sides) side.end();
      linger ??= setTimeout(expire, LINGER_MS).unref();
    };
    const onClose = (): void => {
      onEnd();
      if (to.socket.destroyed) clearTimeout(linger);
    };
    for (const event of ['drain', 'finish', 'close']) to.socket.on(event, () => socket.resume());
    socket.on('data', onData).on('end', onEnd).on('close', onClose).resume();
    if (socket.destroyed) onClose();
    else if (socket.readableEnded) onEnd();
  }

  const from = translator({ client, peer });
  pump(client, from.client, peer);
  pump(peer, from.peer, client);
}

type Done = (error?: Error | null) => void;

class Side implements Outlet {
  readonly socket: Duplex;
  /** Whether its input has ended. */
  hasEnded = false;
  #writeFailed = false;

  constructor(socket: Duplex) {
    this.socket = socket;
    socket.allowHalfOpen = true;
    socket.setMaxListeners(20).on('error', () => socket.destroy());
    if (socket instanceof Socket) socket.setTimeout(0).setNoDelay().setKeepAlive(true, 30_000);
    this.#surviveWriteErrors();
  }

  get isOpen(): boolean {
    return this.socket.writable && !this.#writeFailed;
  }

  write(bytes: Buffer): void {
    if (this.isOpen && bytes.length > 0) this.socket.write(bytes);
  }

  end(): void {
    if (this.socket.writable) this.socket.end();
  }

  backlog(): number {
    return this.socket.destroyed ? 0 : this.socket.writableLength;
  }

  /** Node destroys a socket when a write fails, and with it the input that the kernel still holds. */
  #surviveWriteErrors(): void {
    const { socket } = this;
    const { _write, _writev, _final } = socket;
    const noting =
      (done: Done): Done =>
      (error) => {
        if (error) this.#writeFailed = true;
        done();
      };
    socket._write = (chunk, encoding, done) => _write.call(socket, chunk, encoding, noting(done));
    if (_writev) socket._writev = (chunks, done) => _writev.call(socket, chunks, noting(done));
    if (_final) socket._final = (done) => _final.call(socket, noting(done));
  }
}
