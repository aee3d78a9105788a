/** The longest that a lock is held, and that a read waits for one. */
const LOCK_MS = 1_000;
/** Reads that may queue for one key. Further ones proceed without the lock. */
const MAX_WAITING = 1_000;

interface Queue {
  heldUntil: number;
  waiting: { resolve: () => void; deadline: number }[];
}

/**
 * Advisory locks that serialize read-modify-write of a key, or all but one of its concurrent updates would conflict.
 * Safety never depends on them: the proposal's condition decides, and a lock that is not released expires.
 */
export class KeyLocks {
  readonly #queues = new Map<string, Queue>();

  /** When {@link settle} is due. Undefined while no lock is held. */
  get deadline(): number | undefined {
    let first: number | undefined;
    for (const { heldUntil } of this.#queues.values()) if (first === undefined || heldUntil < first) first = heldUntil;
    return first;
  }

  /** Resolves when the lock is acquired, or the wait has timed out. */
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

  /** Passes the lock to the next waiter. */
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

  /** Expires locks and waits. */
  settle(now: number): void {
    for (const [key, queue] of this.#queues) {
      if (queue.heldUntil <= now) this.release(key, now);
      while ((queue.waiting[0]?.deadline ?? now + 1) <= now) queue.waiting.shift()?.resolve();
    }
  }

  /** For a replica that no longer leads. */
  releaseAll(): void {
    for (const { waiting } of this.#queues.values()) for (const { resolve } of waiting) resolve();
    this.#queues.clear();
  }
}
