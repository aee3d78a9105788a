import { tooManyRequests } from '../../machinery/status/status.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { TokenBucket } from '../../util/token-bucket.ts';

const BURST = 10;
const INTERVAL_MS = 500;
const MAX_WAIT_MS = 20_000;
const MAX_WAITING = 500;
/** The request that reads for the others can be cancelled. They queue again after this time. */
const LEASE_MS = 3_000;

interface Waiter<K, V> {
  key: K;
  leasedUntil: number;
  result?: { value: V } | { error: unknown };
  /** Ends its pause early. Any request may call it. */
  wake?: () => void;
}

async function pause(waiter: Pick<Waiter<unknown, unknown>, 'wake'>, ms: number): Promise<void> {
  const { promise, resolve } = settledElsewhere();
  waiter.wake = resolve;
  const timer = setTimeout(resolve, ms);
  await promise;
  clearTimeout(timer);
}

/**
 * Bounds the rate of billed reads that anyone can cause, without giving a stale result: beyond the rate, callers wait and
 * share the next read. Every result comes from a read that began after its call.
 *
 * Callers do not poll. Every request to a cluster that fails may come here, and their timers would prolong an overload.
 */
export class PacedReads<K, V> {
  readonly #readAll: (keys: K[]) => Promise<V[]>;
  readonly #bucket = new TokenBucket(BURST, INTERVAL_MS);
  readonly #waiting = new Set<Waiter<K, V>>();
  #refunds = 0;

  constructor(readAll: (keys: K[]) => Promise<V[]>) {
    this.#readAll = readAll;
  }

  /** Throws 429 if too many callers wait. */
  async read(key: K): Promise<V> {
    const waiter: Waiter<K, V> = { key, leasedUntil: 0 };
    for (let waitedMs = 0; waiter.result === undefined && waitedMs < MAX_WAIT_MS;) {
      const leaseMs = Math.min(waiter.leasedUntil - Date.now(), LEASE_MS);
      const queues = leaseMs <= 0;
      if (queues && this.#take()) await this.#readFor([...this.#waiting.add(waiter)]);
      else if (waitedMs === 0 && this.#waiting.size >= MAX_WAITING) break;
      else {
        if (queues) this.#waiting.add(waiter);
        const ms = queues ? this.#bucket.msUntilToken(Date.now()) : leaseMs;
        waitedMs += ms;
        await pause(waiter, ms);
      }
    }
    this.#waiting.delete(waiter);
    if (waiter.result === undefined) throw tooManyRequests('too many cluster lookups, please try again later', 1);
    if ('error' in waiter.result) throw waiter.result.error;
    return waiter.result.value;
  }

  /** Exempts one read from the rate, because its result is now cached. */
  refund(): void {
    this.#refunds = Math.min(BURST, this.#refunds + 1);
    const [next] = this.#waiting;
    next?.wake?.();
  }

  #take(): boolean {
    if (this.#refunds === 0) return this.#bucket.take(Date.now());
    this.#refunds--;
    return true;
  }

  async #readFor(batch: Waiter<K, V>[]): Promise<void> {
    this.#waiting.clear();
    for (const waiter of batch) waiter.leasedUntil = Date.now() + LEASE_MS;
    const keys = [...new Set(batch.map(({ key }) => key))];
    try {
      const values = await this.#readAll(keys);
      for (const waiter of batch) waiter.result = { value: values[keys.indexOf(waiter.key)] as V };
    } catch (error) {
      for (const waiter of batch) waiter.result ??= { error };
    }
    for (const waiter of batch) waiter.wake?.();
  }
}
