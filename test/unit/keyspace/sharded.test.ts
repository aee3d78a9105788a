import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { RequestPolicy } from '../../../src/apiserver/policy/guard.ts';
import { proposeInShard } from '../../../src/keyspace/layers/fence.ts';
import { ShardedKeyspace } from '../../../src/keyspace/layers/sharded.ts';
import { unknownFloor } from '../../../src/keyspace/layers/side-shard.ts';
import { SHARDABLE, shardsFault } from '../../../src/keyspace/shared/shards.ts';
import { partsOf } from '../../../src/keyspace/shared/view.ts';
import type { TenantUid } from '../../../src/machinery/api/identity.ts';
import { builtins } from '../../../src/machinery/api/resource.ts';
import { forbidden, StatusError } from '../../../src/machinery/status/status.ts';
import type { Batch, Operation, WorkItem } from '../../../src/protocol/storage/keyspace.ts';
import { OPERATION_KEY } from '../../../src/protocol/storage/operation-record.ts';
import { DeadlineExceededError } from '../../../src/protocol/storage/write-deadline.ts';
import { usualChain } from '../../support/authorizers.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { viewOf } from '../../support/view.ts';

const SHARDS = [{ name: 'volatile', resources: ['events', 'leases'], replicas: [1] }];
const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 0, resourceVersionAt: 0 };
const fresh = { type: 'linearizable' } as const;

function put(
  key: string,
  { fields = {}, terms = [], work }: { fields?: Record<string, string>; terms?: string[]; work?: WorkItem[] } = {},
  value = '{}',
): Operation & { type: 'put' } {
  const meta = { labels: {}, fields, terms, tag };
  return { type: 'put', key, value: new TextEncoder().encode(value), meta, ...(work && { work }) };
}

const namespace = (name: string, uid: string, phase = 'Active') =>
  put(`/registry/namespaces/${name}`, { fields: { 'status.phase': phase }, terms: [`uid:${uid}`] });
const inNamespace = (name: string, ...operations: Operation[]): Batch => ({
  conditions: [{ type: 'field', key: `/registry/namespaces/${name}`, field: 'status.phase', value: 'Active' }],
  operations,
});
const plain = (...operations: Operation[]): Batch => ({ conditions: [], operations });

/** A tenant of two shards; `isolate` gives the keyspace of one isolate, each with a memory of its own. */
function tenant() {
  const stores = { main: memoryKeyspace(), volatile: memoryKeyspace() };
  // Like a replica, it returns replaced records only on request.
  const propose = stores.main.propose.bind(stores.main);
  stores.main.propose = async (batch, policyRevision) => {
    const result = await propose(batch, policyRevision);
    return result.ok && !batch.returnsPrevious ? { ...result, previous: result.previous.map(() => undefined) } : result;
  };
  const isolate = () => {
    const floor = unknownFloor();
    return new ShardedKeyspace(SHARDS, (name) => ({ view: partsOf(stores[name as keyof typeof stores]), floor }));
  };
  return { ...stores, isolate };
}

const keysOf = async (keyspace: { list: ShardedKeyspace['list'] }, prefix = '/registry/') =>
  (await keyspace.list({ prefix, limit: 0, consistency: fresh })).records.map(({ key }) => key);

describe('placement', () => {
  it('names the prefixes that the registry stores below', () => {
    const rows = [...builtins.values()].flatMap((byName) => [...byName.values()]);
    for (const [name, prefix] of Object.entries(SHARDABLE)) {
      const stored = rows.filter(({ resource, storage }) => resource === name && storage !== undefined);
      expect(new Set(stored.map(({ storage }) => `${storage!.prefix}/`))).toEqual(new Set([prefix]));
      expect(rows.filter(({ storage }) => storage && `${storage.prefix}/` === prefix)).toEqual(stored);
    }
  });

  it.each([
    [[{ name: 'main', resources: [] }], 'taken'],
    [[{ name: 'a b', resources: [] }], 'lower-case'],
    [[{ name: 'a', resources: ['secrets'] }], 'secrets'],
    [[{ name: 'a', resources: ['toString'] }], 'toString'],
    [
      [
        { name: 'a', resources: ['events'] },
        { name: 'b', resources: ['events'] },
      ],
      'two shards',
    ],
  ])('refuses %j', (shards, fault) => expect(shardsFault(shards)).toContain(fault));

  it('keeps each resource in its shard, and lists what spans shards in key order and in pages', async () => {
    const { main, volatile, isolate } = tenant();
    const keyspace = isolate();
    const keys = ['/registry/configmaps/a/x', '/registry/events/a/1', '/registry/events/a/2', '/registry/leases/a/l'];
    keys.push('/registry/eventsources/z', '/registry/pods/a/p');
    for (const key of keys) await keyspace.propose(plain(put(key, { terms: ['t'] })));
    expect(await keysOf(main)).toEqual([keys[0], keys[4], keys[5]]);
    expect(await keysOf(volatile)).toEqual([keys[1], keys[2], keys[3]]);
    const seen: string[] = [];
    for (let after: string | undefined; ;) {
      const request = { prefix: '/registry/', limit: 2, consistency: fresh, term: 't', ...(after && { after }) };
      const page = await keyspace.list(request);
      seen.push(...page.records.map(({ key }) => key));
      after = seen.at(-1);
      if (!page.more) break;
    }
    expect(seen).toEqual([...keys].sort());
    const got = await keyspace.get([keys[3]!, keys[0]!, '/registry/leases/none', keys[1]!], fresh);
    expect(got.records.map((record) => record?.key)).toEqual([keys[3], keys[0], undefined, keys[1]]);
  });
});

