/** The timers of the controller, and what quotas are decided from. */
import { expect, test, vi } from 'vitest';
import {
  replaceTimers,
  type Timer,
  timersAfter,
  timersOf,
} from '../../../../../src/management/lifecycle/runs/timers.ts';
import { lowest } from '../../../../../src/management/quotas/ceilings.ts';
import { countCreations, recordCreation } from '../../../../../src/management/quotas/creations.ts';
import { memoryKeyspace } from '../../../../support/memory-keyspace.ts';

const timer = (name: string, dueAt: number): Timer => ({ name, dueAt, failures: 0 });

test('timers are read in order of time, in pages of 16 and then 256', async () => {
  const keyspace = memoryKeyspace();
  const timers = Array.from({ length: 300 }, (_, index) => timer(`c${index}`, index));
  await keyspace.propose({ conditions: [], operations: timers.flatMap((each) => replaceTimers([], each)) });
  const list = vi.spyOn(keyspace, 'list');
  expect(await Array.fromAsync(timersAfter(keyspace, undefined))).toEqual(timers);
  expect(list.mock.calls.map(([{ limit }]) => limit)).toEqual([16, 256, 256]);
});

test("a cluster's timer replaces its earlier ones, and no other cluster's", async () => {
  const keyspace = memoryKeyspace();
  for (const next of [timer('a', 1), timer('b', 2), timer('a', 3), timer('c', Infinity)])
    await keyspace.propose({ conditions: [], operations: replaceTimers(await timersOf(keyspace, next.name), next) });
  expect(await Array.fromAsync(timersAfter(keyspace, undefined))).toEqual([timer('b', 2), timer('a', 3)]);
});

test("all of an owner's creations count, and no other owner's, and their records expire", async () => {
  const [keyspace, now] = [memoryKeyspace(), new Date()];
  const operations = ['a', 'a', 'a', 'ab'].map((owner, index) => recordCreation(owner, `${index}`, now));
  await keyspace.propose({ conditions: [], operations });
  expect(await countCreations(keyspace, 'a', now)).toBe(3);
  expect(operations[0]).toMatchObject({ ttlSeconds: 86_400 });
});

test('a ceiling lowers limits and their defaults, and raises none', () => {
  expect(lowest({ watches: 9, requestsPerSecond: 1 }, { watches: 3, requestsPerSecond: 5, storage: '16Mi' })).toEqual({
    watches: 3,
    requestsPerSecond: 1,
    storage: '16Mi',
  });
});
