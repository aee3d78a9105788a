import type { SizeReports } from '../../src/controllers/runtime/connection.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';

const KEY = 'reportedSize';
/** A smaller relative change is not worth a write in `system`. */
const MIN_CHANGE = 0.1;

/** Passes the size in a leader's notification on to the Cluster object. The next notification repeats a failed report. */
export class SizeReporter {
  readonly #storage: DurableObjectStorage;
  readonly #reports: SizeReports;
  /** By storage key. */
  readonly #reported = new Map<string, number | undefined>();
  readonly #latest = new Map<string | undefined, number>();
  #queue: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(storage: DurableObjectStorage, reports: SizeReports) {
    this.#storage = storage;
    this.#reports = reports;
  }

  note(bytes: number, shard?: string): Promise<void> {
    this.#latest.set(shard, bytes);
    this.#queue = this.#queue
      .then(() => this.#report(shard))
      .catch((error: unknown) => logPlatformError('size report', error));
    return this.#queue;
  }

  async enable(): Promise<void> {
    this.#reported.set(KEY, 0);
    await this.#storage.put(KEY, 0);
  }

  /** Nothing is stored afterwards. */
  stop(): void {
    this.#stopped = true;
  }

  async #report(shard: string | undefined): Promise<void> {
    const bytes = this.#latest.get(shard);
    this.#latest.delete(shard);
    if (bytes === undefined || (this.#reports.onRequest && (await this.#reportedAt(KEY)) === undefined)) return;
    const key = shard === undefined ? KEY : `${KEY} ${shard}`;
    const reported = (await this.#reportedAt(key)) ?? 0;
    if (Math.abs(bytes - reported) <= reported * MIN_CHANGE) return;
    if (!(await this.#reports.send(bytes, shard)) || this.#stopped) return;
    this.#reported.set(key, bytes);
    await this.#storage.put(key, bytes);
  }

  async #reportedAt(key: string): Promise<number | undefined> {
    if (!this.#reported.has(key)) this.#reported.set(key, await this.#storage.get<number>(key));
    return this.#reported.get(key);
  }
}
