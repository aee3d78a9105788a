import { within } from '../../protocol/within.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';

/** Counts an isolate's calls in flight. Each lapses after its timeout, because a cancelled request never ends its own. */
export class CallLimit {
  readonly #most: number;
  readonly #calls = new Set<{ startedAt: number; timeoutMs: number }>();
  /** A stack, because the oldest callers are about to time out, or were cancelled. */
  readonly #waiting: (() => void)[] = [];

  constructor(most: number) {
    this.#most = most;
  }

  get isReached(): boolean {
    if (this.#calls.size < this.#most) return false;
    for (const call of this.#calls) if (elapsedSince(call.startedAt) >= call.timeoutMs) this.#calls.delete(call);
    return this.#calls.size >= this.#most;
  }

  count<T>(response: Promise<T>, timeoutMs: number): Promise<T> {
    const call = { startedAt: Date.now(), timeoutMs };
    this.#calls.add(call);
    return response.finally(() => {
      this.#calls.delete(call);
      this.#waiting.pop()?.();
    });
  }

  /** Resolves when a call has ended, though another may have taken its place by then. Rejects after `timeoutMs`. */
  wait(timeoutMs: number): Promise<void> {
    const { promise, resolve } = settledElsewhere();
    this.#waiting.push(resolve);
    return within(timeoutMs, promise).finally(() => {
      const index = this.#waiting.indexOf(resolve);
      if (index >= 0) this.#waiting.splice(index, 1);
    });
  }

  wakeAll(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}
