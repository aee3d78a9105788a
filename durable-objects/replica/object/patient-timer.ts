/** A timer that fires this late shows that the whole process was stalled. */
const LATE_MS = 200;
/** How long a follower then listens before it ticks, and how many times in a row at most. */
const LISTEN_MS = 250;
const LISTENS = 4;

/**
 * A replica's one timer. After a stall of the process, the peers' messages are still unread, and an immediate tick
 * would start a needless election. So a follower listens first. A leader only yields once, because its heartbeat is
 * due.
 *
 * On Cloudflare `Date.now()` in a timer callback is the scheduled time, however late the callback runs. So lateness is
 * read after an I/O operation, which advances the clock.
 */
export class PatientTimer {
  readonly #fire: (stalledMs: number) => void;
  readonly #leads: () => boolean;
  readonly #io: () => Promise<void>;
  readonly #now: () => number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #at = Number.POSITIVE_INFINITY;
  /** The end of the listening period. */
  #notBefore = Number.NEGATIVE_INFINITY;
  #listened = 0;
  #stalledMs = 0;

  /** `fire` ticks the driver. `io` is any cheap I/O that never rejects. */
  constructor(
    fire: (stalledMs: number) => void,
    leads: () => boolean,
    io: () => Promise<void>,
    now: () => number = () => Date.now(),
  ) {
    this.#now = now;
    this.#io = io;
    this.#fire = fire;
    this.#leads = leads;
  }

  get isArmed(): boolean {
    return this.#at < Number.POSITIVE_INFINITY;
  }

  /** Only moves the timer earlier. Undefined cancels it. */
  set(wanted: number | undefined): void {
    const at = wanted === undefined ? Number.POSITIVE_INFINITY : Math.max(wanted, this.#notBefore);
    if (wanted !== undefined && at >= this.#at) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#at = at;
    const now = this.#now();
    if (wanted !== undefined) this.#timer = setTimeout(() => void this.#due(Math.max(at, now)), Math.max(0, at - now));
  }

  async #due(at: number): Promise<void> {
    const timer = this.#timer;
    await this.#io();
    if (timer !== this.#timer) return;
    this.#at = Number.POSITIVE_INFINITY;
    const now = this.#now();
    const leads = this.#leads();
    const late = now - at > LATE_MS;
    if (late) this.#stalledMs += now - at;
    if (late && this.#listened < (leads ? 1 : LISTENS)) {
      this.#listened++;
      this.#notBefore = leads ? now : now + LISTEN_MS;
      this.set(this.#notBefore);
      return;
    }
    this.#listened = 0;
    const stalledMs = this.#stalledMs;
    this.#stalledMs = 0;
    this.#fire(stalledMs);
  }
}
