interface Pending {
  keys: readonly string[];
  done: PromiseWithResolvers<void>;
}

/**
 * The keys that a leader's unapplied proposals write. A follower may have acknowledged such a write already, so a read that
 * relies on the leader's applied state waits for it.
 */
export class PendingWrites {
  readonly #all = new Set<Pending>();
  /** Each key's last proposal. */
  readonly #byKey = new Map<string, Pending>();

  add(keys: readonly string[], outcome: Promise<unknown>): void {
    const pending: Pending = { keys, done: Promise.withResolvers() };
    this.#all.add(pending);
    for (const key of keys) this.#byKey.set(key, pending);
    const end = (): void => this.#end(pending);
    outcome.then(end, end);
  }

  /** Resolves once the present writes are applied; undefined if there are none. A key that ends in `/` is a prefix. */
  of(keys: readonly string[]): Promise<unknown> | undefined {
    if (this.#all.size === 0) return undefined;
    const waits: Promise<void>[] = [];
    for (const key of keys) {
      const pending = key.endsWith('/') ? this.#lastBelow(key) : this.#byKey.get(key);
      if (pending !== undefined) waits.push(pending.done.promise);
    }
    return waits.length === 0 ? undefined : Promise.all(waits);
  }

  /** This replica no longer leads, and may never learn the outcomes. */
  releaseAll(): void {
    for (const pending of this.#all) this.#end(pending);
  }

  #lastBelow(prefix: string): Pending | undefined {
    let last: Pending | undefined;
    for (const pending of this.#all) if (pending.keys.some((key) => key.startsWith(prefix))) last = pending;
    return last;
  }

  #end(pending: Pending): void {
    this.#all.delete(pending);
    for (const key of pending.keys) if (this.#byKey.get(key) === pending) this.#byKey.delete(key);
    pending.done.resolve();
  }
}
