/** A timer that fires so much later than it was set for was held up together with the whole process. */
const LATE_MS = 200;
/** How long a follower then listens before it takes anybody for silent, and how often in a row at most. */
const LISTEN_MS = 250;
const LISTENS = 4;

/**
 * One timer, at or before the time asked for. When it fires late the process has stood still, without processor time or
 * busy with one thing, and what peers said meanwhile is still to be read: only then is time let pass. A leader reads what
 * is there and goes on at once, since the others wait to hear from it.
 *
 * On Cloudflare `Date.now()` in a timer callback is the scheduled time, however late the callback runs. So lateness is read
 * after an I/O operation, which advances the clock.
 */
export class PatientTimer {
  readonly #fire: (stalledMs: number) => void;
  readonly #leads: () => boolean;
  readonly #io: () => Promise<void>;
  readonly #now: () => number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #at = Number.POSITIVE_INFINITY;
  /** Listening lasts until then. */
  #notBefore = Number.NEGATIVE_INFINITY;
  #listened = 0;
  #stalledMs = 0;

  /** `fire` lets time pass; `leads`: whether the replica is the leader; `io`: any cheap I/O, which never rejects. */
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

  /** Sets it to a time of its clock if that is earlier; undefined stops it. */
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
