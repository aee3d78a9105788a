import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { SharedLoads } from '../../../../src/apiserver/policy/shared-loads.ts';
import { OverloadedError, ShardAbsentError, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Ten requests miss the cache at once. */
function misses() {
  const shared = new SharedLoads<string>();
  const loads: PromiseWithResolvers<string>[] = [];
  const outcomes: unknown[] = [];
  let cached: string | undefined;
  const load = async (): Promise<string> => {
    loads.push(Promise.withResolvers());
    cached = await loads.at(-1)!.promise;
    return cached;
  };
  const get = (key = 'tenant') => {
    const note = (outcome: unknown) => outcomes.push(outcome);
    void shared.get(key, () => cached, load).then(note, note);
  };
  for (let i = 0; i < 10; i++) get();
  return { loads, outcomes, get };
}

test('a slow load is joined by one more every 3 s, and the first result serves all who wait', async () => {
  const { loads, outcomes } = misses();
  await vi.advanceTimersByTimeAsync(7_000);
  expect(loads).toHaveLength(3);
  loads[1]!.resolve('policy');
  await vi.advanceTimersByTimeAsync(0);
  expect(outcomes).toEqual(Array(8).fill('policy'));
});

test('after an outage one request loads again, and only that failure is shared', async () => {
  const { loads, outcomes } = misses();
  const [before, after] = [new UnavailableError('before they came'), new UnavailableError('after')];
  loads[0]!.reject(before);
  await vi.advanceTimersByTimeAsync(0);
  expect([loads.length, outcomes]).toEqual([2, [before]]);
  loads[1]!.reject(after);
  await vi.advanceTimersByTimeAsync(0);
  expect([loads.length, outcomes]).toEqual([2, [before, ...Array(9).fill(after)]]);
});

test('an overloaded shard gets one more load, not one from each request', async () => {
  const { loads, outcomes } = misses();
  const overloaded = new OverloadedError('the shard is overloaded');
  loads[0]!.reject(overloaded);
  await vi.advanceTimersByTimeAsync(0);
  expect(loads).toHaveLength(2);
  loads[1]!.reject(overloaded);
  await vi.advanceTimersByTimeAsync(0);
  expect([loads.length, outcomes]).toEqual([2, Array(10).fill(overloaded)]);
});

test('an error that depends on who asks is not shared', async () => {
  const { loads, outcomes } = misses();
  const absent = new ShardAbsentError('another request may create it');
  loads[0]!.reject(absent);
  await vi.advanceTimersByTimeAsync(0);
  expect([loads.length, outcomes]).toEqual([10, [absent]]);
});

test('another tenant does not wait', () => {
  const { loads, get } = misses();
  get('other');
  expect(loads).toHaveLength(2);
});
