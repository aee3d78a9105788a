import { isRetryable, logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { backoff } from '../../../src/util/delay.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';
import type { LoopsLink } from './loops-link.ts';

type Link = Pick<LoopsLink, 'notify' | 'replace' | 'isRegionLost'>;

/** The loops are replaced once several notifications have failed for this long, or at once if their region is lost. */
const FAILOVER_MS = 7_000;
/** First delay after a transient failure, and after any other. Each failure doubles it. */
const RETRYABLE_DELAY_MS = 250;
const DELAY_MS = 2_000;
/** After this many failures in a row the work stays in the outbox until the next notification. */
const MAX_FAILURES = 6;
/** Each notification that leaves without an alarm makes the chain of invocations up to two longer. */
const MAX_WITHOUT_ALARM = 3;
/** After such a notification the loops read the outbox by themselves for this long, and a little longer. */
const POLL_MS = 30_000;
const POLL_MARGIN_MS = 3_000;
/** A leader that is awake reminds the loops of waiting work this often, in case their alarm was lost. */
const REMINDER_MS = 60_000;

/**
 * Notifies the control loops of new outbox rows. The loops call the leader back, so notifications leave from the alarm
 * handler, where a new chain of invocations starts: alarm, control loops, replica. A few may leave while it is overdue.
 */
export class LoopNotifier {
  readonly #requestAlarm: () => void;
  readonly #size: (() => number) | undefined;
  /** The loops that are to be notified. */
  #due: Link | undefined;
  #busy = false;
  #failures = 0;
  #failingSince = 0;
  #requestedAt = Date.now();
  #withoutAlarm = { count: 0, pollsUntil: 0 };

  /** `size` gives the database size, which each notification reports. */
  constructor(requestAlarm: () => void, size?: () => number) {
    this.#size = size;
    this.#requestAlarm = requestAlarm;
  }

  /** Whether a call or its backoff keeps the object in memory. */
  get busy(): boolean {
    return this.#busy;
  }

  request(link: Link): void {
    this.#due = link;
    this.#requestedAt = Date.now();
    if (!this.#busy) this.#requestAlarm();
  }

  /** For each tick of a leader. */
  remind(link: Link, hasWork: () => boolean): void {
    if (elapsedSince(this.#requestedAt) < REMINDER_MS) return;
    this.#requestedAt = Date.now();
    if (hasWork()) this.request(link);
  }

  /** Never rejects. */
  async onOverdue(): Promise<void> {
    const { count, pollsUntil } = this.#withoutAlarm;
    if (this.#due === undefined || this.#busy || count >= MAX_WITHOUT_ALARM || Date.now() < pollsUntil) return;
    this.#withoutAlarm = { count: count + 1, pollsUntil: Date.now() + POLL_MS };
    await this.#notify(POLL_MS + POLL_MARGIN_MS);
  }

  /** To be called before the alarm handler's first `await`. Never rejects. */
  onAlarm(): Promise<void> {
    this.#withoutAlarm = { count: 0, pollsUntil: 0 };
    return this.#notify(0);
  }

  async #notify(pollMs: number): Promise<void> {
    const link = this.#due;
    if (link === undefined || this.#busy) return;
    this.#due = undefined;
    this.#busy = true;
    if (this.#failures === 0) this.#failingSince = Date.now();
    try {
      const isMisplaced = await link.notify(this.#query(pollMs));
      this.#failures = 0;
      if (isMisplaced) await this.#replace(link, 'the controllers follow the leader');
    } catch (error) {
      logPlatformError('notifying the control loops', error);
      const isLost = link.isRegionLost || (this.#failures > 0 && elapsedSince(this.#failingSince) >= FAILOVER_MS);
      if (!isLost || !(await this.#replace(link, 'the previous one has failed'))) await this.#backOff(link, error);
    }
    this.#busy = false;
    if (this.#due !== undefined) this.#requestAlarm();
  }

  async #backOff(link: Link, error: unknown): Promise<void> {
    this.#failures = (this.#failures + 1) % MAX_FAILURES;
    if (this.#failures === 0) return;
    await scheduler.wait(backoff(isRetryable(error) ? RETRYABLE_DELAY_MS : DELAY_MS, this.#failures - 1));
    this.#due ??= link;
  }

  async #replace(link: Link, reason: string): Promise<boolean> {
    const isReplaced = await link.replace(reason).catch((error: unknown) => {
      logPlatformError('replacing the control loops', error);
      return false;
    });
    if (isReplaced) [this.#failures, this.#due] = [0, this.#due ?? link];
    return isReplaced;
  }

  #query(pollMs: number): string {
    const query = [this.#size && `size=${this.#size()}`, pollMs > 0 && `poll=${pollMs}`].filter(Boolean).join('&');
    return query && `?${query}`;
  }
}
