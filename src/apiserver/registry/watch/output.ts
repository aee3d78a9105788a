/** Writes a watch's bytes in order. If the client stops reading and the memory is needed, they are dropped. */
import { isolateMemory, MemoryExhaustedError, type Reservation } from '../../../util/memory-budget.ts';
import { settledElsewhere } from '../../../util/settled-elsewhere.ts';
import type { Encoded } from './encoded-events.ts';
import { SLICE_BYTES, type WatchTransport } from './transports.ts';

/** One run of writes. An idle watch has none. */
export class WatchOutput {
  readonly #transport: WatchTransport;
  readonly #queue: Encoded[] = [];
  readonly #result = settledElsewhere();
  /** Counts the transport's copy of a slice. */
  readonly #memory: Reservation = isolateMemory.charge(0, 'page');
  #offset = 0;
  #state: 'writing' | 'written' | 'dropped' = 'writing';

  /** `parts` must not be empty. */
  constructor(transport: WatchTransport, parts: readonly Encoded[]) {
    this.#transport = transport;
    this.append(parts);
    this.#write();
  }

  /** Rejects if bytes were dropped, possibly within an event. */
  get written(): Promise<void> {
    return this.#result.promise;
  }

  /** False if the run has completed. After a drop the parts are discarded, since they would follow a gap. */
  append(parts: readonly Encoded[]): boolean {
    if (this.#state !== 'writing') return this.#state === 'dropped';
    for (const part of parts) part.hold();
    this.#queue.push(...parts);
    return true;
  }

  /** Does no I/O, so any request may call it. */
  drop(reason: unknown): void {
    this.#state = 'dropped';
    for (const part of this.#queue.splice(0)) part.release();
    this.#memory.release();
    this.#result.reject(reason);
  }

  #write(): void {
    const { bytes } = this.#queue[0]!;
    const { sliceBytes } = this.#transport;
    const slice = bytes.length <= sliceBytes ? bytes : bytes.subarray(this.#offset, this.#offset + sliceBytes);
    this.#offset += slice.length;
    this.#memory.resize(Math.min(slice.length, SLICE_BYTES));
    this.#memory.stalled(() => this.drop(new MemoryExhaustedError()));
    this.#transport.write(slice).then(
      () => this.#next(),
      (error) => this.drop(error),
    );
  }

  #next(): void {
    const [part] = this.#queue;
    if (part === undefined) return;
    if (this.#offset < part.bytes.length) part.renew();
    else {
      this.#queue.shift()?.release();
      this.#offset = 0;
    }
    if (this.#queue.length > 0) this.#write();
    else {
      this.#state = 'written';
      this.#memory.release();
      this.#result.resolve();
    }
  }
}
