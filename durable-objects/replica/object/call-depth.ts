import { within } from '../../../src/protocol/within.ts';

/** Half of the 16 invocations that Cloudflare allows in a chain. */
const MAX_DEPTH = 8;
/**
 * Bound for a request that states no depth. A Worker's has 2. One from the control loops has 3 at most, because only alarm
 * handlers call them (see `LoopNotifier`), and one from the telemetry object, which the loops call, has 4.
 */
const CLIENT_DEPTH = 4;

/**
 * An upper bound on this object's position in a chain of invocations. The runtime attributes outgoing calls to the newest
 * incoming request, so objects that call each other in turn form one ever longer chain.
 */
export class CallDepth {
  readonly #requestAlarm: () => void;
  #depth = CLIENT_DEPTH;
  #lowered: PromiseWithResolvers<void> | undefined;

  constructor(requestAlarm: () => void) {
    this.#requestAlarm = requestAlarm;
  }

  /** A request or an alarm has arrived. */
  entered(depth = CLIENT_DEPTH): void {
    this.#depth = Math.max(depth, CLIENT_DEPTH);
    if (depth >= MAX_DEPTH) return;
    this.#lowered?.resolve();
    this.#lowered = undefined;
  }

  /**
   * Runs `send`, which must call synchronously, with the callee's depth. At the limit it first waits for a shallower request
   * or for an alarm, which starts a new chain.
   */
  async call<T>(timeoutMs: number, send: (depth: number) => Promise<T>): Promise<T> {
    while (this.#depth >= MAX_DEPTH) {
      this.#lowered ??= Promise.withResolvers();
      this.#requestAlarm();
      await within(timeoutMs, this.#lowered.promise);
    }
    return send(this.#depth + 1);
  }
}
