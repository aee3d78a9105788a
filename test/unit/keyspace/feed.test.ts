import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Feed, type Follower } from '../../../src/keyspace/layers/feed.ts';
import { PLAIN_META, type WatchEvent } from '../../../src/protocol/storage/keyspace.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';

/** A feed whose followers wait again at once. Its clock moves only by its pauses and by `send`. */
function followed(keys: (string | undefined)[], budget = new MemoryBudget(48 << 20), lateMs = 0) {
  const [visited, pauses] = [new Set<number>(), [] as number[]];
  let [now, revision] = [1e6, 0];
  let deliver: (events: WatchEvent[]) => void;
  const sleep = async (ms: number) => {
    pauses.push(ms);
    now += ms + lateMs;
  };
  const feed = new Feed({ prefix: '/' }, 0, { now: () => now, sleep }, budget, () => undefined);
  const followers: Follower[] = keys.map((key, i) => {
    const follower = { key, take: () => true, wake: () => queueMicrotask(() => feed.wait(followers[i]!)) };
    return new Proxy(follower, { get: (target, name) => visited.add(i) && Reflect.get(target, name) });
  });
  for (const follower of followers) {
    feed.follow();
    feed.wait(follower);
  }
  const next = () =>
    new Promise<WatchEvent[]>((resolve) => {
      deliver = resolve;
    });
  feed.carry(followers[0]!, { next, progress: () => undefined, close: () => undefined });
  visited.clear();
  const send = (key: string, afterMs = 0, bytes = 1) => {
    now += afterMs;
    const record = { key, value: new Uint8Array(bytes), meta: PLAIN_META, createRevision: 1, modRevision: ++revision };
    deliver([{ type: 'modified', record }]);
    return settle();
  };
  return { feed, visited, pauses, send };
}

test('an event visits one of 5,000 followers of single keys', async () => {
  const { visited, send } = followed(Array.from({ length: 5_000 }, (_, i) => `/${i}`));
  await send('/77');
  expect([...visited]).toEqual([77]);
});

test('a feed pauses only while events follow each other closely', async () => {
  const { pauses, send } = followed(Array(100).fill(undefined));
  for (let i = 0; i < 3; i++) await send('/a', 100);
  expect(pauses).toEqual([]);
  for (let i = 0; i < 8; i++) await send('/a');
  await send('/a', 100);
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 50, 50]);
});

test('a busy isolate, whose timers are late, keeps collecting events', async () => {
  const { pauses, send } = followed(Array(100).fill(undefined), undefined, 80);
  await send('/a', 100);
  for (let i = 0; i < 8; i++) await send('/a');
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 50, 50]);
});

test('the log gives way to requests', async () => {
  const budget = new MemoryBudget(1e6);
  const { feed, send } = followed([undefined, undefined], budget);
  for (let i = 0; i < 4; i++) await send('/a', 0, 50_000);
  expect(feed.covers(0)).toBe(true);
  budget.charge(1e6);
  expect([feed.covers(2), feed.covers(3)]).toEqual([false, true]);
});
