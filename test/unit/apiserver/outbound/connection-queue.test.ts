import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ConnectionQueue, withQueue } from '../../../../src/apiserver/outbound/connection-queue.ts';
import { outboundOf } from '../../../../src/apiserver/outbound/index.ts';

const TIMEOUT = 1_000;
const SIX = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => `hang-${name}`);
let started: string[];
let outcomes: string[];

beforeEach(() => {
  [started, outcomes] = [[], []];
  vi.useFakeTimers();
  vi.stubGlobal('fetch', async (url: string) => {
    started.push(new URL(url).pathname.slice(1));
    return url.includes('hang') ? new Promise(() => undefined) : new Response();
  });
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

function call(name: string, signal?: AbortSignal, timeoutMilliseconds = TIMEOUT): void {
  outboundOf({})({ method: 'GET', url: `https://peer.test/${name}`, timeoutMilliseconds, signal }).then(
    () => outcomes.push(`${name}: ok`),
    (error) => outcomes.push(`${name}: ${error.reason}`),
  );
}

it("a call's timeout starts when it leaves the queue", async () => {
  const { signal } = new AbortController();
  for (const name of SIX) call(name, signal);
  call('healthy', signal, 1);
  call('hang-last', signal);
  await vi.advanceTimersByTimeAsync(TIMEOUT - 1);
  expect([started, outcomes]).toEqual([SIX, []]);
  await vi.advanceTimersByTimeAsync(TIMEOUT);
  expect(outcomes.toSorted()).toEqual([...SIX.map((name) => `${name}: context deadline exceeded`), 'healthy: ok']);
  await vi.advanceTimersByTimeAsync(1);
  expect(outcomes).toHaveLength(8);
});

it('requests do not share a queue, and a canceled one starts no more calls', async () => {
  const request = new AbortController();
  for (const name of [...SIX, 'queued']) call(name, request.signal);
  call('other', new AbortController().signal);
  await vi.advanceTimersByTimeAsync(0);
  request.abort();
  await vi.advanceTimersByTimeAsync(0);
  expect(started).toEqual([...SIX, 'other']);
  expect(outcomes).toContain('queued: context canceled');
  expect(vi.getTimerCount()).toBe(0);
});

it('in an object, calls to one hanging peer delay no other, and all end within two timeouts', async () => {
  const queue = new ConnectionQueue(2);
  for (const name of [...Array(48).fill('hang'), ...Array(10).fill('healthy')])
    withQueue(queue, () => call(name, new AbortController().signal));
  await vi.advanceTimersByTimeAsync(0);
  expect(outcomes).toEqual(Array(10).fill('healthy: ok'));
  await vi.advanceTimersByTimeAsync(2 * TIMEOUT);
  expect(outcomes).toHaveLength(58);
});

it('in an object, peers that timed out leave connections for the others', async () => {
  const queue = new ConnectionQueue(2);
  for (const name of SIX) withQueue(queue, () => call(name));
  await vi.advanceTimersByTimeAsync(TIMEOUT);
  for (const name of [...SIX, 'healthy']) withQueue(queue, () => call(name));
  await vi.advanceTimersByTimeAsync(0);
  expect(outcomes.slice(6)).toEqual(['healthy: ok']);
});
