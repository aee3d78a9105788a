/** The Worker's watch client against a replica's sockets, with a small memory budget. */
import { expect, test } from 'vitest';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { pass, WatchLink } from '../../support/watch-link.ts';

const LIMIT = 8 << 20;
const INITIAL = { type: 'initial', consistency: { type: 'any' } } as const;

test.each([INITIAL, { type: 'after', revision: 0 } as const])(
  'frames beyond the budget are read again, starting $type',
  async (start) => {
    const budget = new MemoryBudget(LIMIT);
    const link = new WatchLink(budget);
    let peak = 0;
    link.afterMessage = () => {
      peak = Math.max(peak, budget.usage.reserved);
    };
    const names = Array.from({ length: 12 }, (_, i) => `x/${100 + i}`);
    const expected = names.map((name) => `added ${name}`);
    for (const [i, name] of names.entries()) link.put(name, {}, i % 3 === 0 ? 600_000 : 70_000);
    const stalled = await link.opened(20, { start });
    const readers = await link.reading(5, { start });
    await pass(30_000);
    expect(readers.map(({ seen }) => seen)).toEqual(readers.map(() => expected));
    for (const watch of stalled) watch.read();
    await pass(30_000);
    expect(stalled.map(({ seen }) => seen)).toEqual(stalled.map(() => expected));
    expect(link.barriers, 'streams that were opened').toBeGreaterThan(25);
    expect(peak).toBeGreaterThan(LIMIT / 2);
    expect(peak).toBeLessThan(1.25 * LIMIT);
    expect(budget.usage).toEqual({ reserved: 0, cached: 0, queued: 0 });
  },
);
