import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { ReadServer } from '../../../../durable-objects/replica/driver/reads/read-server.ts';
import { resumedPage } from '../../../../src/keyspace/shared/resumed-page.ts';
import type { ListRequest } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeList, decodeListResponse, decodeResponse, encodeList } from '../../../../src/protocol/wire/messages.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { byLabels, CountedStore, PODS, put, times } from '../../../support/counted-store.ts';

vi.setConfig({ testTimeout: 120_000 });

const ALL: ListRequest = { prefix: PODS, limit: 0, consistency: { type: 'any' } };

function serverOf(store: CountedStore, onYield: () => unknown, memory = new MemoryBudget(8e6)): ReadServer {
  const yieldTask = async () => {
    await setImmediate();
    onYield();
  };
  return new ReadServer({ memory, yieldTask }, { state: () => store.state, leader: () => 1 });
}

const list = async (server: ReadServer, body: Uint8Array) =>
  decodeListResponse(decodeResponse(await server.list(decodeList(body))).payload);

describe('a list of the changes since a revision', () => {
  const selector = byLabels({ a: ['b'] });
  const labelled = (name: string | number) => put(PODS + name, { labels: { a: 'b' } });

  it.each([
    ['memory', (store: CountedStore) => store],
    ['storage', (store: CountedStore) => store.wake()],
  ])('is read from %s, until the history is compacted', async (_, prepare) => {
    const store = new CountedStore().write(times(20, labelled));
    const since = { revision: store.state.scalars.revision, records: 20 };
    const changes = [labelled(1), put(`${PODS}2`), { type: 'delete', key: `${PODS}3` } as const, put('/other/a')];
    const server = serverOf(prepare(store.write(changes)), () => undefined);
    const body = encodeList({ ...ALL, selector, since });
    const removed = [`${PODS}2`, `${PODS}3`];
    expect(await list(server, body)).toMatchObject({ records: [{ key: `${PODS}1` }], removed, more: false });
    store.compact();
    const whole = await list(server, body);
    expect([whole.records.length, whole.removed]).toEqual([18, undefined]);
  });

  it('comes in pages', async () => {
    const store = new CountedStore().write([labelled(0)]);
    const request = { ...ALL, selector, maxBytes: 1, since: { revision: store.state.scalars.revision, records: 1 } };
    const server = serverOf(store.write([labelled(2), labelled(1)]), () => undefined);
    expect(await list(server, encodeList(request))).toMatchObject({ records: [{ key: `${PODS}1` }], more: true });
    const rest = await list(server, encodeList({ ...request, after: `${PODS}1` }));
    expect(rest).toMatchObject({ records: [{ key: `${PODS}2` }], more: false, removed: [] });
  });
});

describe('a scan that rejects almost everything', () => {
  const last = `${PODS}last`;
  const request = { ...ALL, selector: byLabels({ a: ['b'] }, 'notIn') };
  const store = new CountedStore().write(times(9_000, (i) => put(PODS + i, { labels: { a: 'b' } })));

  it('keeps its revision across yields and requests', async () => {
    const { revision } = store.write([put(last)]).wake().state.scalars;
    const server = serverOf(store, () => store.write([put(last)]).state.flush());
    const read = vi.fn((part: ListRequest) => list(server, encodeList(part)));
    const page = await resumedPage(request, read);
    expect(page).toMatchObject({ revision, more: false, records: [{ key: last, modRevision: revision }] });
    expect(read).toHaveBeenCalledTimes(2);
  });

  it('runs to its end for a Worker that sends no page size and no flags', async () => {
    const yielded = vi.fn();
    const page = await list(serverOf(store.write([put(last)]).wake(), yielded), encodeList(request).slice(0, -2));
    expect(page.records).toHaveLength(1);
    expect(yielded).toHaveBeenCalledTimes(8);
  });

  it.each([
    ['compacted', () => store.write([put(last)]).compact()],
    ['unavailable', () => store.wake()],
  ])('fails when its snapshot becomes %s', async (status, change) => {
    await expect(list(serverOf(store, change), encodeList(request))).rejects.toMatchObject({ status });
  });
});

describe('large reads', () => {
  const store = new CountedStore().write(times(20, (i) => put(PODS + i, {}, 1e6)));

  it.each([
    ['gets', (server: ReadServer, i: number) => server.get([PODS + i])],
    ['pages', (server: ReadServer) => server.list(decodeList(encodeList({ ...ALL, maxBytes: 1 })))],
  ])('queue for memory: 20 concurrent %s', async (_, read) => {
    const budget = new MemoryBudget(8e6);
    const usages: MemoryBudget['usage'][] = [];
    const server = serverOf(store.wake(budget), () => usages.push(budget.usage), budget);
    for (const { length } of await Promise.all(times(20, (i) => read(server, i)))) expect(length).toBeGreaterThan(1e6);
    expect(usages[0]?.queued).toBe(18);
    expect(Math.max(...usages.map(({ reserved, cached }) => reserved + cached))).toBeLessThanOrEqual(8e6);
    await expect.poll(() => budget.usage.reserved).toBe(0);
  });

  it('refuse a get that no message could hold', () => {
    const get = () => serverOf(store, vi.fn()).get(times(40, () => `${PODS}0`));
    expect(get).toThrow(expect.objectContaining({ status: 'tooLarge' }));
  });

  it('leave caches that give way to requests', () => {
    const budget = new MemoryBudget(24e6);
    store.wake(budget).write(times(3, (i) => put(`${PODS}cached/${i}`, {}, 1e6)));
    store.list({ prefix: `${PODS}cached/` });
    expect(budget.usage.cached).toBeGreaterThan(9e6);
    budget.charge(24e6);
    expect(budget.usage.cached).toBeLessThanOrEqual(2e6);
    expect(store.list({ prefix: `${PODS}cached/` })).toHaveLength(3);
  });
});
