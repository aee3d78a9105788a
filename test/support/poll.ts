/** Polling for programs that run outside vitest, or that need the result. Timeouts only end what hangs. */
import { setTimeout as sleep } from 'node:timers/promises';

export interface Pace {
  timeoutMs: number;
  intervalMs: number;
  signal?: AbortSignal | undefined;
}

/** A function is called at the timeout, so it can describe the last state. */
type Subject = string | (() => string);

const timedOut = (what: Subject, cause?: Error): Error =>
  new Error(`Timed out waiting for ${typeof what === 'string' ? what : what()}${cause ? `: ${cause.message}` : ''}`, {
    cause,
  });

/** Returns the first result of `attempt` that is neither undefined nor false. Its errors end the wait. */
export async function pollUntil<T>(
  what: Subject,
  attempt: () => Promise<T | undefined | false> | T | undefined | false,
  { timeoutMs, intervalMs, signal }: Pace,
): Promise<T> {
  for (const deadline = performance.now() + timeoutMs; ; await sleep(intervalMs)) {
    signal?.throwIfAborted();
    const result = await attempt();
    if (result !== undefined && result !== false) return result;
    if (performance.now() >= deadline) throw timedOut(what);
  }
}

/** Repeats `attempt` until it no longer throws. */
export async function retry<T>(
  what: Subject,
  attempt: () => Promise<T> | T,
  { timeoutMs, intervalMs, signal }: Pace,
): Promise<T> {
  for (const deadline = performance.now() + timeoutMs; ; await sleep(intervalMs)) {
    signal?.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() >= deadline) throw timedOut(what, error as Error);
    }
  }
}
