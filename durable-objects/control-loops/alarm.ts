/** Users choose deadlines, and `setAlarm` rejects times that are too far away. */
const FARTHEST_MS = 20 * 365 * 86_400_000;

/** The alarm of a ControlLoops object. Setting it is billed as a row. */
export class LoopAlarm {
  readonly #storage: DurableObjectStorage;
  readonly #now: () => number;
  /** When it is known to go off. */
  #at: number | undefined;
  #disabled = false;

  constructor(storage: DurableObjectStorage, now: () => number) {
    [this.#storage, this.#now] = [storage, now];
  }

  fired(): void {
    this.#at = undefined;
  }

  /** Makes sure that it goes off by then. */
  async noLaterThan(at: number): Promise<void> {
    const now = this.#now();
    if (this.#disabled || (this.#at !== undefined && this.#at > now && this.#at <= at)) return;
    this.#at = Math.min(Math.max(at, now + 1), now + FARTHEST_MS);
    await this.#storage.setAlarm(this.#at);
  }

  /** Replaces an earlier alarm too, which would wake a hibernating cluster for nothing. Infinity removes it. */
  async set(at: number): Promise<void> {
    const before = this.#at;
    if (at !== before) this.#at = undefined;
    if (at < Infinity) await this.noLaterThan(at);
    else if (before !== undefined) await this.#storage.deleteAlarm();
  }

  async disable(): Promise<void> {
    this.#disabled = true;
    await this.#storage.deleteAlarm();
  }
}
