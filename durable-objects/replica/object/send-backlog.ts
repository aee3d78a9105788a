/** Counts the frames that a replica's watch sockets have queued but not transmitted against the memory budget. */
import type { MemoryBudget, Reservation } from '../../../src/util/memory-budget.ts';

/** A smaller backlog is not measured, and is allowed even when the budget is full. */
const SMALL_BYTES = 64 << 10;
const SHARE = 1 / 6;
/** A Worker reads its sockets whatever its clients do, so one that takes nothing for this long is unreachable. */
const STUCK_MS = 10_000;

export class SendBacklog {
  readonly #budget: MemoryBudget;
  readonly #memory: Reservation;
  /** An upper bound of each socket's queue, and when it last shrank. */
  readonly #queues = new Map<WebSocket, { bytes: number; movedAt: number }>();
  #bytes = 0;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
    this.#memory = budget.charge(0);
  }

  /** Whether {@link measure} is due. */
  get isLarge(): boolean {
    return this.#bytes > SMALL_BYTES;
  }

  get isFull(): boolean {
    const { limit } = this.#budget;
    return this.isLarge && (this.#bytes >= limit * SHARE || this.#budget.usage.reserved >= limit);
  }

  add(socket: WebSocket, bytes: number): void {
    const queue = this.#queues.get(socket) ?? { bytes: 0, movedAt: Infinity };
    this.#queues.set(socket, queue);
    queue.bytes += bytes;
    this.#adjust(bytes);
  }

  delete(socket: WebSocket): void {
    this.#adjust(-(this.#queues.get(socket)?.bytes ?? 0));
    this.#queues.delete(socket);
  }

  /** Releases what has been transmitted. Returns the sockets that are stuck. */
  measure(now: number): WebSocket[] {
    const stuck: WebSocket[] = [];
    for (const [socket, queue] of this.#queues) {
      const bytes = socket.bufferedAmount ?? 0;
      queue.movedAt = bytes < queue.bytes ? now : Math.min(now, queue.movedAt);
      this.#adjust(bytes - queue.bytes);
      queue.bytes = bytes;
      if (bytes === 0) this.#queues.delete(socket);
      else if (now - queue.movedAt >= STUCK_MS) stuck.push(socket);
    }
    return stuck;
  }

  #adjust(change: number): void {
    this.#bytes += change;
    if (this.isLarge || this.#memory.bytes > 0) this.#memory.resize(this.isLarge ? this.#bytes : 0);
  }
}
