/** Errors of calls to Durable Objects: the flags that the runtime sets on them, and a rate-limited log. */
import { LRUCache } from 'lru-cache';
import { redacted } from '../util/redact.ts';
import { noteSpendingLimit } from './spending-limit.ts';

const LOG_INTERVAL_MS = 10_000;
const MAX_SOURCES = 256;
const MAX_MESSAGE = 300;
const BURST_LINES = 10;
/** Room for a stack trace. */
const MAX_LIMITED_MESSAGE = 2_000;

const flag = (error: unknown, name: string): boolean => error instanceof Object && Reflect.get(error, name) === true;

/** The object has too much queued work. A retry would add to it. */
export const isOverloaded = (error: unknown): boolean => flag(error, 'overloaded');

/** The reason for which an object resets itself before it has done anything for a call. */
export const NAMELESS = 'the object was started without its name and resets itself';

const isNameless = (error: unknown): boolean => error instanceof Error && error.message.includes(NAMELESS);

/** The failure is transient, so an idempotent call may be repeated on a new stub. Never true of an overload. */
export const isRetryable = (error: unknown): boolean =>
  (flag(error, 'retryable') || isNameless(error)) && !isOverloaded(error);

/** Makes an idempotent call once more after a transient failure. `call` must create a new stub. */
export const repeatIfRetryable = <T>(call: () => Promise<T>): Promise<T> =>
  call().catch((error: unknown) => (isRetryable(error) ? call() : Promise.reject(error)));

const sources = new LRUCache<string, { loggedAt: number; suppressed: number }>({ max: MAX_SOURCES });

/**
 * Logs one line per source and kind of error every 10 s, with the number suppressed since the last. `source` names the
 * call and must hold no request data. Of the error only its name, message and flags are logged.
 */
export function logPlatformError(source: string, error: unknown): void {
  noteSpendingLimit(error);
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

const bursts = new LRUCache<string, { startedAt: number; lines: number }>({ max: MAX_SOURCES });

/**
 * Logs a message that a cluster's users can cause or word: on one line, cut, and at most ten per source in 10 s. `source`
 * must hold no request data.
 */
export function logLimited(source: string, message: string, level: 'error' | 'warn' = 'error'): void {
  const [now, last] = [Date.now(), bursts.get(source)];
  const burst = last && Math.abs(now - last.startedAt) < LOG_INTERVAL_MS ? last : { startedAt: now, lines: 0 };
  bursts.set(source, burst);
  if (++burst.lines > BURST_LINES) return;
  const suppressed = last === undefined || last === burst ? 0 : last.lines - BURST_LINES;
  const note = suppressed > 0 ? ` (${suppressed} more suppressed)` : '';
  console[level](`${source}: ${oneLine(message, MAX_LIMITED_MESSAGE)}${note}`);
}

/** A line break would let the text pass for a line of the audit log. */
const oneLine = (text: string, length: number): string =>
  redacted(text)
    .slice(0, length)
    .replace(/[\s\p{Cc}]+/gu, ' ');

function kindOf(error: unknown): string {
  if (isOverloaded(error)) return ' (overloaded)';
  return isRetryable(error) ? ' (retryable)' : '';
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return `a thrown ${typeof error}`;
  // A parser's message quotes its input.
  if (error.name === 'SyntaxError') return error.name;
  return `${error.name}: ${oneLine(error.message, MAX_MESSAGE)}`;
}
