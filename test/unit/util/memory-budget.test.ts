import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { BudgetedCache } from '../../../src/util/budgeted-cache.ts';
import { MemoryBudget, MemoryExhaustedError } from '../../../src/util/memory-budget.ts';

let budget: MemoryBudget;
beforeEach(() => {
  vi.useFakeTimers();
  budget = new MemoryBudget(1_200);
});
afterEach(() => vi.useRealTimers());

it('grants queued work in arrival order, and lets small work pass', async () => {
  const first = await budget.reserve(600);
  const order: number[] = [];
  const queued = [500, 100].map((bytes) => budget.reserve(bytes).then(() => order.push(bytes)));
  expect(budget.tryReserve(4)?.bytes).toBe(4);
  expect(budget.usage).toEqual({ reserved: 604, cached: 0, queued: 2 });
  first.release();
  first.resize(600);
  await Promise.all(queued);
  expect([order, budget.usage.reserved, vi.getTimerCount()]).toEqual([[500, 100], 604, 0]);
});

it('leaves room for the work that requests wait for', () => {
  const granted = (['upload', 'request', 'page', 'storage'] as const).map((kind) => {
    let count = 0;
    while (budget.tryReserve(120, kind)) count++;
    return count;
  });
  expect(granted).toEqual([4, 2, 2, 2]);
});

it('runs work that exceeds the budget alone', () => {
  expect([budget.tryReserve(5_000)?.bytes, budget.tryReserve(5_000)]).toEqual([5_000, undefined]);
});

it('rejects after the wait, when the client leaves, and when the queue is full', async () => {
  await budget.reserve(700);
  const client = new AbortController();
  const left = budget.reserve(700, { signal: client.signal });
  client.abort();
  await expect(left).rejects.toThrow(MemoryExhaustedError);
  const queued = Promise.allSettled(Array.from({ length: 1_000 }, () => budget.reserve(700, { waitMs: 1_000 })));
  await expect(budget.reserve(700)).rejects.toThrow(MemoryExhaustedError);
  await vi.advanceTimersByTimeAsync(1_000);
  expect((await queued).filter(({ status }) => status === 'rejected')).toHaveLength(1_000);
  expect(budget.usage).toEqual({ reserved: 700, cached: 0, queued: 0 });
});

it('reclaims from a stalled client only when others need the memory', async () => {
  const [stalled, resumed] = [vi.fn(), vi.fn()];
  (await budget.reserve(400)).stalled(stalled);
  (await budget.reserve(300)).stalled(resumed)();
  await vi.advanceTimersByTimeAsync(10_000);
  budget.charge(1).release();
  expect(stalled).not.toHaveBeenCalled();
  await budget.reserve(400);
  expect([stalled.mock.calls.length, resumed.mock.calls.length, budget.usage.reserved]).toEqual([1, 0, 700]);
});

it('does not count the time in which the isolate was busy as a stall', async () => {
  const reclaim = vi.fn();
  (await budget.reserve(700)).stalled(reclaim);
  const queued = budget.reserve(400);
  vi.setSystemTime(Date.now() + 5_000);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(reclaim).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1_500);
  expect([(await queued).bytes, reclaim.mock.calls.length]).toEqual([400, 1]);
});

it('forgets the reservation of a cancelled request', async () => {
  await budget.reserve(700);
  await vi.advanceTimersByTimeAsync(90_000);
  expect([budget.tryReserve(700)?.bytes, budget.usage.reserved]).toEqual([700, 700]);
});

it('bounds all caches together, and evicts from the idle one first', () => {
  const [idle, busy] = [0, 1].map(() => new BudgetedCache<number, number>(500, (size) => size, budget));
  for (const cache of [idle!, busy!]) for (let key = 0; key < 8; key++) cache.set(key, 100);
  expect([idle!.bytes, busy!.bytes, budget.usage.cached]).toEqual([100, 500, 600]);
  budget.charge(1_000);
  expect([idle!.bytes, busy!.bytes, busy!.get(7), busy!.get(5)]).toEqual([0, 200, 100, undefined]);
});
