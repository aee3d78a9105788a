import { expect, test } from 'vitest';
import { CACHE_BYTES, TableCache } from '../../../../src/apiserver/ingress/table-cache.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';

test('one table that is too large for the cache is kept beside the others, and counts in full', () => {
  const budget = new MemoryBudget(48 << 20);
  const cache = new TableCache<number>((bytes) => bytes, budget);
  const state = () => [['names', 'a', 'b'].filter((key) => cache.get(key)), budget.usage.cached];
  cache.set('names', 1);
  cache.set('a', 1);
  cache.set('a', 2 * CACHE_BYTES);
  expect(state()).toEqual([['names', 'a'], 2 * CACHE_BYTES + 1]);
  cache.set('b', CACHE_BYTES);
  expect(state()).toEqual([['names', 'b'], CACHE_BYTES + 1]);
  cache.set('b', 1);
  expect(state()).toEqual([['names', 'b'], 2]);
});

test('a table that the caches of the isolate could never hold displaces nothing', () => {
  const budget = new MemoryBudget(48 << 20);
  const cache = new TableCache<number>((bytes) => bytes, budget);
  cache.set('names', 1);
  cache.set('a', CACHE_BYTES);
  cache.set('b', 1);
  cache.set('b', budget.limit / 2 + 1);
  expect([['names', 'a', 'b'].filter((key) => cache.get(key)), budget.usage.cached]).toEqual([
    ['names', 'a'],
    CACHE_BYTES + 1,
  ]);
});
