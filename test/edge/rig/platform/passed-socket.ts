/** Latency, faults and billing for a client's WebSocket that the Worker has passed on to an object. */
import type { Duplex } from 'node:stream';
import type { Fault, Usage } from '../model.ts';

export interface Path {
  oneWayMs(): number;
  fault(): Fault['kind'] | undefined;
  /** Bytes in flight in each direction, beyond which the sender is paused. */
  windowBytes(): number;
}

/** Keeps the order, and passes backpressure on. */
export function forward(from: Duplex, to: Duplex, path: Path): void {
  const queue: { due: number; chunk: Buffer | undefined }[] = [];
  let bytes = 0;
  let hasGap = false;
  let timer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    clearTimeout(timer);
    if (!to.writable) [queue.length, bytes] = [0, 0];
    while (queue.length > 0 && queue[0]!.due <= Date.now() && !to.writableNeedDrain) {
      const { chunk } = queue.shift()!;
      bytes -= chunk?.length ?? 0;
      if (chunk === undefined) to.end();
      else to.write(chunk);
    }
    if (queue.length > 0 && !to.writableNeedDrain)
      timer = setTimeout(flush, Math.max(0, queue[0]!.due - Date.now())).unref();
    if (bytes >= path.windowBytes()) from.pause();
    else from.resume();
  };
  const enqueue = (chunk?: Buffer): void => {
    const fault = path.fault();
    hasGap ||= fault === 'silent';
    if (fault === 'silent') return;
    if (hasGap || fault === 'retryable') for (const end of [from, to]) end.destroy();
    queue.push({ due: Date.now() + path.oneWayMs(), chunk });
    bytes += chunk?.length ?? 0;
    flush();
  };
  // What is in flight arrives before the close.
  from.on('data', enqueue);
  for (const event of ['end', 'close']) from.once(event, () => enqueue());
  to.on('drain', flush).on('close', flush);
}

/** Finds the last frame of each data message in a WebSocket's bytes. */
class MessageCounter {
  #header: number[] = [];
  #payloadLeft = 0;

  count(chunk: Buffer): number {
    let messages = 0;
    for (let at = 0; at < chunk.length;) {
      const skipped = Math.min(this.#payloadLeft, chunk.length - at);
      this.#payloadLeft -= skipped;
      at += skipped;
      if (at < chunk.length && this.#endsMessageHeader(chunk[at++]!)) messages++;
    }
    return messages;
  }

  #endsMessageHeader(byte: number): boolean {
    this.#header.push(byte);
    const [first = 0, second = 0, ...rest] = this.#header;
    const length = second & 0x7f;
    const lengthBytes = length === 127 ? 8 : length === 126 ? 2 : 0;
    if (this.#header.length < 2 + lengthBytes + (second & 0x80 ? 4 : 0)) return false;
    this.#payloadLeft = lengthBytes === 0 ? length : rest.slice(0, lengthBytes).reduce((sum, one) => sum * 256 + one);
    this.#header = [];
    return (first & 0x88) === 0x80;
  }
}

/** What no isolate can see: sockets that the runtime couples keep their object in memory, and its script gets no event. */
export class CoupledSockets {
  /** Open sockets by object. */
  readonly #open = new Map<string, number>();
  #usage = { objectMessages: 0, activeMs: 0 };
  #chargedUntil = Date.now();

  add(object: string, client: Duplex): void {
    this.#change(object, 1);
    client.once('close', () => this.#change(object, -1));
    const counter = new MessageCounter();
    client.on('data', (chunk: Buffer) => {
      this.#usage.objectMessages += counter.count(chunk);
    });
  }

  usage(): Partial<Usage> {
    const now = Date.now();
    this.#usage.activeMs += this.#open.size * (now - this.#chargedUntil);
    this.#chargedUntil = now;
    return this.#usage;
  }

  resetCounts(): void {
    [this.#usage, this.#chargedUntil] = [{ objectMessages: 0, activeMs: 0 }, Date.now()];
  }

  #change(object: string, by: number): void {
    this.usage();
    const count = (this.#open.get(object) ?? 0) + by;
    if (count > 0) this.#open.set(object, count);
    else this.#open.delete(object);
  }
}