describe('namespaces', () => {
  it('conditions writes elsewhere on the namespace in main', async () => {
    const keyspace = tenant().isolate();
    const create = inNamespace('a', put('/registry/events/a/1'));
    expect(await keyspace.propose(create)).toMatchObject({
      ok: false,
      failed: { key: '/registry/namespaces/a' },
      current: undefined,
    });
    await keyspace.propose(plain(namespace('a', 'u1')));
    expect(await keyspace.propose(create)).toMatchObject({ ok: true });
    await keyspace.propose(plain(namespace('a', 'u1', 'Terminating')));
    const refused = await keyspace.propose(inNamespace('a', put('/registry/events/a/2')));
    expect(refused).toMatchObject({
      ok: false,
      failed: { key: '/registry/namespaces/a' },
      current: { key: '/registry/namespaces/a' },
    });
  });

  it('lists the changes of a second shard by its own revisions', async () => {
    const keyspace = tenant().isolate();
    const [a, b, c] = ['/registry/leases/n/a', '/registry/leases/n/b', '/registry/leases/n/c'];
    const request = { prefix: '/registry/leases/', limit: 0, consistency: fresh };
    await keyspace.propose(plain(put(a), put(b), put(c), put('/registry/pods/n/a')));
    const since = { revision: (await keyspace.list(request)).revision, records: 3 };
    await keyspace.propose(plain(put(a), { type: 'delete', key: b }));
    expect(await keyspace.list({ ...request, since })).toMatchObject({ records: [{ key: a }], removed: [b] });
  });

  it('lets no write that began before into a namespace that is gone, whenever it arrives', async () => {
    for (const recreated of [false, true]) {
      const { main, volatile, isolate } = tenant();
      const keyspace = isolate();
      await keyspace.propose(plain(namespace('a', 'u1')));
      // The write looks at the namespace; before it goes on, the namespace ends.
      const late = new ShardedKeyspace(SHARDS, (name) => ({
        floor: unknownFloor(),
        view: partsOf(
          name === 'main'
            ? main
            : {
                ...bound(volatile),
                propose: async (batch: Batch, policy?: number) => {
                  await keyspace.propose(plain(put('/registry/events/a/left')));
                  await keyspace.propose(plain(namespace('a', 'u1', 'Terminating')));
                  await keyspace.propose(plain({ type: 'delete', key: '/registry/namespaces/a' }));
                  if (recreated) await keyspace.propose(plain(namespace('a', 'u2', 'Terminating')));
                  return volatile.propose(batch, policy);
                },
              },
        ),
      }));
      const result = await late.propose(inNamespace('a', put('/registry/events/a/late')));
      expect(result).toMatchObject({ ok: false, failed: { key: '/registry/namespaces/a' } });
      expect(await keysOf(volatile)).toEqual([]);
    }
  });

  it('gives back what a failed write elsewhere was charged in main', async () => {
    const { main, isolate } = tenant();
    const keyspace = isolate();
    await keyspace.propose(plain(namespace('a', 'u1'), put('/registry/resourcequotas/a/q', {}, 'used 0')));
    await keyspace.propose(inNamespace('a', put('/registry/leases/a/l')));
    const batch = inNamespace('a', put('/registry/leases/a/l'), put('/registry/resourcequotas/a/q', {}, 'used 1'));
    batch.conditions.push({ type: 'absent', key: '/registry/leases/a/l' });
    expect(await keyspace.propose(batch)).toMatchObject({
      ok: false,
      failed: batch.conditions[1],
      current: { createRevision: 1 },
    });
    const value = async () =>
      new TextDecoder().decode((await main.get(['/registry/resourcequotas/a/q'], fresh)).records[0]!.value);
    expect(await value()).toBe('used 0');
    const other = inNamespace('a', put('/registry/leases/a/m'), put('/registry/resourcequotas/a/q', {}, 'used 1'));
    const done = await keyspace.propose(other);
    expect(done).toMatchObject({ ok: true, previous: [undefined, { key: '/registry/resourcequotas/a/q' }] });
    expect(await value()).toBe('used 1');
  });

  it('undoes the charge of a write whose deadline passes between its shards', async () => {
    const { main, volatile, isolate } = tenant();
    const [keyspace, quota] = [isolate(), '/registry/resourcequotas/a/q'];
    await keyspace.propose(plain(namespace('a', 'u1'), put(quota, {}, 'used 0')));
    const proposals = vi.spyOn(main, 'propose');
    const batch = inNamespace('a', put('/registry/leases/a/l'), put(quota, {}, 'used 1'));
    const deadlines = [() => proposals.mock.calls.length > 0];
    await expect(keyspace.propose({ ...batch, deadlines })).rejects.toThrow(DeadlineExceededError);
    expect(proposals.mock.calls.map(([sent]) => sent.deadlines)).toEqual([deadlines, undefined]);
    expect(new TextDecoder().decode((await main.get([quota], fresh)).records[0]!.value)).toBe('used 0');
    expect(await keysOf(volatile)).toEqual([]);
  });

  it('gives up on a live namespace whose fence keeps returning', async () => {
    const { volatile, isolate } = tenant();
    const keyspace = isolate();
    await keyspace.propose(plain(namespace('a', 'u1')));
    const propose = volatile.propose.bind(volatile);
    let attempts = 0;
    volatile.propose = async (batch) => {
      if (batch.operations[0]!.type === 'put' && ++attempts < 20)
        await propose(plain(put('/shard/closed-namespaces/u1')));
      return propose(batch);
    };
    await expect(keyspace.propose(inNamespace('a', put('/registry/leases/a/l')))).rejects.toThrow('is being replaced');
    expect(attempts).toBe(10);
  });

  it('gives up on a shard in which earlier runs keep storing their numbers', async () => {
    const batch: Batch = { conditions: [{ type: 'revision', key: OPERATION_KEY, revision: 5 }], operations: [] };
    const propose = vi.fn(async ({ conditions }) =>
      propose.mock.calls.length > 40 ? { ok: true } : { ok: false, failed: conditions[0] },
    );
    await expect(proposeInShard(memoryKeyspace(), batch, propose as never)).rejects.toThrow('other runs keep writing');
    expect(propose).toHaveBeenCalledTimes(20);
  });
});

