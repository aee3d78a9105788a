import { describe, expect, it } from 'vitest';
import { listPage } from '../../../../durable-objects/keyspace/list.ts';
import { StorageQuota } from '../../../../durable-objects/replica/object/quota.ts';
import { BASE_LEVEL, COMMAND_LEVEL, decodeCommand } from '../../../../src/protocol/storage/commands.ts';
import { type Batch, REGISTRY_PREFIX, STAGING_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeList, encodeList } from '../../../../src/protocol/wire/messages.ts';
import { Group, putBatch } from './group.ts';

const IDS = [1, 2, 3];
const FAR = 2e14;
const KEY = '/registry/pods/n/a';
const ALL = {
  prefix: REGISTRY_PREFIX,
  after: undefined,
  limit: 0,
  revision: undefined,
  selector: undefined,
  term: undefined,
  keysOnly: false,
};

const putAndCompact = (advanceTo = 0): Batch => ({
  conditions: [],
  operations: [...putBatch(KEY).operations, { type: 'compact', key: KEY, advanceTo }],
});

describe('compaction on demand', () => {
  it('waits for every member to support it, and raises the level only when used', async () => {
    const group = new Group(IDS);
    await group.put(KEY);
    await group.pass(12_000);
    const leader = await group.leader();
    expect(leader.state.scalars.level).toBe(BASE_LEVEL);
    const follower = IDS.find((id) => id !== leader.leader)!;
    group.start(follower, { level: BASE_LEVEL, decode: decodeCommand });
    await group.put(KEY);
    await expect(group.propose(putAndCompact())).rejects.toMatchObject({ status: 'unavailable' });
    group.start(follower);
    await group.put(KEY);
    await group.propose(putAndCompact());
    expect(leader.state.scalars).toMatchObject({ level: COMMAND_LEVEL, revision: 4, compacted: 4 });
  });

  it('advances the revision on every replica, durably', async () => {
    const group = new Group(IDS);
    await group.put(KEY);
    await group.propose(putAndCompact(FAR));
    await group.put(`${KEY}b`);
    expect(listPage((await group.leader()).state, { ...ALL, revision: FAR }).records).toHaveLength(1);
    await group.pass(5_000);
    for (const id of IDS) {
      group.start(id);
      const { state } = group.members.get(id)!.driver;
      expect(state.scalars).toMatchObject({ revision: FAR + 1, compacted: FAR });
      expect(listPage(state, ALL).records).toHaveLength(2);
    }
  });
});

it('keeps expired history while a snapshot reads pages', async () => {
  const group = new Group([1]);
  for (const name of 'abc') await group.put(KEY + name);
  const leader = await group.leader();
  const compactedAfter = async (ms: number): Promise<number> => {
    group.now += ms;
    await Promise.all([leader.wake(), group.pass(100)]);
    return leader.state.scalars.compacted;
  };
  const request = { prefix: REGISTRY_PREFIX, limit: 1, pin: 1, consistency: { type: 'exact', revision: 2 } } as const;
  for (let page = 0; page < 10; page++) {
    await leader.readServer.list(decodeList(encodeList(request)));
    expect(await compactedAfter(50_000)).toBe(0);
  }
  expect(await compactedAfter(70_000)).toBe(3);
});

it('lets an upload exceed the quota by a bounded amount, and a committed restore by any', () => {
  const group = new Group([1]);
  const check =
    (batch: Batch, size = 71) =>
    () =>
      new StorageQuota(() => size).check({ get: () => undefined }, group.encode(batch), 10);
  // The quota, and twice that of each of three shards.
  expect(check(putBatch(`${STAGING_PREFIX}0`), 70)).not.toThrow();
  expect(check(putBatch(`${STAGING_PREFIX}0`))).toThrow();
  expect(check(putAndCompact())).toThrow();
  expect(check(putAndCompact(FAR))).not.toThrow();
});
