import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { KeyFilter } from '../../../../durable-objects/keyspace/key-filter.ts';

const key = fc.oneof(fc.stringMatching(/^[a-z/]{0,4}$/), fc.string({ unit: 'binary', maxLength: 3 }));
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ type: fc.constant('put' as const), keys: fc.array(key, { maxLength: 40 }) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('delete' as const), keys: fc.array(key, { maxLength: 40 }) }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant('learn' as const) }) },
);

/** Stored keys as SQLite has them: in the order of their bytes. */
const inOrder = (keys: Iterable<string>) =>
  [...keys].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))).map((key) => ({ key, revision: 1 }));

it('no live key is taken for absent, whatever came before, and nearly every other one is', async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(key, { maxLength: 200 }), fc.array(step, { maxLength: 60 }), (stored, steps) => {
      const live = new Set(stored);
      const filter = new KeyFilter(64);
      const learn = () =>
        filter.learn({
          keys: ({ from }, limit) =>
            inOrder(live)
              .filter(({ key }) => Buffer.compare(Buffer.from(key), Buffer.from(from)) >= 0)
              .slice(0, limit),
        });
      for (const change of steps) {
        if (change.type === 'learn') learn();
        else
          for (const key of change.keys) {
            if (change.type === 'delete' && live.delete(key)) filter.delete();
            if (change.type === 'put' && !live.has(key)) filter.add(key);
            if (change.type === 'put') live.add(key);
          }
        for (const key of live) expect(filter.isAbsent(key)).toBe(false);
      }
      learn();
      const others = Array.from({ length: 200 }, (_, i) => `other/${i}`);
      expect(others.filter((key) => filter.isAbsent(key)).length).toBeGreaterThan(150);
    }),
  );
});

it('learns a large state little by little', () => {
  const live = inOrder(Array.from({ length: 2_500 }, (_, i) => `key/${i}`));
  const filter = new KeyFilter();
  const steps: boolean[] = [];
  for (let i = 0; i < 4; i++) {
    filter.learn({ keys: ({ from }, limit) => live.filter(({ key }) => key >= from).slice(0, limit) });
    steps.push(filter.isAbsent('none'));
  }
  expect(steps).toEqual([false, false, true, true]);
  expect(live.some(({ key }) => filter.isAbsent(key))).toBe(false);
});
