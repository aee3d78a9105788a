import { describe, expect, it } from 'vitest';
import { RETENTION } from '../../../../durable-objects/keyspace/retention.ts';
import { encodeStateRequest, START } from '../../../../durable-objects/replica/driver/transfer/chunks.ts';
import { DEFERRAL } from '../../../../durable-objects/replica/driver/writes/deferral.ts';
import { firstRow } from '../../../../durable-objects/replica/sql/sql.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import type { Group } from '../../../support/replica-group.ts';
import { elected, highest, IDS, ROWS, renew, SHORT, SIZE } from './support/steady.ts';

const HOUR = DEFERRAL.ms / 1000;
const IDLE = [2, 2, 10, 10, 10];
const STORED = 'SELECT coalesce(max(revision), 0) FROM scalars';

/** A group that has deferred 60 renewals of one lease, across several compactions. */
async function deferring(options: Parameters<typeof elected>[0] = {}): Promise<Group> {
  const group = await elected({ retention: SHORT, ...options });
  await renew(group, [1], 60);
  expect(group.leader!.state.scalars.compacted).toBeGreaterThan(10);
  expect(highest(group, STORED)).toBe(0);
  return group;
}

describe('rows written per renewal and replica', { timeout: 240_000 }, () => {
  it.each([
    ['an idle cluster with default history', RETENTION, IDLE, HOUR + 100, 1.2],
    ['one lease, with the group quiescent between renewals', RETENTION, [10], HOUR + 100, 1.3],
  ])('%s', async (_, retention, periods, seconds, bound) => {
    const group = await elected({ retention });
    await renew(group, periods, seconds);
    const [rows, size] = [highest(group, ROWS), highest(group, SIZE)];
    const renewals = await renew(group, periods, seconds);
    expect((highest(group, ROWS) - rows) / renewals).toBeLessThanOrEqual(bound);
    expect(highest(group, SIZE)).toBeLessThan(size * 1.2);
    const { revision, compacted } = group.leader!.state.scalars;
    expect(revision - highest(group, STORED), 'written back meanwhile').toBeLessThan(renewals / 2);
    const historySeconds = ((revision - compacted) / renewals) * seconds;
    expect(historySeconds).toBeGreaterThanOrEqual(retention.ms / 1000);
    expect(historySeconds).toBeLessThan(retention.ms / 1000 + 80);
  });

  it('an event that expires before the write-back costs its log entries only', async () => {
    const group = await deferring();
    const [rows, { applied }] = [highest(group, ROWS), { ...group.leader!.state.scalars }];
    for (let i = 0; i < 30; i++) {
      await Promise.all([group.leader!.propose(group.proposal(`/registry/events/${i}`, 10, 5), 0), group.pass(0)]);
      await renew(group, [1], 1);
    }
    await renew(group, [1], 7);
    expect(IDS.map((id) => group.keys(id))).toEqual(IDS.map(() => ['/registry/leases/0']));
    expect(highest(group, ROWS) - rows).toBeLessThanOrEqual(group.leader!.state.scalars.applied - applied + 1);
  });
});

describe('a deferral', { timeout: 120_000 }, () => {
  it('holds only the history that is not compacted', async () => {
    const group = await deferring();
    await renew(group, [1], 120);
    expect(group.leader!.state.unflushedBytes).toBeLessThan(60 * 1_200);
  });

  it('loses nothing in a crash, and a replica alone recovers all but the last 80 s', async () => {
    const group = await deferring();
    await renew(group, [1], 140);
    for (const id of IDS) group.stop(id);
    group.start(2);
    group.driver(2).applyCommitted();
    expect(group.driver(2).state.scalars.revision).toBeGreaterThanOrEqual(200 - 81);
    group.start(1);
    await group.elect();
    await group.until(() => [1, 2].every((id) => group.driver(id).state.scalars.revision === 200));
  });

  it('ends with a burst, and resumes once that is compacted', async () => {
    const group = await deferring();
    for (let i = 0; i < 3; i++) await group.put('/large', 500_000);
    await renew(group, [1], 1);
    expect(highest(group, STORED)).toBeGreaterThanOrEqual(63);
    await renew(group, [1], 60);
    const stored = highest(group, STORED);
    await renew(group, [1], 100);
    expect(highest(group, STORED)).toBe(stored);
  });

  it('ends when the storage quota is near', async () => {
    let freeBytes = 1 << 30;
    const group = await deferring({ freeBytes: () => freeBytes });
    freeBytes = 100_000;
    await renew(group, [1], 25);
    expect(highest(group, STORED)).toBeGreaterThanOrEqual(60);
  });

  it('ends when the isolate needs the memory', async () => {
    const memory = new MemoryBudget(48 << 20);
    const group = await deferring({ memory });
    memory.charge(13 << 20);
    await renew(group, [1], 1);
    expect(highest(group, STORED)).toBeGreaterThanOrEqual(60);
  });

  it('does not take rows from a state transfer', async () => {
    const group = await deferring();
    const { id } = group.leader!.status();
    group.leader!.transfer.serve(4, encodeStateRequest({ stream: 0, from: START }));
    const rows = () => firstRow(group.member(id).sql, 'SELECT count(*) FROM versions WHERE revision <= 60')![0];
    const before = rows();
    await renew(group, [1], 50);
    group.leader!.state.flush();
    expect(group.leader!.state.scalars.compacted).toBeGreaterThan(60);
    expect(rows()).toBe(before);
  });
});
