import { setTimeout as sleep } from 'node:timers/promises';
import { BlockedError } from './client.ts';

const FIRST_PAUSE_MS = 100;
const MAX_PAUSE_MS = 2000;

/** Repeats `attempt` until it succeeds. Throws its last error at the timeout, a BlockedError, or one that `retryable` rejects. */
export async function retry<T>(
  timeoutMs: number,
  attempt: () => Promise<T>,
  retryable: (error: unknown) => boolean = () => true,
): Promise<T> {
  const deadline = Date.now() + timeoutMs;
  for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, MAX_PAUSE_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() >= deadline || error instanceof BlockedError || !retryable(error)) throw error;
    }
    await sleep(pause);
  }
}
