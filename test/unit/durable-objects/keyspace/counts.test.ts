import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { countKeys, type KeyCounts } from '../../../../durable-objects/keyspace/counts.ts';
import { ReadServer } from '../../../../durable-objects/replica/driver/reads/read-server.ts';
import { countsOf } from '../../../../durable-objects/replica/operations/stats.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { CountedStore, PODS, put, times } from '../../../support/counted-store.ts';

const TOYS = '/registry/a.test/toys/';
const PREFIXES = [PODS, TOYS];

function count({ state }: CountedStore, earlier?: KeyCounts, prefixes = PREFIXES, between?: () => void): KeyCounts {
  const steps = countKeys(state, state.scalars.revision, prefixes, earlier);
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
    between?.();
  }
}

const withPods = (length: number): CountedStore => new CountedStore().write(times(length, (i) => put(`${PODS}a/${i}`)));

it('agrees with a list after any writes, restarts, compactions and changes of the prefixes', async () => {
  const key = fc.tuple(fc.constantFrom(...PREFIXES, '/registry/podsx/'), fc.nat(3)).map((parts) => parts.join('a/'));
  const step = fc.tuple(
    fc.constantFrom('put', 'put', 'delete', 'wake', 'compact', 'count'),
    key,
    fc.subarray(PREFIXES),
  );
  const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
    const store = withPods(20);
    let last = count(store);
    for (const [action, key, prefixes] of steps) {
      if (action === 'put') store.write([put(key)]);
      else if (action === 'delete') store.write([{ type: 'delete', key }]);
      else if (action !== 'count') store[action]();
      else {
        last = count(store, last, prefixes);
        expect([...last.counts]).toEqual(prefixes.map((prefix) => [prefix, store.list({ prefix }).length]));
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});

it('reads one row per change since the last count, and no record', () => {
  const store = withPods(2_000);
  const first = count(store);
  store.write([put(`${PODS}a/0`), put(`${TOYS}a`), { type: 'delete', key: `${PODS}a/1` }]).wake();
  const second = count(store, first);
  expect([...second.counts.values()]).toEqual([1_999, 1]);
  expect(store.counts).toMatchObject({ rows: 3, recordBytes: 0 });
  expect(count(store.wake(), second)).toEqual(second);
  expect(store.counts.rows).toBe(0);
});

it('counts again instead of reading a history that is longer than the keys', () => {
  const store = withPods(2);
  const first = count(store);
  for (let i = 0; i < 100; i++) store.write([put(`${PODS}a/0`)]);
  expect(count(store.wake(), first).counts.get(PODS)).toBe(2);
  expect(store.counts.rows).toBe(PREFIXES.length);
});

it('counts again if the history is compacted between two steps', () => {
  const store = withPods(2_000);
  const first = count(store);
  store.write(times(1_500, (i) => put(`${TOYS}${i}`))).write(times(500, (i) => put(`${TOYS}${i + 1_400}`)));
  let steps = 0;
  const { counts } = count(store.wake(), first, PREFIXES, () => {
    steps++;
    for (store.compact(); store.state.sweep(true););
  });
  expect([...counts.values()]).toEqual([2_000, 1_900]);
  expect(steps).toBeGreaterThan(1);
});

it('responds when the counts cannot be stored', async () => {
  const { state } = withPods(2_000);
  const readServer = new ReadServer(
    { memory: isolateMemory, yieldTask: async () => {} },
    { state: () => state, leader: () => 0 },
  );
  const put = vi.fn(() => {
    throw new Error('SQLITE_FULL');
  });
  expect(await countsOf(readServer, { get: () => undefined, put }, PREFIXES)).toEqual([2_000, 0]);
  expect(put).toHaveBeenCalledOnce();
});
