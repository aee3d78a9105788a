import { afterEach, expect, test, vi } from 'vitest';
import { PAGE_BYTES, type PageOptions, pagesOf } from '../../../src/keyspace/shared/pages.ts';
import { type ListRequest, PLAIN_META } from '../../../src/protocol/storage/keyspace.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';

const RECORDS = 9;

/** Each record fills a page. */
async function collection({ budgetPages = 48, latencyMs = 0 } = {}) {
  vi.useFakeTimers({ toFake: ['Date'] });
  const keyspace = memoryKeyspace();
  const put = (i: number, value = new Uint8Array(PAGE_BYTES - 1_000)) =>
    keyspace.propose({ conditions: [], operations: [{ type: 'put', key: `/a/${i}`, value, meta: PLAIN_META }] });
  for (let i = 0; i < RECORDS; i++) await put(i);
  const list = vi.fn((request: ListRequest) => {
    vi.advanceTimersByTime(latencyMs);
    return keyspace.list(request);
  });
  const budget = new MemoryBudget(budgetPages * PAGE_BYTES);
  const open = (options: PageOptions = {}, limit = 0) =>
    pagesOf({ list }, { prefix: '/a/', limit, consistency: { type: 'linearizable' } }, { budget, ...options });
  return { put, list, budget, open };
}

const lengths = (pages: ReturnType<typeof pagesOf>) => Array.fromAsync(pages, ({ records }) => records.length);

afterEach(() => void vi.useRealTimers());

test.each([true, false])('snapshot %s decides whether later writes show', async (snapshot) => {
  const { open, put, budget } = await collection();
  const pages = open({ snapshot });
  await pages.next();
  await put(RECORDS);
  expect(await lengths(pages)).toHaveLength(snapshot ? RECORDS - 1 : RECORDS);
  expect(budget.usage.reserved).toBe(0);
});

test('the limit counts over all pages', async () => {
  expect(await lengths((await collection()).open({}, 3))).toEqual([1, 1, 1]);
});

test('pages from a distant replica grow', async () => {
  expect(await lengths((await collection({ latencyMs: 100 })).open())).toEqual([1, 4, 4]);
});

test.each([
  [48, 2],
  [4, 1],
])('with a budget of %i pages, %i are read before the second is asked for', async (budgetPages, reads) => {
  const { open, list } = await collection({ budgetPages });
  await open().next();
  expect(list).toHaveBeenCalledTimes(reads);
});

test('a reader that does not fit waits for another to finish', async () => {
  const { open, budget } = await collection({ budgetPages: 4 });
  const first = open();
  await first.next();
  const second = lengths(open());
  await expect.poll(() => budget.usage.queued).toBe(1);
  await first.return();
  expect(await second).toHaveLength(RECORDS);
});

test('a later page that would overrun the budget queues', async () => {
  const { open, put, budget } = await collection({ budgetPages: 7 });
  await put(1, new Uint8Array(3 * PAGE_BYTES));
  const [first, second] = [open(), open()];
  await Promise.all([first.next(), second.next()]);
  const rest = lengths(second);
  await expect.poll(() => budget.usage.queued).toBe(1);
  await first.return();
  expect(await rest).toHaveLength(RECORDS - 1);
  expect(budget.usage.reserved).toBe(0);
});

test('cancelled pages release their memory and do not look complete', async () => {
  const { open, budget } = await collection();
  const client = new AbortController();
  const pages = open({ signal: client.signal });
  await pages.next();
  client.abort();
  expect(budget.usage.reserved).toBe(0);
  await expect(pages.next()).rejects.toThrow('cancelled');
});
