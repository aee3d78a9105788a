import { describe, expect, it } from 'vitest';
import { RETENTION } from '../../../../durable-objects/keyspace/retention.ts';
import { decodeReport, encodeReport } from '../../../../durable-objects/replica/driver/leadership/reports.ts';
import { encodeStateRequest, START } from '../../../../durable-objects/replica/driver/transfer/chunks.ts';
import { SPARE_LIMIT } from '../../../../durable-objects/replica/sql/spare-rows.ts';
import { firstRow } from '../../../../durable-objects/replica/sql/sql.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import type { Group } from '../../../support/replica-group.ts';
import { asleep, elected, highest, IDS, renew, restart, SHORT, SIZE } from './support/steady.ts';

describe('space', { timeout: 120_000 }, () => {
  async function churned(): Promise<Group> {
    const group = await elected({ retention: SHORT });
    for (let i = 0; i < 12; i++) await group.put('/large', 2 << 20);
    await group.put('/large');
    expect(highest(group, SIZE)).toBeGreaterThan(24 << 20);
    return group;
  }

  it('is freed by one alarm, in as many steps as it takes', async () => {
    const group = await churned();
    await asleep(group);
    await group.pass(30_000);
    await group.leader!.wake();
    await asleep(group);
    expect(highest(group, 'SELECT count(*) FROM versions')).toBe(1);
    expect(highest(group, SIZE)).toBeLessThan(200 << 10);
  });

  it('is freed except for the spare rows while leases are renewed', async () => {
    const group = await churned();
    await renew(group, [2], 50);
    expect(highest(group, SIZE)).toBeLessThan(2 * SPARE_LIMIT.bytes);
  });

  it('is not freed early under a list that a follower serves', async () => {
    const group = await elected({ retention: { ...RETENTION, bytes: 1_000 } });
    await renew(group, [1], 3);
    group.driver(2).state.notePaged(1);
    group.leader!.heard(2, decodeReport(encodeReport(group.driver(2).report())));
    await renew(group, [1], 20);
    expect(group.leader!.state.scalars.compacted).toBe(0);
    await renew(group, [1], 20);
    expect(group.leader!.state.scalars.compacted).toBeGreaterThan(20);
  });

  it('is neither freed nor reused during a state transfer', async () => {
    const group = await elected({ retention: SHORT, freeBytes: () => 0 });
    group.driver(1).transfer.serve(4, encodeStateRequest({ stream: 0, from: START }));
    const oldest = () => firstRow(group.member(1).sql, 'SELECT min(revision) FROM versions')![0];
    await renew(group, [5], 55);
    expect(group.driver(1).state.scalars.compacted).toBeGreaterThan(1);
    expect(oldest()).toBe(1);
    await renew(group, [5], 20);
    expect(oldest()).toBeGreaterThan(1);
  });

  it('is freed although the group is evicted after every write', async () => {
    const group = await elected();
    for (let minute = 0; minute < 60; minute++) {
      await group.put('/rare');
      await asleep(group);
      await group.pass(60_000);
      await restart(group);
    }
    const { revision, compacted } = group.leader!.state.scalars;
    expect(revision - compacted).toBeGreaterThanOrEqual(5);
    expect(revision - compacted).toBeLessThan(30);
  });
});

describe('write-back', { timeout: 120_000 }, () => {
  it('is replayed after a crash, and after a sleep without a quorum', async () => {
    const group = await elected();
    await renew(group, [2], 10);
    for (const id of IDS) group.stop(id);
    for (const id of IDS) group.start(id);
    expect([group.driver(1).replaying, group.keys(1)]).toEqual([true, ['/registry/leases/0']]);
    await group.driver(1).replay();
    expect([group.driver(1).replaying, group.driver(1).state.scalars.revision]).toEqual([false, 5]);
    await group.put('/other');
    await group.pass(4_000);
    await group.until(() => group.leader?.asleep === true, 10_000);
    await asleep(group);
    group.stop(2);
    group.start(2);
    expect([group.driver(2).replaying, group.driver(2).state.scalars.revision]).toEqual([false, 6]);
  });

  it('charges the budget, and flushes early when that is short', async () => {
    const memory = new MemoryBudget(48 << 20);
    const group = await elected({ memory });
    await group.put('/a', 200_000);
    await renew(group, [], 1);
    expect(memory.usage.reserved).toBeGreaterThan(600_000);
    const other = memory.charge(30 << 20);
    await renew(group, [1], 1);
    other.release();
    expect(memory.usage.reserved).toBeLessThan(10_000);
  });

  it('keeps only recent outcomes in memory, and still applies a late retry once', async () => {
    // Without space for a deferral, so that the outcome's row is written and then reused.
    const group = await elected({ retention: SHORT, freeBytes: () => 0 });
    const leader = group.leader!;
    const proposal = group.proposal('/once');
    const first = await leader.propose(proposal, 0);
    // The outcome is unflushed, then on its version, then in the table of answers.
    for (const seconds of [8, 25, 60]) {
      await renew(group, [1], seconds);
      expect(leader.state.outcomeBytes).toBeLessThan(1_000);
      expect(await leader.propose(proposal, 0)).toEqual(first);
      leader.state.flush();
    }
  });
});
