import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CachingKeyspace, RecentRecords } from '../../../src/keyspace/layers/recent-records.ts';
import type { Batch, Keyspace } from '../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';

const KEYS = ['/registry/configmaps/n/a', '/registry/configmaps/n/b'];
const meta = {
  labels: {},
  fields: {},
  terms: [],
  tag: { storageVersion: 'v1', schema: 0, typeMetaEnd: 0, resourceVersionAt: 0 },
};
const put = (key: string, text: string) => {
  return { type: 'put' as const, key, value: new TextEncoder().encode(text), meta: { ...meta } };
};
const textOf = ({ value }: { value: Uint8Array }) => new TextDecoder().decode(value);

/** An isolate over a shard that others use too; `reads` counts those that reached the shard. */
function isolate(shard: Keyspace, now: () => number, loses: () => boolean = () => false) {
  const counted = { reads: 0 };
  const inner: Keyspace = {
    get: (keys, consistency) => {
      counted.reads++;
      return shard.get(keys, consistency);
    },
    propose: async (batch) => {
      const result = await shard.propose(batch);
      if (loses()) throw new Error('the answer was lost');
      return result;
    },
    list: (request) => shard.list(request),
    watch: (request, signal) => shard.watch(request, signal),
  };
  return Object.assign(new CachingKeyspace(inner, new RecentRecords(), now), { counted });
}

type Isolate = ReturnType<typeof isolate>;

/** Adds a letter to a record, deciding on what the isolate remembers; how often it had to try. */
async function append(keyspace: Isolate, key: string, letter: string): Promise<number> {
  for (let tries = 1; ; tries++) {
    const record = (await keyspace.get([key], { type: 'leader', cached: true })).records[0];
    const batch: Batch = {
      conditions: [record ? { type: 'revision', key, revision: record.modRevision } : { type: 'absent', key }],
      operations: [put(key, (record ? textOf(record) : '') + letter)],
    };
    if ((await keyspace.propose(batch)).ok) return tries;
  }
}

describe('records that an isolate remembers', () => {
  it('spare it the read before a change of what it wrote or read last', async () => {
    const keyspace = isolate(memoryKeyspace(), () => 0);
    const [key] = KEYS as [string];
    await append(keyspace, key, 'a');
    const { reads } = keyspace.counted;
    for (const letter of 'bcd') expect(await append(keyspace, key, letter)).toBe(1);
    expect(keyspace.counted.reads).toBe(reads);
    expect(textOf((await keyspace.get([key], { type: 'linearizable' })).records[0]!)).toBe('abcd');
  });

  it('lose no change of another isolate, and cost one more try at most', async () => {
    const step = fc.record({
      who: fc.constantFrom(0, 1),
      key: fc.constantFrom(...KEYS),
      act: fc.constantFrom('append', 'append', 'append', 'read', 'delete'),
      ms: fc.constantFrom(0, 0, 20_000),
      lost: fc.constantFrom(false, false, true),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const shard = memoryKeyspace();
        let now = 0;
        let lost = false;
        const isolates = [0, 1].map(() =>
          isolate(
            shard,
            () => now,
            () => lost,
          ),
        );
        const expected = new Map<string, string>();
        for (const [i, step] of steps.entries()) {
          const { who, key, act } = step;
          const keyspace = isolates[who]!;
          const letter = String.fromCharCode(97 + (i % 26));
          now += step.ms;
          if (act === 'append') {
            lost = step.lost;
            const tries = await append(keyspace, key, letter).catch(() => 0);
            lost = false;
            if (tries === 0) {
              // Written or not, but nothing else.
              const record = (await shard.get([key], { type: 'leader' })).records[0];
              const before = expected.get(key);
              expect([before, (before ?? '') + letter]).toContain(record && textOf(record));
              if (record) expected.set(key, textOf(record));
            } else {
              expect(tries).toBeLessThanOrEqual(2);
              expected.set(key, (expected.get(key) ?? '') + letter);
            }
          } else if (act === 'delete') {
            await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key }] });
            expected.delete(key);
          }
          const record = (await keyspace.get([key], { type: 'linearizable' })).records[0];
          expect(record && textOf(record)).toBe(expected.get(key));
        }
      }),
    );
  });
});
