import { afterEach, expect, test, vi } from 'vitest';
import { LoopAlarm } from '../../../durable-objects/control-loops/alarm.ts';

afterEach(() => void vi.useRealTimers());

test('a near alarm gets a timer, unless it was set from afar', async () => {
  vi.useFakeTimers({ now: 0 });
  const alarm = new LoopAlarm({ setAlarm: vi.fn() } as never, Date.now, vi.fn());
  await alarm.set(12_000);
  await vi.advanceTimersByTimeAsync(5_000);
  await alarm.set(12_000);
  expect(vi.getTimerCount()).toBe(0);
  for (const _ of [1, 2]) {
    await alarm.set(8_000);
    expect(vi.getTimerCount()).toBe(1);
  }
});