/** The methods of a keyspace as an object that may be spread. */
function bound(keyspace: ReturnType<typeof memoryKeyspace>) {
  return {
    get: keyspace.get.bind(keyspace),
    list: keyspace.list.bind(keyspace),
    propose: keyspace.propose.bind(keyspace),
    watch: keyspace.watch.bind(keyspace),
    policyRevision: keyspace.policyRevision.bind(keyspace),
    policyChanges: keyspace.policyChanges.bind(keyspace),
    work: keyspace.work.bind(keyspace),
  };
}

describe('outbox', () => {
  const gc = (uid: string): WorkItem => ({
    loop: 'garbage-collector',
    item: `owner-deleted:${uid}`,
    ifTerm: `owner:${uid}`,
  });

  it('has the rows of all shards, of owners with dependents in another one too, and takes each out where it is', async () => {
    const keyspace = tenant().isolate();
    await keyspace.propose(plain(put('/registry/minions/n'), put('/registry/leases/a/l', { terms: ['owner:node'] })));
    await keyspace.propose(plain(put('/registry/leases/a/m'), put('/registry/pods/a/p', { terms: ['owner:lease'] })));
    await keyspace.propose(plain({ type: 'delete', key: '/registry/minions/n', work: [gc('node')] }));
    await keyspace.propose(plain({ type: 'delete', key: '/registry/leases/a/m', work: [gc('lease')] }));
    await keyspace.propose(plain({ type: 'delete', key: '/registry/leases/a/l', work: [gc('nobody')] }));
    const rows = await keyspace.work(10);
    expect(rows.map(({ item }) => item)).toEqual(['owner-deleted:node', 'owner-deleted:lease']);
    expect(new Set(rows.map(({ id }) => id)).size).toBe(2);
    await keyspace.propose(plain({ type: 'done', id: rows[1]!.id }));
    expect(await keyspace.work(10)).toEqual([rows[0]]);
    await keyspace.propose(plain({ type: 'done', id: rows[0]!.id }));
    expect(await keyspace.work(10)).toEqual([]);
  });
});

