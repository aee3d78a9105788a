import type { Bindings } from '../../src/protocol/bindings.ts';
import { tenantObject } from '../../src/protocol/placement.ts';
import { isRetryable, logPlatformError } from '../../src/protocol/platform-errors.ts';
import { within } from '../../src/protocol/within.ts';

const TIMEOUT_MS = 10_000;
/** First delay after a transient failure, and after any other. Each failure doubles it. */
const RETRYABLE_DELAY_MS = 250;
const DELAY_MS = 2_000;
/** After this many failures in a row the work stays in the outbox until the next notification. */
const MAX_FAILURES = 6;

/**
 * Notifies the control loops of new outbox rows. The loops call the leader back, so notifications leave only from the alarm
 * handler, where a new chain of invocations starts: alarm, control loops, replica.
 */
export class LoopNotifier {
  readonly #env: Bindings;
  readonly #requestAlarm: () => void;
  readonly #size: (() => number) | undefined;
  /** The tenant whose loops are to be notified. */
  #due: string | undefined;
  #busy = false;
  #failures = 0;

  /** `size` gives the database size, which each notification reports. */
  constructor(env: Bindings, requestAlarm: () => void, size?: () => number) {
    this.#size = size;
    this.#env = env;
    this.#requestAlarm = requestAlarm;
  }

  /** Whether a call or its backoff keeps the object in memory. */
  get busy(): boolean {
    return this.#busy;
  }

  request(tenant: string): void {
    this.#due = tenant;
    if (!this.#busy) this.#requestAlarm();
  }

  /** To be called before the alarm handler's first `await`. Never rejects. */
  async onAlarm(): Promise<void> {
    const tenant = this.#due;
    if (tenant === undefined || this.#busy) return;
    this.#due = undefined;
    this.#busy = true;
    try {
      await within(TIMEOUT_MS, this.#send(tenant));
      this.#failures = 0;
    } catch (error) {
      logPlatformError('notifying the control loops', error);
      await this.#backOff(tenant, error);
    }
    this.#busy = false;
    if (this.#due !== undefined) this.#requestAlarm();
  }

  async #backOff(tenant: string, error: unknown): Promise<void> {
    this.#failures = (this.#failures + 1) % MAX_FAILURES;
    if (this.#failures === 0) return;
    await scheduler.wait((isRetryable(error) ? RETRYABLE_DELAY_MS : DELAY_MS) * 2 ** (this.#failures - 1));
    this.#due = tenant;
  }

  async #send(tenant: string): Promise<void> {
    const { LOOPS, LOOPS_GATEWAY } = this.#env;
    const poke = this.#size === undefined ? 'poke' : `poke?size=${this.#size()}`;
    const response = await (LOOPS
      ? tenantObject(this.#env, LOOPS, tenant, tenant).fetch(`http://loops/${poke}`, { method: 'POST' })
      : LOOPS_GATEWAY?.fetch(`http://loops/${tenant}/${poke}`, { method: 'POST' }));
    if (response === undefined) return;
    await response.arrayBuffer();
    if (response.status >= 400) throw new Error(`status ${response.status}`);
  }
}
