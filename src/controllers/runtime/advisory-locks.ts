import { within } from '../../protocol/within.ts';
import { STALL_MS } from './step-pool.ts';

/** Ends a wait before the queue would count it as stalled. */
const MAX_WAIT_MS = STALL_MS - 100;

/** One run's locks. */
export interface Turn {
  /** Returns whether another run had one of the keys, and so may have written it. */
  take(keys: readonly string[]): Promise<boolean>;
  /** Releases all of them early. */
  end(): void;
}

/**
 * Lets runs that write the same records take turns, because a conflict costs more commits than the wait. Correctness does
 * not rest on it: a run that has waited for {@link MAX_WAIT_MS} goes ahead, and its writes have their own conditions.
 */
export class AdvisoryLocks {
  /** By key, the end of the last turn that has asked for it. */
  readonly #ends = new Map<string, Promise<void>>();

  inTurn<T>(body: (turn: Turn) => Promise<T>): Promise<T> {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const taken = new Set<string>();
    const take = async (keys: readonly string[]): Promise<boolean> => {
      const added = keys.filter((key) => !taken.has(key));
      const ahead = added.flatMap((key) => this.#ends.get(key) ?? []);
      for (const key of added) {
        taken.add(key);
        this.#ends.set(key, ended);
      }
      if (ahead.length > 0) await within(MAX_WAIT_MS, Promise.all(ahead)).catch(() => undefined);
      return ahead.length > 0;
    };
    const end = (): void => {
      for (const key of taken) if (this.#ends.get(key) === ended) this.#ends.delete(key);
      resolve();
    };
    return body({ take, end }).finally(end);
  }
}
