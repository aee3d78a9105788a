import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { isOverloaded, isRetryable, logPlatformError } from '../../../src/protocol/platform-errors.ts';

let lines: unknown[];

beforeEach(() => {
  lines = [];
  vi.useFakeTimers();
  vi.spyOn(console, 'error').mockImplementation((...parts) => void lines.push(...parts));
});
afterEach(() => void vi.useRealTimers());

it('never calls an overload retryable', () => {
  const errors = [{ retryable: true }, { retryable: true, overloaded: true }, new Error('plain'), undefined];
  expect(errors.map(isRetryable)).toEqual([true, false, false, false]);
  expect(errors.map(isOverloaded)).toEqual([false, true, false, false]);
});

it('logs each source and kind once per interval and counts the rest', () => {
  for (let i = 0; i < 50; i++) logPlatformError('call', new Error('lost'));
  logPlatformError('call', Object.assign(new Error('busy'), { overloaded: true }));
  vi.advanceTimersByTime(10_000);
  logPlatformError('call', new Error('lost\nagain'));
  expect(lines).toEqual([
    'call failed: Error: lost',
    'call failed (overloaded): Error: busy',
    'call failed: Error: lost again (49 more suppressed)',
  ]);
});

it('keeps causes, thrown values and parser input out of the log', () => {
  logPlatformError('a', new Error('lost', { cause: 'secret' }));
  logPlatformError('b', 'secret');
  logPlatformError('c', new SyntaxError('"secret" is not valid JSON'));
  expect(lines).toEqual(['a failed: Error: lost', 'b failed: a thrown string', 'c failed: SyntaxError']);
});
