/** The isolate's caches of storage give a reader only what it would have read itself. */
import { expect, it } from 'vitest';
import { AdmissionInputs } from '../../../src/keyspace/layers/admission-inputs.ts';
import { cachesOf } from '../../../src/keyspace/layers/caches.ts';
import { ListMemory, SharedLists } from '../../../src/keyspace/layers/shared-lists.ts';
import { TenantMemory } from '../../../src/keyspace/routing/tenant-memory.ts';
import { type Keyspace, type ListRequest, PLAIN_META } from '../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';

const ACCOUNTS = '/registry/serviceaccounts/';

/** Each selects other records, or other parts of them. */
const VARIANTS: Partial<ListRequest>[] = [
  {},
  { prefix: `${ACCOUNTS}web/` },
  ...(['in', 'notIn'] as const).flatMap((op) => [
    { selector: { labels: [{ op, key: 'color', values: ['red'] }], fields: [] } },
    { selector: { labels: [], fields: [{ op, key: 'node', values: ['n'] }] } },
  ]),
  { term: 'owner:x' },
  { after: `${ACCOUNTS}web/c` },
  { limit: 2 },
  { keysOnly: true },
];

async function filled(): Promise<Keyspace> {
  const keyspace = memoryKeyspace();
  const metas = {
    'db/a': { labels: { color: 'red' } },
    'db/b': { fields: { node: 'n' } },
    'web/c': { terms: ['owner:x'] },
    'web/d': {},
  };
  const operations = Object.entries(metas).map(([name, meta]) => ({
    type: 'put' as const,
    key: ACCOUNTS + name,
    value: Uint8Array.of(1),
    meta: { ...PLAIN_META, ...meta },
  }));
  await keyspace.propose({ conditions: [], operations });
  return keyspace;
}

const contents = async (keyspace: Pick<Keyspace, 'list'>, request: ListRequest): Promise<string[]> =>
  (await keyspace.list(request)).records.map(({ key, value }) => `${key} ${value.length}`);

async function expectOwnResults(
  layer: (inner: Keyspace) => Pick<Keyspace, 'list'>,
  consistency: ListRequest['consistency'],
): Promise<void> {
  const inner = await filled();
  const outer = layer(inner);
  const requests = VARIANTS.map((variant) => ({ prefix: ACCOUNTS, limit: 0, consistency, ...variant }));
  const expected = await Promise.all(requests.map((request) => contents(inner, request)));
  expect(new Set(expected.map(String)).size).toBe(requests.length);
  // The second round meets what the first has cached. Each request comes twice, since only the second one waits.
  for (const _ of ['cold', 'warm']) {
    const results = await Promise.all([...requests, ...requests].map((request) => contents(outer, request)));
    expect(results).toEqual([...expected, ...expected]);
  }
}

const sharedLists = (inner: Pick<Keyspace, 'list'>): SharedLists =>
  new SharedLists(inner, new ListMemory(), { keep: () => {}, timeout: () => () => {} });

it('concurrent lists share a read only if they select the same', () =>
  expectOwnResults(sharedLists, { type: 'linearizable' }));

it('a linearizable list does not share a weaker read', async () => {
  const inner = await filled();
  const read: string[] = [];
  const shared = sharedLists({
    list(request) {
      read.push(request.consistency.type);
      return inner.list(request);
    },
  });
  const types = ['any', 'any', 'linearizable'] as const;
  await Promise.all(types.map((type) => shared.list({ prefix: ACCOUNTS, limit: 0, consistency: { type } })));
  expect(read.sort()).toEqual(types);
});

it("admission's cached list serves only a list of the whole prefix", () =>
  expectOwnResults((inner) => new AdmissionInputs().over(inner, () => 0), { type: 'leader', nearby: true }));

it("admission's cached records serve only reads that the leader checks afterwards", async () => {
  const inner = await filled();
  const outer = new AdmissionInputs().over(inner, () => 0);
  const key = `${ACCOUNTS}db/a`;
  await outer.get([key], { type: 'leader', nearby: true });
  await inner.propose({ conditions: [], operations: [{ type: 'delete', key }] });
  expect(await outer.get([key], { type: 'leader', nearby: true })).toMatchObject({ records: [{ key }], nearby: true });
  for (const type of ['leader', 'linearizable'] as const) {
    expect((await outer.get([key], { type })).records).toEqual([undefined]);
  }
});

it('each shard of each cluster has its own caches', () => {
  const [a, b] = [new TenantMemory(), new TenantMemory()];
  const all = (): object[] =>
    [a.shard('main'), a.shard('events'), b.shard('main')].flatMap((memory) => Object.values(cachesOf(memory)));
  expect(new Set([...all(), ...all()]).size).toBe(all().length);
});
