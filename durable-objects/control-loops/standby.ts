import { logPlatformError } from '../../src/protocol/platform-errors.ts';

/** For the controllers to wake, run and postpone the standby. */
const MARGIN_MS = 6_000;
/** Each postponement is billed as a request and a row. */
const LEAST_MS = 20_000;
const FARTHEST_MS = 365 * 86_400_000;

/**
 * Backs up the controllers' alarm with a slightly later one in another region. Nothing else in a hibernating cluster would
 * notice that they are lost. If it fires, the leader notifies them, and replaces them if that fails.
 */
export class Standby {
  readonly #send: (delayMs: number) => Promise<void>;
  /** Undefined if unknown. */
  #at: number | undefined;
  #sending: Promise<void>;

  /** `hasAlarm`: whether the previous instance left an alarm, and so a standby. */
  constructor(send: (delayMs: number) => Promise<void>, hasAlarm: Promise<boolean>) {
    this.#send = send;
    this.#at = Infinity;
    this.#sending = hasAlarm.then((has) => (has ? this.alarmFired() : undefined));
  }

  alarmFired(): void {
    if (this.#at === Infinity) this.#at = undefined;
  }

  /** Never rejects. */
  cover(alarmAt: number, now: number): Promise<void> {
    this.#sending = this.#sending
      .then(() => this.#cover(alarmAt < Infinity ? Math.min(alarmAt, now + FARTHEST_MS) : alarmAt, now))
      .catch((error: unknown) => logPlatformError("setting the controllers' standby", error));
    return this.#sending;
  }

  /** After a failure it waits as long as after a success, so that calls do not pile up. */
  async #cover(alarmAt: number, now: number): Promise<void> {
    const latest = Math.max(alarmAt + MARGIN_MS, now + LEAST_MS);
    if (this.#at !== undefined && this.#at >= alarmAt + MARGIN_MS / 2 && this.#at <= latest) return;
    this.#at = latest;
    await this.#send(latest - now);
  }
}
