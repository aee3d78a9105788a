import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Feeds } from '../../../../src/keyspace/layers/feeds.ts';
import { SharedWatches } from '../../../../src/keyspace/layers/shared-watches.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../../../src/util/watch-quota.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const PATH = '/api/v1/namespaces/default/configmaps';
const LARGE = 900_000;
let app: TestApp;
let clients: AbortController;

beforeEach(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  app = await testApp();
  const { keyspace } = app;
  const direct = { get: keyspace.get.bind(keyspace), watch: keyspace.watch.bind(keyspace) };
  const shared = new SharedWatches(direct, keyspace, new Feeds(), { now: () => Date.now(), sleep: async () => {} });
  keyspace.watch = (request, signal) => shared.watch(request, signal);
  clients = new AbortController();
  vi.useFakeTimers();
});

afterEach(() => {
  clients.abort();
  vi.useRealTimers();
  expect(isolateMemory.usage.reserved).toBe(0);
});

async function watch(query = '', accept = 'application/json'): Promise<Response> {
  const request = new Request(`https://test${PATH}?watch=1&${query}`, { headers: { accept } });
  // Node.js stops following a signal once the request is collected.
  const response = await app.fetch(Object.defineProperty(request, 'signal', { value: clients.signal }));
  await vi.advanceTimersByTimeAsync(1);
  return response;
}

async function create(name: string, bytes = 1): Promise<void> {
  const { status } = await app.call('POST', PATH, { metadata: { name }, data: { value: 'x'.repeat(bytes) } });
  expect(status).toBe(201);
  await vi.advanceTimersByTimeAsync(1);
}

async function eventsOf(response: Response): Promise<{ type: string; object: Record<string, unknown> }[]> {
  return (await response.text())
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
}

test('a watch beyond the quota gets 429, until the leases of cancelled requests expire', async () => {
  watchQuota.renew(new WatchLease(), 0.75 * isolateMemory.limit - 10_000);
  expect((await watch()).status).toBe(200);
  const refused = await watch();
  expect([refused.status, refused.headers.has('retry-after')]).toEqual([429, true]);
  await create('served-meanwhile');
  await vi.advanceTimersByTimeAsync(180_000);
  expect((await watch()).status).toBe(200);
});

test('stalled clients hold one copy of an event, and fail only when the memory is needed', async () => {
  const [late, ...stalled] = [await watch('timeoutSeconds=9'), await watch(), await watch(), await watch()];
  await create('large', LARGE);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await eventsOf(late!)).toMatchObject([{ type: 'ADDED' }]);
  expect(isolateMemory.usage.reserved).toBeGreaterThan(LARGE);
  expect(isolateMemory.usage.reserved).toBeLessThan(1.5 * LARGE);
  (await isolateMemory.reserve(isolateMemory.limit, { kind: 'page' })).release();
  await vi.advanceTimersByTimeAsync(1);
  expect(isolateMemory.usage.reserved).toBe(0);
  for (const response of stalled) await expect(response.text()).rejects.toThrow('stopped reading');
});

test('table watches that share events each get the columns once', async () => {
  const table = async () => eventsOf(await watch('timeoutSeconds=9', 'application/json;as=Table;g=meta.k8s.io;v=v1'));
  const tables = [table(), table()];
  await vi.advanceTimersByTimeAsync(100);
  for (const name of ['a', 'b']) await create(name);
  await vi.advanceTimersByTimeAsync(10_000);
  for (const events of await Promise.all(tables))
    expect(events.map(({ object }) => Array.isArray(object.columnDefinitions))).toEqual([true, false]);
});

test('bookmarks come at the end of a slowly read state and at the end of a long watch', async () => {
  for (const name of ['c', 'b', 'a']) await create(name, LARGE);
  const response = await watch('allowWatchBookmarks=true&timeoutSeconds=80');
  await vi.advanceTimersByTimeAsync(70_000);
  const events = eventsOf(response);
  await vi.advanceTimersByTimeAsync(20_000);
  expect((await events).map(({ type }) => type)).toEqual(['ADDED', 'ADDED', 'ADDED', 'BOOKMARK', 'BOOKMARK']);
});
