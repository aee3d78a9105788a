/** Errors of calls to Durable Objects: the flags that the runtime sets on them, and a rate-limited log. */
import { LRUCache } from 'lru-cache';

const LOG_INTERVAL_MS = 10_000;
const MAX_SOURCES = 256;
const MAX_MESSAGE = 300;

const flag = (error: unknown, name: string): boolean => error instanceof Object && Reflect.get(error, name) === true;

/** The object has too much queued work. A retry would add to it. */
export const isOverloaded = (error: unknown): boolean => flag(error, 'overloaded');

/** The failure is transient, so an idempotent call may be repeated on a new stub. Never true of an overload. */
export const isRetryable = (error: unknown): boolean => flag(error, 'retryable') && !isOverloaded(error);

const sources = new LRUCache<string, { loggedAt: number; suppressed: number }>({ max: MAX_SOURCES });

/**
 * Logs one line per source and kind of error every 10 s, with the number suppressed since the last. `source` names the
 * call and must hold no request data. Of the error only its name, message and flags are logged.
 */
export function logPlatformError(source: string, error: unknown): void {
  const key = `${source} failed${kindOf(error)}`;
  const now = Date.now();
  const last = sources.get(key);
  if (last !== undefined && Math.abs(now - last.loggedAt) < LOG_INTERVAL_MS) {
    last.suppressed++;
    return;
  }
  sources.set(key, { loggedAt: now, suppressed: 0 });
  console.error(`${key}: ${describe(error)}${last?.suppressed ? ` (${last.suppressed} more suppressed)` : ''}`);
}

function kindOf(error: unknown): string {
  if (isOverloaded(error)) return ' (overloaded)';
  return isRetryable(error) ? ' (retryable)' : '';
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return `a thrown ${typeof error}`;
  // A parser's message quotes its input.
  if (error.name === 'SyntaxError') return error.name;
  return `${error.name}: ${error.message.slice(0, MAX_MESSAGE).replace(/\s+/g, ' ')}`;
}
