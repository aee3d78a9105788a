/** How long a turn lasts, and how long a read waits for one, at most. */
const LOCK_MS = 1_000;
/** Reads that may wait for their turn on one key; more go ahead without one. */
const MAX_WAITING = 1_000;

interface Queue {
  heldUntil: number;
  waiting: { resolve: () => void; deadline: number }[];
}

/**
 * Turns on keys: reads for a change without a version of its own are let through one after another, each once the one
 * before has proposed, so that concurrent changes of one record are not all but one in vain. Advisory: the condition of
 * the proposal still decides, and a turn that nobody gives back ends by itself.
 */
export class KeyLocks {
  readonly #queues = new Map<string, Queue>();

  /** When {@link settle} has something to do; `undefined` while nobody holds a turn. */
  get deadline(): number | undefined {
    let first: number | undefined;
    for (const { heldUntil } of this.#queues.values()) if (first === undefined || heldUntil < first) first = heldUntil;
    return first;
  }

  /** Resolves when it is this read's turn on the key. */
  take(key: string, now: number): Promise<void> {
    const queue = this.#queues.get(key);
    if (queue === undefined) {
      this.#queues.set(key, { heldUntil: now + LOCK_MS, waiting: [] });
      return Promise.resolve();
    }
    if (queue.waiting.length >= MAX_WAITING) return Promise.resolve();
    return new Promise((resolve) => {
      queue.waiting.push({ resolve, deadline: now + LOCK_MS });
    });
  }

  /** The holder is done: the next read's turn. */
  release(key: string, now: number): void {
    const queue = this.#queues.get(key);
    if (queue === undefined) return;
    const next = queue.waiting.shift();
    if (next === undefined) {
      this.#queues.delete(key);
      return;
    }
    queue.heldUntil = now + LOCK_MS;
    next.resolve();
  }

  /** Ends the turns and the waits whose time is over. */
  settle(now: number): void {
    for (const [key, queue] of this.#queues) {
      if (queue.heldUntil <= now) this.release(key, now);
      while ((queue.waiting[0]?.deadline ?? now + 1) <= now) queue.waiting.shift()?.resolve();
    }
  }

  /** Lets everybody go: this replica does not lead any more. */
  releaseAll(): void {
    for (const { waiting } of this.#queues.values()) for (const { resolve } of waiting) resolve();
    this.#queues.clear();
  }
}
