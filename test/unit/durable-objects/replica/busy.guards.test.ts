/** What saves a busy cluster's rows: spans of expiry times, and heartbeats that wait for a shared entry. */
import { describe, expect, it } from 'vitest';
import { firstRow } from '../../../../durable-objects/replica/sql/sql.ts';
import { SqlStorage } from '../../../../durable-objects/replica/sql/storage.ts';
import type { WorkItem } from '../../../../src/protocol/storage/keyspace.ts';
import { Group } from '../../../support/replica-group.ts';

const ALWAYS = Number.MAX_SAFE_INTEGER;

async function alone(): Promise<Group> {
  const group = new Group([1]);
  await group.elect();
  return group;
}

async function proposeAll(group: Group, proposals: Uint8Array[]): Promise<void> {
  let isDone = false;
  const outcomes = Promise.all(proposals.map((proposal) => group.leader!.propose(proposal, 0))).finally(() => {
    isDone = true;
  });
  await group.until(() => isDone);
  expect((await outcomes).map(({ type }) => type)).toEqual(proposals.map(() => 'done'));
}

describe('expiry times', () => {
  const keys = (name: string, count: number): string[] =>
    Array.from({ length: count }, (_, i) => `/registry/${name}-${100 + i}`);
  const counts = (group: Group): unknown[] =>
    firstRow(group.member(1).sql, 'SELECT (SELECT count(*) FROM expiries), (SELECT count(*) FROM expiry_spans)')!;

  /** Writes the keys in this order, with these lifetimes in seconds, in one write-back. */
  async function store(group: Group, ...sets: [keys: string[], ttlSeconds: number][]): Promise<void> {
    await proposeAll(
      group,
      sets.flatMap(([some, ttlSeconds]) => some.map((key) => group.proposal(key, 10, ttlSeconds))),
    );
    group.leader!.state.flush();
  }

  async function keysAfter(group: Group, seconds: number): Promise<string[]> {
    group.now += seconds * 1_000;
    void group.leader!.wake();
    for (let i = 0; i < 5; i++) await group.pass(10);
    return group.keys(1);
  }

  it('of many events share a row, which goes with the last of them', async () => {
    const group = await alone();
    const [early, late] = [keys('events/a', 100), keys('events/b', 10)];
    await store(group, [early, 60], [late, 120], [keys('events/c', 7), 30], [keys('others/a', 10), 30]);
    expect(counts(group)).toEqual([17, 2]);
    group.stop(1);
    group.start(1);
    await group.elect();
    expect(await keysAfter(group, 50)).toEqual([...early, ...late]);
    expect(await keysAfter(group, 15)).toEqual(late);
    group.leader!.state.flush();
    expect(counts(group)).toEqual([0, 1]);
    expect(await keysAfter(group, 60)).toEqual([]);
    group.leader!.state.flush();
    expect([counts(group), group.leader!.state.nextExpiry]).toEqual([[0, 0], undefined]);
  });

  it('in a span do not end a record that lives longer, or has changed', async () => {
    const group = await alone();
    const [events, longer] = [keys('events/a', 10), keys('events/b', 1)];
    await store(group, [events.slice(0, 5), 60], [longer, 600], [['/kept'], 0], [events.slice(5), 60]);
    await store(group, [events.slice(0, 1), 600]);
    expect(counts(group)).toEqual([2, 1]);
    expect(await keysAfter(group, 65)).toEqual(['/kept', events[0], ...longer]);
  });

  it('wake a sleeping leader only a few times', async () => {
    const group = await alone();
    await store(group, [keys('events/a', 1), 60]);
    await group.until(() => group.leader!.asleep);
    let alarms = 0;
    for (const end = group.now + 100_000; (group.member(1).alarm ?? end) < end; alarms++) {
      group.now = Math.max(group.now, group.member(1).alarm!);
      void group.leader!.wake();
      await group.pass(10);
      await group.until(() => group.leader!.asleep);
    }
    expect([group.keys(1), alarms]).toEqual([[], 2]);
  });

  it('are never due early', async () => {
    const group = await alone();
    await store(group, [keys('events/a', 10), 61]);
    const storage = new SqlStorage(group.member(1).sql);
    const { expires } = storage.newest(keys('events/a', 1)[0]!)!;
    expect([storage.due(expires - 1, 100).length, storage.due(expires + 2_000, 100).length]).toEqual([0, 10]);
  });

  it('are read in pages of any size, each once and in order', async () => {
    const group = await alone();
    await store(group, [keys('events/z', 9), 60], [keys('events/y', 9), 30], [keys('others/a', 2), 45]);
    await store(group, [keys('events/a', 9), 60]);
    const { sql } = group.member(1);
    sql.exec("INSERT INTO expiries SELECT DISTINCT at, '/registry/p' FROM expiry_spans");
    const storage = new SqlStorage(sql);
    const all = storage.due(ALWAYS, 100);
    const times = all.map(({ at }) => at);
    expect([all.length, times]).toEqual([31, times.toSorted()]);
    for (const size of [1, 4, 9]) {
      const paged = storage.due(ALWAYS, size);
      for (let i = 0; i < all.length; i++) paged.push(...storage.due(ALWAYS, size, paged.at(-1)));
      expect(paged).toEqual(all);
    }
  });
});

