import { setTimeout as sleep } from 'node:timers/promises';

/** Ends only what hangs: far above what any step takes on a busy machine. */
export const DEADLINE_MS = 90_000;
const POLL_MS = 50;

/** Returns the first result of `attempt` that is neither undefined nor false. Throws at the deadline. */
export async function until<T>(
  what: () => string,
  attempt: () => Promise<T | undefined | false> | T | undefined | false,
): Promise<T> {
  for (const deadline = performance.now() + DEADLINE_MS; performance.now() < deadline; await sleep(POLL_MS)) {
    const result = await attempt();
    if (result !== undefined && result !== false) return result;
  }
  throw new Error(`Timed out waiting for ${what()}`);
}
