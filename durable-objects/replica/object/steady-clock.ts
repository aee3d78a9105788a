const KEY = 'clockOffset';
/** After a smaller step back, or behind a log that is ahead by less, time only stands still for a moment. */
const STEP_MS = 5_000;
const LOG_AHEAD_MS = 60_000;

/**
 * A replica's time: the system clock, plus an offset that absorbs its steps back. The times of Raft and of the log never
 * decrease, so without it they would stand still, and with them elections, compaction and expiry.
 */
export class SteadyClock {
  readonly #kv: Pick<SyncKvStorage, 'get' | 'put'>;
  #offset = 0;
  #saved = 0;
  #latest = 0;

  constructor(kv: Pick<SyncKvStorage, 'get' | 'put'>) {
    this.#kv = kv;
  }

  readonly now = (): number => {
    const system = Date.now();
    if (system + this.#offset < this.#latest - STEP_MS) this.#offset = this.#latest - system;
    this.#latest = Math.max(this.#latest, system + this.#offset);
    return system + this.#offset;
  };

  toSystem(time: number): number {
    return time - this.#offset;
  }

  /** Catches up with a log that was written under a clock that was ahead. */
  follow(logTime: number): void {
    if (logTime - this.now() < LOG_AHEAD_MS) return;
    this.#saved = this.#kv.get<number>(KEY) ?? 0;
    this.#offset = Math.max(this.#saved, logTime - Date.now());
  }

  /** Before hibernation, so that its duration counts. */
  save(): void {
    if (this.#offset !== this.#saved) this.#kv.put(KEY, this.#offset);
    this.#saved = this.#offset;
  }
}