describe('an update', () => {
  interface Update {
    key: string;
    bytes?: number;
    node?: string;
    work?: WorkItem[];
  }
  const POD: Update = { key: '/registry/pods/a/1', node: 'a' };

  function proposal(group: Group, { key, bytes = 100, node = '', work }: Update): Uint8Array {
    const revision = group.leader!.state.get(key)?.revision;
    const conditions = revision === undefined ? [] : [{ type: 'revision' as const, key, revision }];
    return group.proposal(key, bytes, 0, conditions, { fields: { 'spec.nodeName': node }, ...(work && { work }) });
  }

  /** Writes the objects before and after each pause, in seconds. Returns which of the last writes wait in a busy group. */
  async function waits(pauses: number[], updates: Update[], change: Partial<Update> = {}): Promise<boolean[]> {
    const group = await alone();
    const { state } = group.leader!;
    for (const seconds of pauses) {
      const next = group.now + seconds * 1_000;
      await proposeAll(
        group,
        updates.map((update) => proposal(group, update)),
      );
      await group.pass(next - group.now);
      for (let i = 0; i < 8; i++) await group.put(`/busy/${i}`);
    }
    const found: boolean[] = [];
    for (const update of updates) {
      const [startedAt, { revision }] = [group.now, state.scalars];
      await proposeAll(group, [proposal(group, { ...update, ...change })]);
      expect([state.scalars.revision, group.now - startedAt < 1_000]).toEqual([revision + 1, true]);
      found.push(group.now - startedAt > 500);
    }
    return found;
  }

  it('waits for a shared entry only if it is a heartbeat', async () => {
    const cases: [string, number[], Update, Partial<Update>][] = [
      ['a heartbeat', [60, 62], POD, {}],
      ['early', [60, 50], POD, {}],
      ['late', [60, 70], POD, {}],
      ['in a fast loop', [3, 3], POD, {}],
      ['of another size', [60, 60], POD, { bytes: 101 }],
      ['with work', [60, 60], POD, { work: [{ loop: 'garbage-collector', item: 'a' }] }],
      ['of a node', [60, 60], { key: '/registry/minions/a' }, {}],
      ['of policy', [60, 60], { key: '/registry/validatingwebhookconfigurations/a' }, {}],
      ['of a custom resource', [60, 60], { key: '/registry/example.com/widgets/a/1' }, {}],
      ['of no object', [60, 60], { key: '/gunwale/a' }, {}],
    ];
    const waiting: string[] = [];
    for (const [name, pauses, update, change] of cases)
      if ((await waits(pauses, [update], change))[0]) waiting.push(name);
    expect(waiting).toEqual(['a heartbeat', 'of a node']);
  });

  it('waits again in its next period', async () => {
    expect(await waits([60, 60, 60], [POD])).toEqual([true]);
  });

  it('does not wait if another heartbeat of its writer just has', async () => {
    const updates = [
      POD,
      { key: '/registry/pods/a/2', node: 'a' },
      { key: '/registry/pods/a/3', node: 'b' },
      { key: '/registry/minions/a' },
      { key: '/registry/minions/b' },
    ];
    expect(await waits([120, 120], updates)).toEqual([true, false, true, true, false]);
  });
});
