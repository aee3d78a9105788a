/** A finite response whose body is produced as the client reads it. */
import { isolateMemory } from '../../util/memory-budget.ts';

const TICK_MS = 500;
/** A client that reads nothing for this long is stalled, and after `IDLE_MS` its response is aborted. */
const STALL_MS = 1_000;
const IDLE_MS = 60_000;
/** Roughly what a stalled request holds after its source has given up all data. */
export const STALLED_BYTES = 32 << 10;

export interface BodySource {
  /** The next chunk, or undefined at the end. Calls do not overlap. */
  read(): Promise<Uint8Array | undefined>;
  close(): void;
  /** Bytes read so far, before compression. */
  readonly bytes: number;
}

export interface BodyOutcome {
  bytes: number;
  /** Why the body is incomplete. */
  error?: Error | undefined;
}

export class StreamedResponse extends Response {
  readonly transfer: Transfer;

  constructor(source: BodySource, init: ResponseInit, signal: AbortSignal) {
    const transfer = new Transfer(source, signal);
    super(transfer.stream, init);
    this.transfer = transfer;
  }
}

/** Calls back when a streamed body ends. For any other response, calls back at once without an outcome. */
export function afterBody(response: Response, callback: (outcome?: BodyOutcome) => void): void {
  if (response instanceof StreamedResponse) response.transfer.onEnd(callback);
  else callback();
}

/** Any failure errors the stream, so the runtime aborts the connection instead of ending the body. */
class Transfer {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #source: BodySource;
  readonly #endListeners: ((outcome: BodyOutcome) => void)[] = [];
  readonly #stallListeners: (() => void)[] = [];
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  #outcome: BodyOutcome | undefined;
  /** Undefined while the client waits for the source. */
  #idleMs: number | undefined = 0;

  constructor(source: BodySource, signal: AbortSignal) {
    this.#source = source;
    const leave = () => this.#end(new Error('the client disconnected'));
    const start = (controller: ReadableStreamDefaultController<Uint8Array>) => {
      this.#controller = controller;
    };
    this.stream = new ReadableStream({ start, pull: () => this.#pull(), cancel: leave }, { highWaterMark: 0 });
    const timer = setInterval(() => this.#tick(), TICK_MS);
    signal.addEventListener('abort', leave);
    this.onEnd(() => {
      clearInterval(timer);
      signal.removeEventListener('abort', leave);
    });
    this.onStall(() => this.onEnd(isolateMemory.charge(STALLED_BYTES).release));
    if (signal.aborted) leave();
  }

  onEnd(listener: (outcome: BodyOutcome) => void): void {
    if (this.#outcome === undefined) this.#endListeners.push(listener);
    else listener(this.#outcome);
  }

  /** Calls back the first time that the client stalls. */
  onStall(listener: () => void): void {
    this.#stallListeners.push(listener);
  }

  /** Ends the body without sending it. */
  discard(): void {
    this.#end();
  }

  abortAfter(milliseconds: number): void {
    const timer = setTimeout(() => this.#end(new Error('the request timed out')), Math.max(0, milliseconds));
    this.onEnd(() => clearTimeout(timer));
  }

  async #pull(): Promise<void> {
    this.#idleMs = undefined;
    try {
      const chunk = await this.#source.read();
      this.#idleMs = 0;
      if (chunk === undefined) this.#end();
      else if (this.#outcome === undefined) this.#controller.enqueue(chunk);
    } catch (error) {
      this.#end(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Counts ticks, not time: an isolate that was busy must not blame the client. */
  #tick(): void {
    if (this.#idleMs === undefined) return;
    this.#idleMs += TICK_MS;
    if (this.#idleMs >= STALL_MS) for (const listener of this.#stallListeners.splice(0)) listener();
    if (this.#idleMs > IDLE_MS) this.#end(new Error('the client stopped reading'));
  }

  #end(error?: Error): void {
    if (this.#outcome !== undefined) return;
    this.#outcome = { bytes: this.#source.bytes, error };
    this.#source.close();
    if (error === undefined) this.#controller.close();
    else this.#controller.error(error);
    for (const listener of this.#endListeners.splice(0)) listener(this.#outcome);
  }
}
