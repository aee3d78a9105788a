import { expect, test } from 'vitest';
import { KnownPages } from '../../../src/keyspace/layers/known-pages.ts';
import type { ListPage, StoredRecord } from '../../../src/protocol/storage/keyspace.ts';

const page = (bytes: number): ListPage => ({
  records: [{ value: new Uint8Array(bytes) } as StoredRecord],
  revision: 1,
  policyRevision: 1,
  more: false,
});

test('pages are forgotten from the oldest on when they take too much, and one that is too large is not kept', () => {
  const pages = new KnownPages(11_000);
  for (const key of ['a', 'b', 'c']) pages.set(key, page(2_000));
  expect(['a', 'b', 'c'].map((key) => pages.get(key) !== undefined)).toEqual([true, true, true]);
  pages.set('a', page(2_001));
  pages.set('d', page(2_000));
  expect(['a', 'b', 'c', 'd'].map((key) => pages.get(key) !== undefined)).toEqual([true, false, true, true]);
  pages.set('a', page(20_000));
  expect(['a', 'c', 'd'].map((key) => pages.get(key) !== undefined)).toEqual([false, true, true]);
  for (let i = 0; i < 100; i++) pages.set('c', page(3_000));
  expect(pages.get('d')).toBeDefined();
});

test('encoded bodies count toward the limit', () => {
  const pages = new KnownPages(11_000);
  const responses = pages.responsesFor('b');
  pages.set('a', page(2_000));
  pages.set('b', { ...page(2_000), responses });
  responses.set('yaml', { body: new Uint8Array(3_000) });
  expect(['a', 'b'].map((key) => pages.get(key) !== undefined)).toEqual([false, true]);
});
