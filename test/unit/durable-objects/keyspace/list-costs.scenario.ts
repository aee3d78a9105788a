import { beforeEach, describe, expect, it, vi } from 'vitest';
import { STEP_ROWS } from '../../../../durable-objects/keyspace/snapshots.ts';
import { rangeOf } from '../../../../durable-objects/keyspace/storage.ts';
import { type Operation, PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../../../src/protocol/storage/records.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { byLabels, byNode, CountedStore, PODS, put, times } from '../../../support/counted-store.ts';
import { wholePage } from '../../../support/whole-page.ts';

vi.setConfig({ testTimeout: 120_000 });

const COUNT = 10_000;
const RECORD_BYTES = 250;
const GIZMOS = '/registry/example.com/gizmos/';
const keyOf = (i: number) => `${PODS}ns-${i % 3}/pod-${i}`;
const remove = (i: number): Operation => ({ type: 'delete', key: keyOf(i) });

function pod(i: number, size = 100): Operation {
  const labels = { app: `app-${i % 500}`, tier: 'web' };
  const node = `node-${i % 250}`;
  const placed = i > 0 && { fields: { 'spec.nodeName': node }, terms: [`node:${node}`] };
  return put(keyOf(i), { labels, ...placed }, size);
}

const filled = (count = COUNT) => new CountedStore().write(times(count, pod)).wake();

describe('a list on a replica that has just woken', () => {
  const store = filled().write(times(1_000, (i) => put(GIZMOS + i, { fields: { 'spec.nodeName': `n${i % 100}` } })));
  const app = byLabels({ app: ['app-7'] });

  it.each([
    ['a node', { selector: byNode('node-7') }, 40],
    ['no node', { selector: byNode('') }, 1],
    ['the node of a custom resource', { prefix: GIZMOS, selector: byNode('n7') }, 10],
    ['a label', { selector: app }, 20],
    ['a label in a namespace', { prefix: `${PODS}ns-1/`, selector: app }, 7],
    ['a label, in pages', { selector: app, limit: 5 }, 20],
    ['a set of values', { selector: byLabels({ app: ['app-7', 'app-8'] }) }, 40],
    ['a common and a rare label', { selector: byLabels({ tier: ['web'], app: ['app-7'] }) }, 20],
    [
      'a node and a common label',
      { selector: { ...byLabels({ tier: ['web'] }), fields: byNode('node-7').fields } },
      40,
    ],
    ['an unknown label', { selector: byLabels({ app: ['none'] }) }, 0],
  ])('by %s costs in proportion to its result', (_, query, length) => {
    expect(store.wake().list(query)).toHaveLength(length);
    expect(store.counts.rows).toBeLessThan(10 + 5 * length);
    expect(store.counts.recordBytes).toBeLessThanOrEqual(length * RECORD_BYTES);
  });

  it('scans in bounded steps and loads no rejected value', () => {
    const steps: number[] = [];
    const found = store.wake().list({ selector: byLabels({ tier: ['web'] }, 'notIn') }, () => {
      steps.push(store.counts.rows);
      store.counts.rows = 0;
    });
    expect(found).toEqual([]);
    expect(Math.max(...steps)).toBe(STEP_ROWS);
    expect(store.counts.recordBytes).toBe(0);
  });
});

describe('a list at a past revision', () => {
  it('uses the index, and reads only the metadata of replaced versions that it rejects', () => {
    const store = filled(2_000).write(times(5, (i) => pod(i, 500_000)));
    const query = { selector: byLabels({ app: ['app-7'] }), revision: store.state.scalars.revision };
    const expected = store.list(query);
    expect(store.write(times(10, remove)).wake().list(query)).toEqual(expected);
    expect(store.counts.rows).toBeLessThan(40);
    expect(store.counts.recordBytes).toBeLessThan(10_000);
  });

  it('is linear while its records are deleted, and afterwards', () => {
    const store = filled();
    const expected = store.list({});
    const counted = vi.spyOn(store.wake().storage, 'count');
    let [listed, rows] = [0, 0];
    for (let after: string | undefined; listed < COUNT; listed += 500) {
      store.counts.rows = 0;
      const page = wholePage(store.state, { prefix: PODS, revision: COUNT, limit: 500, after });
      rows += store.counts.rows;
      expect(page.remaining ?? 0).toBe(COUNT - listed - 500);
      after = page.lastKey;
      store.write(times(500, (i) => remove(listed + i))).state.flush();
    }
    expect(rows).toBeLessThan(4 * COUNT);
    expect(counted.mock.results.reduce((sum, { value }) => sum + value.count, 0)).toBeLessThan(2 * COUNT);
    expect(store.wake().list({ revision: COUNT, maxBytes: 20_000 })).toEqual(expected);
    expect(store.counts.rows).toBeLessThan(3.1 * COUNT);
  });

  it('finishes when the changes since do not fit the memory budget', () => {
    const store = filled(3_000);
    const expected = store.list({});
    const budget = new MemoryBudget(100_000);
    store.write(times(2_500, remove)).wake(budget);
    const reserved: number[] = [];
    expect(store.list({ revision: 3_000, limit: 200 }, () => reserved.push(budget.usage.reserved))).toEqual(expected);
    expect(Math.max(...reserved)).toBeGreaterThan(10_000);
    expect(Math.max(...reserved)).toBeLessThanOrEqual(50_000);
    expect(wholePage(store.state, { revision: 3_000, limit: 1 }).remaining).toBe(2_999);
    expect(store.state.takeOldestPaged()).toBe(3_000);
    store.compact();
    expect(budget.usage.reserved).toBe(0);
  });
});

it.each([undefined, byLabels({ tier: ['web'] })])('history ends at its bound, stored or not', (selector) => {
  const { state } = filled(4).write(times(4, pod));
  for (let after = 0; after < 7; after++) {
    const history = state.history(after, rangeOf(PODS), selector, after + 2);
    expect(Array.from(history, ({ revision }) => revision)).toEqual([after + 1, after + 2]);
  }
});

describe('large values', () => {
  const tag = { ...PLAIN_META.tag, sizes: [1, 300, 70_000] };
  let store: CountedStore;
  beforeEach(() => {
    store = new CountedStore().write(times(4, (i) => put(keyOf(i), { tag, labels: { i: `${i}` } }, 2e6)));
  });

  it('are loaded only if they fit the page', () => {
    expect(wholePage(store.wake().state, { maxBytes: 3e6 }).records).toHaveLength(1);
    expect(store.counts.recordBytes).toBeLessThan(2e6);
  });

  it('are not loaded for keys and tags', () => {
    const { records } = wholePage(store.wake().state, { keysOnly: true, withTags: true });
    expect(records.map((record) => decodeRecord(record).meta.tag)).toEqual(times(4, () => tag));
    expect(store.counts.recordBytes).toBe(0);
  });

  it('are not loaded for history that a selector rejects', () => {
    store.write([put(keyOf(1)), remove(2)]).wake();
    const history = [...store.state.history(0, rangeOf(PODS), byLabels({ i: ['1'] }))];
    expect(history.filter(({ rejected }) => !rejected).map(({ revision }) => revision)).toEqual([2, 5]);
    expect(store.counts.recordBytes).toBeLessThan(2e6);
  });
});

describe('rows written to the label index', () => {
  it('are none for updates that keep the labels', () => {
    const store = filled(100).write(times(100, pod));
    store.state.flush();
    expect(store.counts.indexWrites).toBe(0);
  });

  it.each([
    [1, 2.5],
    [100, 1],
  ])('for creates with 10 labels, flushed %i at a time, are under %d each', (batch, bound) => {
    const store = new CountedStore();
    for (let i = 1; i <= 1_000; i++) {
      const labels = Object.fromEntries(times(10, (n) => [`label-${n}`, `${i % 2 ** (n + 1)}`]));
      store.write([put(GIZMOS + i, { labels })]);
      if (i % batch === 0) store.state.flush();
    }
    expect(store.counts.indexWrites / 1_000).toBeLessThan(bound);
  });

  it('are deleted with the records', () => {
    const { sql } = filled(1_000).write(times(1_000, remove)).wake();
    expect([...sql.exec('SELECT bound FROM postings').raw()]).toEqual([]);
  });
});
