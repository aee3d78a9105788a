/** Users choose deadlines, and `setAlarm` rejects times that are too far away. */
const FARTHEST_MS = 20 * 365 * 86_400_000;
/** An alarm this near is backed by a timer. A timer keeps the object in memory, which is billed. */
const NEAR_MS = 10_000;
const OVERDUE_MS = 1_000;
const POLL_MS = 500;

/** The alarm of a ControlLoops object. Setting it is billed as a row. */
export class LoopAlarm {
  readonly #storage: DurableObjectStorage;
  readonly #now: () => number;
  /** When it is known to go off. */
  #at: number | undefined;
  #disabled = false;
  readonly #onTimer: (() => void) | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #pollsUntil = 0;

  /** `onTimer` stands in for a near alarm that is overdue. Without it there are no timers. */
  constructor(storage: DurableObjectStorage, now: () => number, onTimer?: () => void) {
    [this.#storage, this.#now, this.#onTimer] = [storage, now, onTimer];
  }

  fired(): void {
    this.#at = undefined;
    this.#setTimer(Infinity);
  }

  /** The leader's alarm is overdue, so it cannot send notifications for a while. */
  poll(milliseconds: number): void {
    this.#pollsUntil = Math.max(this.#pollsUntil, this.#now() + milliseconds);
  }

  #setTimer(delay: number): void {
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    const isWanted = delay < Infinity && !this.#disabled;
    this.#timer = isWanted && this.#onTimer ? setTimeout(this.#onTimer, delay) : undefined;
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
    const [before, now] = [this.#at, this.#now()];
    // One that was set from afar gets none when a notification comes shortly before it.
    const isNear = at - now <= NEAR_MS && (at !== before || this.#timer !== undefined);
    const backup = isNear ? Math.max(0, at - now) + OVERDUE_MS : Infinity;
    this.#setTimer(now < this.#pollsUntil ? POLL_MS : backup);
    if (at !== before) this.#at = undefined;
    if (at < Infinity) await this.noLaterThan(at);
    else if (before !== undefined) await this.#storage.deleteAlarm();
  }

  async disable(): Promise<void> {
    this.#disabled = true;
    this.#setTimer(Infinity);
    await this.#storage.deleteAlarm();
  }
}
