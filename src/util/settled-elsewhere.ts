/**
 * A promise that another request of the isolate may settle; whoever awaits it goes on in the request that made it.
 *
 * workerd marks every promise with the request in which it is made, and brings its continuation back there. The engine's
 * optimising compiler (TurboFan) builds the promise of `new Promise` without that mark once the code around it is hot, and
 * the continuation then runs in the request that settled it, where all its I/O fails. A promise made by the engine's own
 * `Promise.withResolvers` keeps the mark.
 */
export function settledElsewhere<T = void>(): PromiseWithResolvers<T> {
  return Promise.withResolvers<T>();
}

/**
 * What one request of the isolate settles and others wait for, each on a promise of its own: a promise that belongs to a
 * request which has ended since, because its client left, settles for nobody.
 */
export class Settlement<T = void> {
  readonly #waiters: PromiseWithResolvers<T>[] = [];
  #settle: ((waiter: PromiseWithResolvers<T>) => void) | undefined;

  /** Resolves or rejects once this is settled. To be called by the request that waits. */
  wait(): Promise<T> {
    const waiter = settledElsewhere<T>();
    if (this.#settle === undefined) this.#waiters.push(waiter);
    else this.#settle(waiter);
    return waiter.promise;
  }

  resolve(value: T): void {
    this.#end((waiter) => waiter.resolve(value));
  }

  /** As {@link resolve}, but lets only so many of those who wait go on before each `pause`. */
  async resolveInBatches(value: T, atOnce: number, pause: () => Promise<void>): Promise<void> {
    const later = this.#waiters.splice(atOnce);
    this.resolve(value);
    while (later.length > 0) {
      await pause();
      for (const waiter of later.splice(0, atOnce)) waiter.resolve(value);
    }
  }

  reject(error: unknown): void {
    this.#end((waiter) => waiter.reject(error));
  }

  /** The first outcome counts. */
  #end(settle: (waiter: PromiseWithResolvers<T>) => void): void {
    if (this.#settle !== undefined) return;
    this.#settle = settle;
    for (const waiter of this.#waiters.splice(0)) settle(waiter);
  }
}
