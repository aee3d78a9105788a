/** Latency and faults between two parties. */
import { faultsBetween, latencyMs, type Party, SPENDING_CAP } from '../model.ts';
import { tick } from './clock.ts';
import { isolate } from './isolate.ts';

const FAULT_MESSAGES: Record<string, string> = {
  overloaded: 'Durable Object is overloaded. Too many requests queued.',
  retryable: 'Network connection lost.',
  silent: 'The connection timed out.',
};

export const oneWayMs = (from: Party, to: Party): number => latencyMs(isolate.rules, from, to);

export async function travel(from: Party, to: Party): Promise<void> {
  const ms = oneWayMs(from, to);
  if (ms > 0) await scheduler.wait(ms);
  tick();
}

export function injectedError(caller: Party, callee: Party, isCall = false): Error | undefined {
  // Messages on an open socket are not blocked.
  if (isCall && isolate.rules.atSpendingLimit) return new Error(SPENDING_CAP);
  const fault = faultsBetween(isolate.rules, caller, callee).find(
    ({ kind, attempts }) => kind !== 'slow' && (attempts === undefined || (isCall && attempts > 0)),
  );
  if (fault?.attempts !== undefined) fault.attempts--;
  return fault && Object.assign(new Error(FAULT_MESSAGES[fault.kind]), { [fault.kind]: true });
}

/** One direction of a connection. Keeps its order when the latency changes. */
export class DelayQueue {
  readonly #waiting: (() => void)[] = [];

  async push(ms: number, deliver: () => void): Promise<void> {
    this.#waiting.push(deliver);
    await scheduler.wait(ms);
    tick();
    this.#waiting.shift()!();
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }
}
