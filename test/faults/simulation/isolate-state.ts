// Stands in for the modules whose state would otherwise pass from one seed to the next (see hooks.ts).
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { WatchQuota } from '../../../src/util/watch-quota.ts';

export * from '../../../src/util/memory-budget.ts';
export * from '../../../src/util/watch-quota.ts';

export let isolateMemory: MemoryBudget;
export let watchQuota: WatchQuota;
export const slotsToReset: number[][] = [];

export function resetIsolateState(bytes: number = 48 << 20): void {
  isolateMemory = new MemoryBudget(bytes);
  for (const slots of slotsToReset) slots.fill(0);
  watchQuota = new WatchQuota(isolateMemory);
}
