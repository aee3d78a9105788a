import type { SizeReports } from '../../src/controllers/connection.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';

const KEY = 'reportedSize';
/** A smaller relative change is not worth a write in `system`. */
const MIN_CHANGE = 0.1;

/** Passes the size in a leader's notification on to the Cluster object. The next notification repeats a failed report. */
export class SizeReporter {
  readonly #storage: DurableObjectStorage;
  readonly #reports: SizeReports;
  #reported: number | 'disabled' | undefined;
  #latest: number | undefined;
  #queue: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(storage: DurableObjectStorage, reports: SizeReports) {
    this.#storage = storage;
    this.#reports = reports;
  }

  note(bytes: number): Promise<void> {
    this.#latest = bytes;
    this.#queue = this.#queue
      .then(() => this.#report())
      .catch((error: unknown) => logPlatformError('size report', error));
    return this.#queue;
  }

  async enable(): Promise<void> {
    this.#reported = 0;
    await this.#storage.put(KEY, 0);
  }

  /** Nothing is stored afterwards. */
  stop(): void {
    this.#stopped = true;
  }

  async #report(): Promise<void> {
    const bytes = this.#latest;
    if (bytes === undefined) return;
    this.#latest = undefined;
    this.#reported ??= (await this.#storage.get<number>(KEY)) ?? (this.#reports.onRequest ? 'disabled' : 0);
    if (this.#reported === 'disabled') return;
    if (Math.abs(bytes - this.#reported) <= this.#reported * MIN_CHANGE) return;
    if (!(await this.#reports.send(bytes)) || this.#stopped) return;
    this.#reported = bytes;
    await this.#storage.put(KEY, bytes);
  }
}
