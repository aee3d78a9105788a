import { setImmediate as nextTask } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { boundedGet, ResponseTooLargeError } from '../../../src/keyspace/shared/bounded-get.ts';

/** Reads a record of `bytes` from `readers` requests at once. */
async function readConcurrently(readers: number, bytes: number) {
  const seen = { calls: 0, locks: 0, inFlight: 0, mostInFlight: 0 };
  const read: Parameters<typeof boundedGet>[1] = async ({ type }, maxBytes = Infinity) => {
    seen.calls++;
    if (type === 'lock') seen.locks++;
    if (bytes > maxBytes) throw new ResponseTooLargeError(bytes);
    seen.mostInFlight = Math.max(seen.mostInFlight, ++seen.inFlight);
    await nextTask();
    seen.inFlight--;
    return { records: [], revision: 1, policyRevision: 1 };
  };
  await Promise.all(Array.from({ length: readers }, () => boundedGet({ type: 'lock' }, read)));
  return seen;
}

it('has few large responses in flight, and locks each key once', async () => {
  expect(await readConcurrently(50, 3 << 20)).toMatchObject({ mostInFlight: 9, locks: 50 });
});

it('takes one call for a few large reads, and for any number of small ones', async () => {
  expect(await readConcurrently(3, 3 << 20)).toMatchObject({ calls: 3 });
  expect(await readConcurrently(200, 10_000)).toMatchObject({ calls: 200, mostInFlight: 200 });
});
