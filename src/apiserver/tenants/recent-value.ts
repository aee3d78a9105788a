import { logPlatformError } from '../../protocol/platform-errors.ts';
import { within } from '../../protocol/within.ts';
import { PacedReads } from './paced-reads.ts';

/** An older value is read again in the background, so that steady traffic never waits. */
const REFRESH_MS = 1_000;
const MAX_AGE_MS = 2_000;
const WAIT_MS = 2_000;
/** After a read that failed or was slow, callers do not wait for the next ones. */
const OUTAGE_MS = 30_000;

export interface ValueSource<T> {
  read(previous: T | undefined): Promise<T>;
  keep(work: Promise<unknown>): void;
}

/** A value that anyone's requests may ask for, read at a bounded rate. While reads fail, the last value holds. */
export class RecentValue<T> {
  readonly #reads = new PacedReads<ValueSource<T>, void>(async ([source]) => [await this.#read(source!)]);
  #last: { value: T; readAt: number } | undefined;
  #refreshAt = 0;
  #expiresAt = 0;
  #isFailing = false;

  get last(): T | undefined {
    return this.#last?.value;
  }

  /** `fresh`: from a read that begins after this call. Throws only if no read has ever succeeded. */
  async get(source: ValueSource<T>, freshness?: 'fresh'): Promise<T> {
    const now = Date.now();
    if (this.#last === undefined) await this.#reads.read(source);
    else if (now >= this.#expiresAt || now < this.#last.readAt || (freshness && !this.#isFailing))
      await within(WAIT_MS, this.#refresh(source)).catch(() => this.#noteOutage());
    else if (now >= this.#refreshAt) void this.#refresh(source);
    return this.#last!.value;
  }

  #refresh(source: ValueSource<T>): Promise<void> {
    this.#refreshAt = Date.now() + REFRESH_MS;
    const reading = this.#reads.read(source).catch((error: unknown) => logPlatformError('refreshing a route', error));
    source.keep(reading);
    return reading;
  }

  #noteOutage(): void {
    this.#isFailing = true;
    this.#expiresAt = Date.now() + OUTAGE_MS;
  }

  async #read(source: ValueSource<T>): Promise<void> {
    const readAt = Date.now();
    const value = await source.read(this.last).catch((error: unknown) => {
      this.#noteOutage();
      throw error;
    });
    const [now, newest] = [Date.now(), this.#last?.readAt ?? 0];
    if (readAt < newest && newest <= now) return;
    this.#last = { value, readAt };
    this.#isFailing = false;
    [this.#refreshAt, this.#expiresAt] = [now + REFRESH_MS, now + MAX_AGE_MS];
  }
}
