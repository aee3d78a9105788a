import { logPlatformError } from '../../src/protocol/platform-errors.ts';

const KEY = 'reportedSize';
/** A smaller relative change is not worth a write in `system`. */
const MIN_CHANGE = 0.1;

/** Passes the size in a leader's notification on to the Cluster object. The next notification repeats a failed report. */
export class SizeReporter {
  readonly #storage: DurableObjectStorage;
  readonly #send: (bytes: number) => Promise<boolean>;
  #reported: number | undefined;
  #latest: number | undefined;
  #queue: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(storage: DurableObjectStorage, send: (bytes: number) => Promise<boolean>) {
    this.#storage = storage;
    this.#send = send;
  }

  note(bytes: number): Promise<void> {
    this.#latest = bytes;
    this.#queue = this.#queue
      .then(() => this.#report())
      .catch((error: unknown) => logPlatformError('size report', error));
    return this.#queue;
  }

  /** Nothing is stored afterwards. */
  stop(): void {
    this.#stopped = true;
  }

  async #report(): Promise<void> {
    const bytes = this.#latest;
    if (bytes === undefined) return;
    this.#latest = undefined;
    this.#reported ??= (await this.#storage.get<number>(KEY)) ?? 0;
    if (Math.abs(bytes - this.#reported) <= this.#reported * MIN_CHANGE) return;
    if (!(await this.#send(bytes)) || this.#stopped) return;
    this.#reported = bytes;
    await this.#storage.put(KEY, bytes);
  }
}
