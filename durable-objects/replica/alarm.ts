import { logPlatformError } from '../../src/protocol/platform-errors.ts';

/** An immediate alarm that has not fired after this long is set again when it is next needed. */
const OVERDUE_MS = 5_000;

/** The object's one alarm, shared by scheduled housekeeping and by calls that need a new chain of invocations. */
export class Alarm {
  readonly #ctx: DurableObjectState;
  #pending: 'immediate' | 'scheduled' | undefined;
  #at = 0;
  #disabled = false;

  constructor(ctx: DurableObjectState) {
    this.#ctx = ctx;
  }

  /** Replaces a scheduled alarm, which the caller schedules again after this one has fired. */
  immediately(): void {
    const now = Date.now();
    if (this.#pending === 'immediate' && now - this.#at < OVERDUE_MS) return;
    // The clock may stand still, and the runtime tells alarms apart by their time.
    this.#set('immediate', now === this.#at ? now + 1 : now);
  }

  /** Setting an alarm is billed as a row, so an earlier one stays. The caller schedules again after it has fired. */
  schedule(at: number): void {
    const replaces = at < this.#at || (at > this.#at && this.#at <= Date.now());
    if (this.#pending === undefined || (this.#pending === 'scheduled' && replaces)) this.#set('scheduled', at);
  }

  /** Which alarm has fired. One set by an earlier instance counts as scheduled. */
  fired(): 'immediate' | 'scheduled' {
    const kind = this.#pending ?? 'scheduled';
    this.#pending = undefined;
    return kind;
  }

  /** For a purged object, whose calls in flight may still ask for an alarm. */
  disable(): void {
    this.#disabled = true;
  }

  #set(kind: 'immediate' | 'scheduled', at: number): void {
    if (this.#disabled) return;
    this.#pending = kind;
    this.#at = at;
    const stored = this.#ctx.storage.setAlarm(at).catch((error) => {
      this.#pending = undefined;
      logPlatformError("setting a replica's alarm", error);
    });
    this.#ctx.waitUntil(stored);
  }
}
