import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { PacedReads } from '../../../src/apiserver/tenants/paced-reads.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

test('a flood causes two reads a second, and no result is older than its call', async () => {
  const readAll = vi.fn(async (keys: number[]) => keys.map((calledAt) => Date.now() - calledAt));
  const reads = new PacedReads(readAll);
  const waits: Promise<number>[] = [];
  for (const _ of range(1_000)) {
    waits.push(reads.read(Date.now()));
    await vi.advanceTimersByTimeAsync(10);
  }
  await vi.runAllTimersAsync();
  expect((await Promise.all(waits)).filter((ms) => !(ms >= 0 && ms <= 550))).toEqual([]);
  expect(readAll).toHaveBeenCalledTimes(10 + 20);
});

test('refunded reads never wait', async () => {
  const reads = new PacedReads(async (keys: number[]) => keys);
  for (const key of range(100)) {
    const reading = reads.read(key);
    expect(vi.getTimerCount()).toBe(0);
    await reading;
    reads.refund();
  }
});

test('waiters share an error, and those beyond the queue get 429', async () => {
  const reads = new PacedReads<number, never>(() => Promise.reject(new Error('down')));
  const errors = Promise.all(range(512).map((key) => reads.read(key).catch((e) => e.status?.code ?? e.message)));
  await vi.runAllTimersAsync();
  expect(await errors).toEqual([...Array(510).fill('down'), 429, 429]);
});

test('a waiter reads for itself when the request that read for it was cancelled', async () => {
  const reads = new PacedReads(async (keys: number[]) => (keys.includes(10) ? new Promise<never>(() => {}) : keys));
  const last = range(12).map((key) => reads.read(key))[11];
  await vi.runAllTimersAsync();
  expect(await last).toBe(11);
});

test('a caller sets two timers while it waits for a slow read, and is woken by the result', async () => {
  const slow = Promise.withResolvers<void>();
  const reads = new PacedReads((keys: number[]) => slow.promise.then(() => keys));
  const timers = vi.fn(setTimeout);
  vi.stubGlobal('setTimeout', timers);
  const results = Promise.all(range(400).map((key) => reads.read(key)));
  await vi.advanceTimersByTimeAsync(2_500);
  slow.resolve();
  expect(await results).toEqual(range(400));
  expect(timers.mock.calls.length).toBeLessThanOrEqual(2 * 400);
  expect(vi.getTimerCount()).toBe(0);
  vi.unstubAllGlobals();
});

test('a refund serves those that wait at once', async () => {
  const reads = new PacedReads(async (keys: number[]) => keys);
  const results = Promise.all(range(20).map((key) => reads.read(key)));
  reads.refund();
  expect(await results).toEqual(range(20));
});

test('a caller whose shared reads never end gets 429 after 20 s', async () => {
  const reads = new PacedReads<number, never>(() => new Promise(() => {}));
  const outcomes = range(100).map((key) => reads.read(key).catch((error) => [error.status.code, Date.now()]));
  const startedAt = Date.now();
  await vi.runAllTimersAsync();
  const [code, at] = await outcomes.at(-1)!;
  expect(code).toBe(429);
  expect(at - startedAt).toBeGreaterThanOrEqual(20_000);
  expect(at - startedAt).toBeLessThanOrEqual(23_000);
});
