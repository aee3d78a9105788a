import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { rangeOf } from '../../../../durable-objects/keyspace/storage.ts';
import { DamagedError, noteDamage } from '../../../../durable-objects/replica/sql/damage.ts';
import { postingOf } from '../../../../durable-objects/replica/sql/postings.ts';
import { repair } from '../../../../durable-objects/replica/sql/repair.ts';
import { compareKeys } from '../../../../src/protocol/storage/key-order.ts';
import type { Operation, Requirement, Selector } from '../../../../src/protocol/storage/keyspace.ts';
import { matches } from '../../../../src/protocol/storage/selector-match.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { byLabels, CountedStore, PODS, put, times } from '../../../support/counted-store.ts';

vi.setConfig({ testTimeout: 120_000 });

const NAMES = ['a', '"\n', '\uffee', '😀'];
const keyOf = (i: number) => `${PODS}${i % 3}/${NAMES[i % 4]}${i}`;

function operation(i: number, variant: number): Operation {
  if (variant === 0) return { type: 'delete', key: keyOf(i) };
  const labels = { a: `${i % variant}`, ...(variant > 2 && { b: `${i % 2}` }) };
  const node = ['', '0', '1'][(i + variant) % 3]!;
  const terms = node !== '' && variant % 2 === 0 ? [`node:${node}`] : [];
  return put(keyOf(i), { labels, fields: { 'spec.nodeName': node }, terms });
}

async function repairLive({ sql }: CountedStore): Promise<void> {
  noteDamage(sql, new DamagedError('live', 0, 'test'));
  expect(
    await repair(
      sql,
      async () => false,
      (write) => write(),
    ),
  ).toEqual([]);
}

const ACTIONS = {
  flush: (store: CountedStore) => store.state.flush(),
  wake: (store: CountedStore) => store.wake(new MemoryBudget(40_000)),
  repair: async (store: CountedStore) => {
    await repairLive(store);
    store.wake();
  },
  build: (store: CountedStore) => store.state.buildIndex(),
  none: () => undefined,
};

const step = fc.record({
  from: fc.nat(300),
  length: fc.nat(400),
  variant: fc.nat(5),
  action: fc.constantFrom('flush', 'wake', 'repair', 'build', 'build', 'none'),
});
const requirement = (...keys: string[]): fc.Arbitrary<Requirement> =>
  fc.record({
    op: fc.constantFrom('in', 'in', 'notIn'),
    key: fc.constantFrom(...keys),
    values: fc.subarray(['', '0', '1', '2'], { minLength: 1 }),
  });
const query = fc.record({
  prefix: fc.constantFrom(PODS, `${PODS}1/`),
  limit: fc.constantFrom(0, 30, 64),
  selector: fc.record({
    labels: fc.array(requirement('a', 'b'), { maxLength: 2 }),
    fields: fc.array(requirement('spec.nodeName'), { maxLength: 1 }),
  }),
});

/** The expected result, from the history alone. */
function replayed({ state }: CountedStore, prefix: string, selector: Selector, at: number): string[] {
  const history = [...state.history(0, rangeOf(prefix))].filter(({ revision }) => revision <= at);
  return [...new Map(history.map((version) => [version.key, version])).values()]
    .filter(({ deleted, record }) => !deleted && matches(record, selector))
    .sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)))
    .map(({ key, revision }) => `${key}@${revision}`);
}

function build(store: CountedStore): CountedStore {
  while (!store.wake().state.isIndexed) store.state.buildIndex();
  return store;
}

