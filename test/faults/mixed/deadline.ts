import { pollUntil } from '../../support/poll.ts';

/** Ends only what hangs: far above what any step takes on a busy machine. */
export const DEADLINE_MS = 90_000;
const POLL_MS = 50;

/** Returns the first result of `attempt` that is neither undefined nor false. Throws at the deadline. */
export const until = <T>(what: () => string, attempt: Parameters<typeof pollUntil<T>>[1]): Promise<T> =>
  pollUntil(what, attempt, { timeoutMs: DEADLINE_MS, intervalMs: POLL_MS });
