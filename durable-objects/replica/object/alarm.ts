import { LOST_ALARM_MS } from '../../../src/protocol/edge.ts';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';

/** An immediate alarm that has not fired after this long is set once more, in case it was lost. */
const OVERDUE_MS = 1_000;

/**
 * The object's one alarm, shared by housekeeping and by calls that need a new chain of invocations. A scheduled alarm
 * never replaces an immediate one, which would stall those calls.
 */
export class Alarm {
  readonly #ctx: DurableObjectState;
  #pending: 'immediate' | 'scheduled' | undefined;
  #at = 0;
  #disabled = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #onOverdue: (() => void) | undefined;

  /** `onOverdue` is called when an immediate alarm becomes overdue, and at each request for one while it is. */
  constructor(ctx: DurableObjectState, onOverdue?: () => void) {
    this.#ctx = ctx;
    this.#onOverdue = onOverdue;
  }

  /** Finds the alarm of an earlier instance. A replica that is evicted between writes would otherwise postpone it for ever. */
  load(): void {
    const keep = (at: number | null): void => {
      if (at !== null && at > Date.now() && this.#pending === undefined) [this.#pending, this.#at] = ['scheduled', at];
    };
    this.#ctx.storage.getAlarm().then(keep, (error: unknown) => logPlatformError("reading a replica's alarm", error));
  }

  /** Replaces a scheduled alarm, which the caller schedules again after this one has fired. */
  immediately(): void {
    if (this.#timer !== undefined || this.#disabled) return;
    if (this.#pending === 'immediate') {
      if (elapsedSince(this.#at) >= LOST_ALARM_MS) this.#setImmediate();
      this.#onOverdue?.();
      return;
    }
    this.#setImmediate();
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#setImmediate();
      this.#onOverdue?.();
    }, OVERDUE_MS);
  }

  /** The clock may stand still, and the runtime drops an alarm that has the time of the running one. */
  #setImmediate(): void {
    const at = Date.now() + 1;
    this.#set('immediate', at === this.#at ? at + 1 : at);
  }

  #clearTimer(): void {
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    this.#timer = undefined;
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
    this.#clearTimer();
    return kind;
  }

  /** For a purged object, whose calls in flight may still ask for an alarm. */
  disable(): void {
    this.#disabled = true;
    this.#clearTimer();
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