describe('policy floor', () => {
  const BINDING = '/registry/clusterrolebindings/b';
  let isolates = 0;

  /** A request in an isolate of its own, whose right to write events rests on the binding. */
  async function request(keyspace: ShardedKeyspace) {
    const policy = await RequestPolicy.open(`isolate-${isolates++}` as TenantUid, viewOf(keyspace), usualChain);
    const decide = () =>
      policy.decide((bundle) => {
        if (!bundle.compiled.has(BINDING)) throw forbidden({ group: '', name: 'events' }, 'e', 'no binding');
      });
    return { policy, decide };
  }
  const code = (promise: Promise<unknown>) =>
    promise.then(
      () => 'done',
      (error: unknown) => (error instanceof StatusError ? error.status.code : error),
    );

  it('lets nothing through that was decided by a binding which another isolate has seen revoked', async () => {
    const { volatile, isolate } = tenant();
    const admin = isolate();
    await admin.propose(plain(put(BINDING)));
    const requests = await Promise.all(Array.from({ length: 3 }, () => request(isolate())));
    for (const { decide } of requests) await decide();
    const [writer, reader, lister] = requests;
    expect(await code(writer!.policy.keyspace.propose(plain(put('/registry/events/a/1'))))).toBe('done');
    await admin.propose(plain({ type: 'delete', key: BINDING }));
    expect(await code(writer!.policy.keyspace.propose(plain(put('/registry/events/a/2'))))).toBe(403);
    expect(await code(reader!.policy.keyspace.get(['/registry/events/a/1'], fresh))).toBe(403);
    const list = { prefix: '/registry/events/', limit: 0, consistency: fresh };
    expect(await code(lister!.policy.keyspace.list(list))).toBe(403);
    expect(await keysOf(volatile)).toEqual(['/registry/events/a/1']);
  });

  it('is raised by whoever acts under a newer policy, and moves on with every change of it', async () => {
    const { main, volatile, isolate } = tenant();
    await isolate().propose(plain(put(BINDING)));
    const old = await request(isolate());
    await old.decide();
    // A Worker that was lost before it could raise the floor.
    await main.propose(plain({ type: 'delete', key: BINDING }), undefined);
    await main.propose(plain(put(`${BINDING}2`)), undefined);
    const now = await main.policyRevision();
    expect(await isolate().propose(plain(put('/registry/events/a/1')), now)).toMatchObject({ ok: true });
    expect(await code(old.policy.keyspace.propose(plain(put('/registry/events/a/2'))))).toBe(403);
    expect(await keysOf(volatile)).toEqual(['/registry/events/a/1']);
    const refused = await isolate().propose(plain(put('/registry/events/a/3')), now - 1);
    expect(refused).toEqual({ ok: false, policyMoved: true, policyRevision: now });
  });

  it('is overridden by main within 5 s if nobody raises it', async () => {
    vi.useFakeTimers({ toFake: ['Date'] });
    onTestFinished(() => void vi.useRealTimers());
    const { main, volatile, isolate } = tenant();
    await isolate().propose(plain(put(BINDING)));
    const [writer, reader] = [await request(isolate()), await request(isolate())];
    for (const { decide, policy } of [writer, reader]) {
      await decide();
      await policy.keyspace.get(['/registry/leases/a/l'], fresh);
    }
    await main.propose(plain({ type: 'delete', key: BINDING }), undefined);
    vi.advanceTimersByTime(5_000);
    expect(await code(reader.policy.keyspace.get(['/registry/events/a/1'], fresh))).toBe(403);
    expect(await code(writer.policy.keyspace.propose(plain(put('/registry/leases/a/l'))))).toBe(403);
    expect(await keysOf(volatile)).toEqual([]);
  });

  it('needs no second decision where the policy stays', async () => {
    const keyspace = tenant().isolate();
    await keyspace.propose(plain(put(BINDING)));
    const { policy, decide } = await request(keyspace);
    await decide();
    for (let i = 0; i < 3; i++) {
      expect(await policy.keyspace.propose(plain(put(`/registry/events/a/${i}`)))).toMatchObject({ ok: true });
    }
    expect((await policy.keyspace.get(['/registry/events/a/1'], fresh)).policyRevision).toBe(
      await keyspace.policyRevision(),
    );
  });
});

it('an update in another shard does not read its namespace', async () => {
  const { main, isolate } = tenant();
  const [keyspace, key] = [isolate(), '/registry/leases/a/l'];
  await keyspace.propose(plain(namespace('a', 'u')));
  await keyspace.propose(inNamespace('a', put(key)));
  const revision = (await keyspace.get([key], fresh)).records[0]!.modRevision;
  const get = vi.spyOn(main, 'get');
  const conditions: Batch['conditions'] = [
    { type: 'revision', key, revision },
    { type: 'exists', key: '/registry/namespaces/a' },
  ];
  expect(await keyspace.propose({ conditions, operations: [put(key)] })).toMatchObject({ ok: true });
  expect(get).not.toHaveBeenCalled();
});
