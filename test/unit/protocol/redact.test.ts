import { expect, test, vi } from 'vitest';
import { logLimited, logPlatformError } from '../../../src/protocol/platform-errors.ts';

function parseError(text: string): string {
  try {
    return JSON.parse(text);
  } catch (error) {
    return (error as Error).message;
  }
}

test.each([
  ['Post "https://hook.example/v1?key=hunter2": refused', 'Post "https://hook.example/v1?REDACTED": refused'],
  ['https://me:hunter2@hook.example/a@b answers 500', 'https://hook.example/a@b answers 500'],
  ['wss://node:10250/exec?command=-phunter2 and http://a/', 'wss://node:10250/exec?REDACTED and http://a/'],
  [`reading: ${parseError('{"password": hunter2}')}`, 'reading: the input is not valid JSON'],
])('%s is logged without its secret', (message, logged) => {
  const log = vi.spyOn(console, 'error').mockClear().mockReturnValue();
  const source = crypto.randomUUID();
  logLimited(source, message);
  logPlatformError(source, new Error(message));
  expect(log.mock.calls).toEqual([[`${source}: ${logged}`], [`${source} failed: Error: ${logged}`]]);
});
