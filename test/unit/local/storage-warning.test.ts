import { afterEach, expect, it, vi } from 'vitest';
import { storageWarning } from '../../../src/local/process/storage-warning.ts';

afterEach(() => void vi.useRealTimers());

it('names each storage fault once a minute, and no other output', () => {
  vi.useFakeTimers();
  const said: string[] = [];
  const warn = storageWarning((line) => said.push(line));
  for (const line of ['SQLITE_FULL', 'listening', 'SQLITE_FULL', 'SQLITE_CORRUPT']) warn(line);
  vi.advanceTimersByTime(60_000);
  warn('SQLITE_FULL');
  expect(said).toEqual(['disk is full', 'corrupt page', 'disk is full'].map((text) => expect.stringContaining(text)));
});
