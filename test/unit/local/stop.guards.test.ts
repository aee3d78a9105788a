/** Only the reason SIGKILL leaves the pods of container nodes their grace periods. */
import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stopRequested } from '../../../src/local/commands/start.ts';
import { SAME_SIGNAL_MS } from '../../../src/local/process/signals.ts';

function reasonAfter(first: string, second: string): unknown {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const source = new EventEmitter();
  const { force } = stopRequested(source);
  source.emit(first);
  vi.advanceTimersByTime(SAME_SIGNAL_MS);
  source.emit(second);
  return force.reason;
}

test("the launcher's death during a stop is no second Ctrl-C", () => {
  expect(reasonAfter('SIGTERM', 'disconnect')).toBe('SIGKILL');
});

test('a second Ctrl-C forces the stop', () => {
  expect(reasonAfter('SIGINT', 'SIGINT')).toMatchObject({ name: 'AbortError' });
});