describe('the label index', () => {
  it('is rebuilt after an older release wrote without it', () => {
    const store = new CountedStore().write([operation(0, 1)]).wake();
    const asked = { selector: byLabels({ a: ['0'] }) };
    store.sql.exec('UPDATE scalars SET indexed_to = NULL');
    store.write([operation(1, 1)]).wake();
    store.sql.exec('INSERT OR REPLACE INTO live (key, revision, checksum) SELECT key, revision, checksum FROM live');
    expect(store.list(asked)).toHaveLength(2);
    expect(build(store).list(asked)).toHaveLength(2);
  });

  it('agrees with a scan at every revision, through flushes, restarts and rebuilds', async () => {
    const rounds = fc.array(fc.tuple(step, query, fc.nat()), { minLength: 4, maxLength: 8 });
    const property = fc.property(rounds, async (all) => {
      const store = new CountedStore();
      for (const [{ from, length, variant, action }, asked, past] of all) {
        await ACTIONS[action](store.write(times(length, (i) => operation(from + i, variant))));
        const present = store.state.scalars.revision;
        for (const revision of [present, past % (present + 1)])
          expect(store.list({ ...asked, revision })).toEqual(replayed(store, asked.prefix, asked.selector, revision));
      }
    });
    await fc.assert(property, { numRuns: 25 });
  });

  it('is built in bounded steps that survive restarts, and is used only when complete', async () => {
    const store = new CountedStore().write(times(1_200, (i) => operation(i, 120))).wake();
    const selector = byLabels({ a: ['7'] });
    await repairLive(store);
    let steps = 0;
    while (!store.wake().state.isIndexed) {
      store.state.buildIndex();
      expect(store.counts.rows).toBeLessThan(1_000);
      steps++;
      store.write([put(`${PODS}0/${steps}`, { labels: { a: '7' } })]).wake();
      expect(store.list({ selector })).toHaveLength(10 + steps);
    }
    expect(steps).toBe(5);
    store.list({ selector });
    expect(store.counts.rows).toBeLessThan(40);
  });

  it.each([
    "UPDATE postings SET data = replace(data, 'a0', 'a1')",
    'UPDATE live SET meta = substr(meta, 2)',
    'UPDATE live SET record_checksum = 1',
  ])('detects and repairs: %s', async (damage) => {
    const store = new CountedStore().write(times(10, (i) => operation(i, 2))).wake();
    const asked = { selector: byLabels({ a: ['0'] }) };
    store.sql.exec(damage);
    expect(() => store.list(asked)).toThrow(DamagedError);
    await repairLive(store);
    expect(build(store).list(asked)).toHaveLength(5);
  });

  it('reports a damaged value as damage to its version', () => {
    const store = new CountedStore().write([operation(0, 1)]).wake();
    store.sql.exec('UPDATE versions SET record = substr(record, 2)');
    expect(() => store.list({})).toThrow('corrupt row in versions, 1');
  });

  it('finds a record with thousands of labels through one posting', () => {
    const labels = Object.fromEntries(times(3_000, (i) => [`label-${i}`, 'x']));
    const store = new CountedStore().write([put(keyOf(0), { labels })]);
    store.state.flush();
    expect(store.counts.indexWrites).toBe(1);
    expect(store.wake().list({ selector: byLabels({ 'label-2999': ['x'] }) })).toHaveLength(1);
    expect(store.list({ selector: byLabels({ 'label-2999': ['y'] }) })).toEqual([]);
  });

  it('tells apart labels with the same hash', () => {
    expect(postingOf('plumless=x', '')).toBe(postingOf('buckeroo=x', ''));
    const store = new CountedStore().write([put(keyOf(0), { labels: { plumless: 'x', buckeroo: 'x' } })]).wake();
    store.write([put(keyOf(0), { labels: { plumless: 'x' } })]).wake();
    expect(store.list({ selector: byLabels({ plumless: ['x'] }) })).toHaveLength(1);
    expect(store.list({ selector: byLabels({ buckeroo: ['x'] }) })).toEqual([]);
  });

  it('orders keys by their UTF-8 bytes', async () => {
    const key = fc.string({ unit: fc.constantFrom(...NAMES, '😁', '\0'), maxLength: 3 });
    const agrees = (a: string, b: string) => Math.sign(compareKeys(a, b)) === Buffer.from(a).compare(Buffer.from(b));
    await fc.assert(fc.property(key, key, agrees), { numRuns: 1_000 });
  });
});
