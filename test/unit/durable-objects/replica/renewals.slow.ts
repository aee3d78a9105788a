import { describe, expect, it } from 'vitest';
import { EVERYTHING } from '../../../../durable-objects/keyspace/storage.ts';
import { DamagedError, noteDamage } from '../../../../durable-objects/replica/sql/damage.ts';
import { repair } from '../../../../durable-objects/replica/sql/repair.ts';
import type { Sql } from '../../../../durable-objects/replica/sql/sql.ts';
import { SqlStorage } from '../../../../durable-objects/replica/sql/storage.ts';
import { simulatedRowsByTable, simulatedRowsPerWrite } from '../../../bench/cost-simulated.ts';
import type { Group } from '../../../support/replica-group.ts';
import { asleep, elected, highest, IDS, restart } from './support/steady.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `/registry/leases/a/${i}`);

const renewal = (group: Group, key: string) =>
  group.proposal(key, 100, 0, [{ type: 'revision', key, revision: group.leader!.state.get(key)!.revision }]);

async function proposeAll(group: Group, proposals: Uint8Array[]) {
  const outcomes = Promise.all(proposals.map((proposal) => group.leader!.propose(proposal, 0)));
  for (let i = 0; i < 10; i++) await group.pass(200);
  return (await outcomes).map((outcome) => (outcome.type === 'done' ? outcome.revisions[0] : outcome.type));
}

async function withLeases(): Promise<Group> {
  const group = await elected();
  for (const id of IDS) group.leader!.heard(id, group.driver(id).report());
  await proposeAll(
    group,
    KEYS.map((key) => group.proposal(key)),
  );
  return group;
}

const renewAll = (group: Group) =>
  proposeAll(
    group,
    KEYS.map((key) => renewal(group, key)),
  );

describe('lease renewals', () => {
  it('share log entries, and a retry after a crash gets the same revision', async () => {
    const group = await withLeases();
    const { applied, revision } = group.leader!.state.scalars;
    const proposals = KEYS.map((key) => renewal(group, key));
    const revisions = await proposeAll(group, proposals);
    expect(group.leader!.state.scalars).toMatchObject({ applied: applied + 1, revision: revision + 20 });
    await restart(group);
    expect(await proposeAll(group, proposals)).toEqual(revisions);
    for (const id of IDS) expect(KEYS.map((key) => group.driver(id).state.get(key)!.revision)).toEqual(revisions);
  });

  it('have one winner if they compete, and do not fail with another write', async () => {
    const group = await withLeases();
    const failing = group.proposal('/other', 10, 0, [{ type: 'exists', key: '/other' }]);
    const outcomes = await proposeAll(group, [...[0, 0, 1].map((i) => renewal(group, KEYS[i]!)), failing]);
    expect(outcomes.slice(0, 2).toSorted()).toEqual([expect.any(Number), 'failed']);
    expect(outcomes.slice(2)).toEqual([expect.any(Number), 'failed']);
  });

  it('wait for a write that arrives later', async () => {
    const group = await withLeases();
    const { applied } = group.leader!.state.scalars;
    const held = group.leader!.propose(renewal(group, KEYS[0]!), 0);
    await group.pass(100);
    expect(group.leader!.status().lastIndex).toBe(applied);
    expect([await group.put('/other'), (await held).type]).toEqual(['done', 'done']);
    expect(group.leader!.state.scalars.applied).toBe(applied + 1);
  });

  it('do not wait while a peer runs an earlier release', async () => {
    const group = await withLeases();
    group.leader!.heard(2, { ...group.driver(2).report(), riders: undefined });
    const { applied } = group.leader!.state.scalars;
    await renewAll(group);
    expect(group.leader!.state.scalars.applied).toBe(applied + 20);
  });

  it.each([100, 300, 1_000])('of %i nodes take under 0.4 rows each', { timeout: 120_000 }, async (nodes) => {
    expect(await simulatedRowsPerWrite({ controllers: 0, nodes, pods: 0 }, { seconds: 600 })).toBeLessThan(0.4);
  });
});

describe('events', () => {
  const event = (group: Group, n: number) => group.leader!.propose(group.proposal(`/registry/events/a/${n}`), 0);

  it('wait for a write that arrives later', async () => {
    const group = await withLeases();
    const { applied } = group.leader!.state.scalars;
    const held = [event(group, 1), event(group, 2)];
    await group.pass(500);
    expect(group.leader!.status().lastIndex).toBe(applied);
    await Promise.all([group.put('/other'), ...held]);
    expect(group.leader!.state.scalars.applied).toBe(applied + 1);
  });

  it('of a writer that sends one after the other wait only once', async () => {
    const group = await withLeases();
    const [startedAt, { revision }] = [group.now, group.leader!.state.scalars];
    for (let n = 1; n <= 20; n++) {
      void event(group, n);
      await group.until(() => group.leader!.state.scalars.revision === revision + n);
    }
    expect(group.now - startedAt).toBeLessThan(1_600);
  });
});

describe('with pod updates and events', { timeout: 240_000 }, () => {
  it('a write of 50 nodes takes little of the log, and almost nothing for expiry times', async () => {
    const {
      log,
      expiries = 0,
      expiry_spans: spans,
    } = await simulatedRowsByTable({ controllers: 8, nodes: 50, pods: 150 });
    expect(log).toBeLessThan(0.15);
    expect(expiries + spans!).toBeLessThan(0.01);
  });

  it('a write of 100 nodes takes under one row', async () => {
    expect(await simulatedRowsPerWrite({ controllers: 8, nodes: 100, pods: 300 })).toBeLessThan(1);
  });
});

describe('packed history', () => {
  async function packed(): Promise<Group> {
    const group = await withLeases();
    for (let i = 0; i < 5; i++) await renewAll(group);
    for (const id of IDS) group.driver(id).state.flush();
    await asleep(group);
    return group;
  }

  /** Checks that each version follows the one before it. */
  function historyLength(sql: Sql): number {
    const storage = new SqlStorage(sql);
    const [history, last] = [[...storage.history(0, EVERYTHING)], new Map<string, number>()];
    for (const version of history) {
      expect(version.previous).toBe(last.get(version.key) ?? 0);
      expect(storage.version(version.revision)).toEqual(version);
      last.set(version.key, version.revision);
    }
    for (const key of KEYS) expect(storage.newest(key)!.revision).toBe(last.get(key));
    return history.length;
  }

  it('has every version, and is consistent for a release that does not read packs', async () => {
    const group = await packed();
    const { sql } = group.member(1);
    expect([historyLength(sql), highest(group, 'SELECT count(*) FROM versions')]).toEqual([120, 40]);
    sql.exec('DELETE FROM packs');
    expect(historyLength(sql)).toBe(40);
  });

  it('is checked, and a corrupt pack costs only intermediate renewals', async () => {
    const { sql } = (await packed()).member(1);
    sql.exec('UPDATE packs SET data = zeroblob(length(data))');
    const error = await Promise.try(historyLength, sql).catch((thrown) => thrown);
    expect(error).toBeInstanceOf(DamagedError);
    noteDamage(sql, error);
    expect(
      await repair(
        sql,
        async () => false,
        (write) => write(),
      ),
    ).toEqual([]);
    expect(historyLength(sql)).toBe(40);
  });
});
