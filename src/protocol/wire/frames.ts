import { Writer } from './bytes.ts';

/** A frame with more bytes takes in nothing more; the platform takes 32 MiB. */
const FULL_FRAME = 1 << 20;

/** What waits to be sent over a WebSocket, in as few frames as may be. */
export class Frames {
  #full: Uint8Array[] = [];
  #open: Writer | undefined;

  /** The frame to write the next message to, which takes about so many bytes. */
  open(bytes: number): Writer {
    if (this.#open !== undefined && this.#open.length > FULL_FRAME) this.#close(this.#open);
    this.#open ??= new Writer(bytes);
    return this.#open;
  }

  take(): Uint8Array[] {
    if (this.#open !== undefined) this.#close(this.#open);
    const frames = this.#full;
    this.#full = [];
    return frames;
  }

  #close(frame: Writer): void {
    this.#full.push(frame.finish());
    this.#open = undefined;
  }
}

/** Messages that one event gives rise to are written by promise jobs in a row: after them is soon enough. */
const afterJobs = (work: () => void): void => void Promise.resolve().then().then(work);

/** Sends frames; the messages of one event share one. */
export class FrameSender {
  readonly #socket: Pick<WebSocket, 'send'>;
  readonly #frames = new Frames();
  #flushing = false;

  constructor(socket: Pick<WebSocket, 'send'>) {
    this.#socket = socket;
  }

  /** As {@link Frames.open}; what is written at once is sent by itself. */
  open(bytes: number): Writer {
    if (!this.#flushing) {
      this.#flushing = true;
      afterJobs(() => this.#flush());
    }
    return this.#frames.open(bytes);
  }

  #flush(): void {
    this.#flushing = false;
    try {
      for (const frame of this.#frames.take()) this.#socket.send(frame);
    } catch {
      // The other side has gone and waits no longer.
    }
  }
}

export function closeQuietly(socket: WebSocket, code: number, reason: string): void {
  try {
    socket.close(code, reason);
  } catch {
    // Closed already.
  }
}
