/** The frames of one watch stream on their way to the reader, under the memory budget. */

import { FRAME_BYTES, WATCH_WINDOW } from '../../protocol/wire/watch.ts';
import { sleep } from '../../util/delay.ts';
import { type MemoryBudget, MemoryExhaustedError, type Reservation } from '../../util/memory-budget.ts';

/** This much is accepted even when the budget is full, so that small events never wait for large ones. */
const SMALL_BYTES = 8 << 10;
/** A frame and its encoding for the client exist at the same time. */
const COPIES = 2;
/** Under memory pressure, how long frames wait for the reader, and reserved memory for the replica. */
const READER_GRACE_MS = 500;
const REPLICA_GRACE_MS = 5_000;

/**
 * Thousands of idle watches cannot each reserve a credit window. A window is reserved only while data flows; a frame that
 * finds no memory is dropped, and read again from the cursor once there is some.
 */
export class WatchInbox {
  readonly #budget: MemoryBudget;
  #frames: Uint8Array[] = [];
  #memory: Reservation | undefined;
  /** Bytes in `#frames`, with the reader, and reserved for frames to come. */
  #queued = 0;
  #taken = 0;
  #expected = 0;
  #lastFrame = 0;
  #closed = false;
  /** Frames were dropped, so the stream's later ones are of no use. */
  hasGap = false;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  get isEmpty(): boolean {
    return this.#frames.length === 0;
  }

  /** Whether the last frame suggests that the replica has more. */
  get isBusy(): boolean {
    return this.#lastFrame >= FRAME_BYTES / 2;
  }

  push(frame: Uint8Array): void {
    if (this.hasGap) return;
    this.#lastFrame = frame.length;
    if (this.#expected === 0 && this.#queued + frame.length > SMALL_BYTES && !this.#hasRoom(frame.length)) {
      this.hasGap = true;
      return;
    }
    this.#frames.push(frame);
    this.#queued += frame.length;
    this.#expected = this.isBusy ? Math.max(0, this.#expected - frame.length) : 0;
    this.#account();
  }

  /** About one full frame's worth. It counts until {@link consumed}. */
  take(): Uint8Array[] {
    let count = 0;
    while (count < this.#frames.length && this.#taken < FRAME_BYTES / 2) this.#taken += this.#frames[count++]!.length;
    this.#queued -= this.#taken;
    this.#account();
    return this.#frames.splice(0, count);
  }

  consumed(): void {
    this.#taken = 0;
    this.#account();
  }

  /** Reserves memory for what the replica will send for more credit, if that needs no wait. */
  tryExpect(): boolean {
    if (!this.#hasRoom(Math.max(0, this.#window() - this.#expected))) return false;
    this.#expected = this.#window();
    this.#account();
    return true;
  }

  /** As {@link tryExpect}, but queues until it succeeds or is closed. The inbox must be empty. */
  async expect(): Promise<void> {
    this.#expected = 0;
    this.#account();
    while (!this.#closed && this.#expected === 0) {
      try {
        const granted = await this.#budget.reserve(COPIES * this.#window(), { kind: 'page' });
        this.#expected = this.#window();
        this.#account();
        granted.release();
      } catch (error) {
        if (!(error instanceof MemoryExhaustedError)) throw error;
        await sleep(READER_GRACE_MS);
      }
    }
  }

  close(): void {
    this.#closed = true;
    this.#drop();
  }

  #window(): number {
    return Math.max(this.#lastFrame, this.isBusy ? WATCH_WINDOW : SMALL_BYTES);
  }

  #hasRoom(bytes: number): boolean {
    const probe = this.#budget.tryReserve(COPIES * bytes, 'page');
    probe?.release();
    return probe !== undefined;
  }

  #account(): void {
    const bytes = this.#closed ? 0 : COPIES * (this.#queued + this.#expected) + this.#taken;
    if (bytes === 0) {
      this.#memory?.release();
      this.#memory = undefined;
      return;
    }
    this.#memory ??= this.#budget.charge(0, 'page');
    this.#memory.resize(bytes);
    this.#memory.stalled(() => this.#drop(), this.#taken > 0 ? READER_GRACE_MS : REPLICA_GRACE_MS);
  }

  #drop(): void {
    this.hasGap ||= this.#frames.length > 0;
    this.#frames = [];
    this.#queued = this.#taken = this.#expected = 0;
    this.#account();
  }
}
