import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RecentValue } from '../../../../src/apiserver/tenants/recent-value.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function counter() {
  const state = { reads: 0, mode: 'up' as 'up' | 'down' | 'silent' };
  const value = new RecentValue<number>();
  const read = async (): Promise<number> => {
    const number = ++state.reads;
    if (state.mode === 'down') throw new Error('down');
    return state.mode === 'up' ? number : new Promise(() => undefined);
  };
  return { state, get: (freshness?: 'fresh') => value.get({ read, keep: () => undefined }, freshness) };
}

test('steady callers cause a read a second, and a caller after a pause waits for one', async () => {
  const { state, get } = counter();
  for (let i = 0; i < 100; i++, await vi.advanceTimersByTimeAsync(50)) await get();
  expect(state.reads).toBe(5);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await get()).toBe(6);
  expect(await get('fresh')).toBe(7);
});

test('a flood of fresh reads is paced', async () => {
  const { state, get } = counter();
  const all = Promise.all(Array.from({ length: 200 }, () => get('fresh')));
  await vi.advanceTimersByTimeAsync(1_000);
  await all;
  expect(state.reads).toBe(11);
});

test('the last value outlasts an outage, for which only one caller waits', async () => {
  const { state, get } = counter();
  state.mode = 'down';
  await expect(get()).rejects.toThrow('down');
  state.mode = 'up';
  expect(await get()).toBe(2);
  state.mode = 'silent';
  await vi.advanceTimersByTimeAsync(5_000);
  const first = get();
  await vi.advanceTimersByTimeAsync(2_000);
  expect([await first, await get('fresh')]).toEqual([2, 2]);
  state.mode = 'up';
  await vi.advanceTimersByTimeAsync(1_000);
  await get();
  await vi.advanceTimersByTimeAsync(0);
  expect(await get()).toBe(state.reads);
});
