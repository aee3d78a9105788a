import { expect, it } from 'vitest';
import { RETENTION } from '../../durable-objects/keyspace/retention.ts';
import { firstRow } from '../../durable-objects/replica/sql/sql.ts';
import { releaseFolder } from '../support/release.ts';
import { Group } from '../support/replica-group.ts';

const SPARES = `SELECT (SELECT count(*) FROM log, raft WHERE entry <= before_index),
  (SELECT compacted - swept FROM scalars)`;

const released = (file: string) => import(`${releaseFolder()}/durable-objects/${file}.ts`);

const states = [
  ['spare rows and unflushed entries', 0],
  ['pruned history and a long log', 1 << 30],
] as const;

it.each(states)('the release takes over a database with %s, and hands it back', async (_, freeBytes) => {
  const [{ RaftLog }, { SqlStorage }, { StateMachine }] = await Promise.all(
    ['replica/raft-log', 'replica/sql-storage', 'keyspace/state'].map(released),
  );
  const group = new Group([1], { retention: { ...RETENTION, ms: 20_000 }, freeBytes: () => freeBytes });
  const { sql } = group.member(1);
  const renew = async (times: number, ms: number) => {
    await group.elect();
    for (let i = 0; i < times; i++, await group.pass(ms)) expect(await group.put(`/lease/${i % 3}`)).toBe('done');
  };
  await renew(100, 10);
  await renew(35, 2_000);
  // Two write-backs, so that the second meets stored history.
  for (let i = 0; i < 2 && freeBytes > 0; i++) {
    group.leader!.state.flush();
    await renew(35, 2_000);
  }
  const scalars = { ...group.leader!.state.scalars };
  group.stop(1);
  if (freeBytes === 0) expect(firstRow(sql, SPARES)).not.toContain(0);
  else expect(firstRow(sql, 'SELECT count(*) FROM versions')![0]).toBeLessThan(35);

  const [log, state] = [new RaftLog(sql, []), new StateMachine(new SqlStorage(sql))];
  expect(state.scalars.revision).toBeLessThan(scalars.revision);
  for (const { index, data } of log.entries(state.scalars.applied + 1, log.lastIndex() + 1, Number.POSITIVE_INFINITY))
    state.apply(index, data);
  state.flush();
  log.truncate(state.scalars.applied, 2_000);
  expect(state.scalars).toEqual(scalars);
  expect(firstRow(sql, SPARES)).toEqual([0, 0]);

  group.start(1);
  await renew(35, 2_000);
  expect(group.keys(1)).toEqual(['/lease/0', '/lease/1', '/lease/2']);
  expect(group.leader!.state.scalars.revision).toBe(scalars.revision + 35);
});
