import { compareKeys } from '../../src/protocol/storage/key-order.ts';
import { BATCH_ROWS, type Changes, type Expiry, type Storage } from './storage.ts';

const byTime = (a: Expiry, b: Expiry): number => a.at - b.at || compareKeys(a.key, b.key);

/** How the expiry times of live records differ from the stored ones. A time of 0 is none. */
export class UnwrittenExpiries {
  readonly #changed = new Map<string, { stored: number; current: number }>();
  /** The stored expiries up to this one have all changed, so they need not be read again. */
  #skipped: Expiry | undefined;

  note(key: string, before: number, current: number): void {
    const stored = this.#changed.get(key)?.stored ?? before;
    if (stored > 0 || current > 0) this.#changed.set(key, { stored, current });
    else this.#changed.delete(key);
  }

  /** The first expiries that are due at `time`, stored or not. */
  due(storage: Storage, time: number, limit: number): Expiry[] {
    const due = this.#storedDue(storage, time, limit);
    for (const [key, { current }] of this.#changed) if (current > 0 && current <= time) due.push({ at: current, key });
    return due.sort(byTime).slice(0, limit);
  }

  earliest(storage: Storage): number | undefined {
    let earliest = this.#storedDue(storage, Number.MAX_SAFE_INTEGER, 1)[0]?.at;
    for (const { current } of this.#changed.values())
      if (current > 0) earliest = Math.min(earliest ?? current, current);
    return earliest;
  }

  changes(): Changes['expiries'] {
    const changes: Changes['expiries'][number][] = [];
    for (const [key, { stored, current }] of this.#changed) {
      if (stored > 0) changes.push({ at: stored, key, present: false });
      if (current > 0) changes.push({ at: current, key, present: true });
    }
    return changes;
  }

  #storedDue(storage: Storage, time: number, limit: number): Expiry[] {
    const due: Expiry[] = [];
    for (let after = this.#skipped, size = limit; ; size = Math.max(limit, BATCH_ROWS)) {
      const batch = storage.due(time, size, after);
      for (const expiry of batch) {
        if (!this.#changed.has(expiry.key)) due.push(expiry);
        else if (due.length === 0) this.#skipped = expiry;
      }
      if (batch.length < size || due.length >= limit) return due;
      after = batch.at(-1);
    }
  }
}
