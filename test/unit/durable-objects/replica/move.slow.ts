import { describe, expect, it, vi } from 'vitest';
import { shardSize } from '../../../../src/keyspace/admin/size.ts';
import { membersClient } from '../../../../src/keyspace/connect.ts';
import { purgeRemoved, purgeShard } from '../../../../src/keyspace/routing/purge.ts';
import { TenantMemory } from '../../../../src/keyspace/routing/tenant-memory.ts';
import { ShardDeletedError } from '../../../../src/keyspace/routing/tombstone.ts';
import type { Members } from '../../../../src/protocol/groups/members.ts';
import { run, sleep } from './support/objects.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { TenantShard } from './support/tenant-shard.ts';

useFakeWorld();

async function created(...options: ConstructorParameters<typeof TenantShard>): Promise<TenantShard> {
  vi.clearAllTimers();
  const shard = new TenantShard(...options);
  await run(shard.write());
  return shard;
}

async function underLoad<T>(shard: TenantShard, work: Promise<T>): Promise<T> {
  let done = false;
  const load = async () => {
    for (; !done; await sleep(50)) await shard.write();
  };
  const stop = () => {
    done = true;
  };
  return (await run(Promise.all([work.finally(stop), load()])))[0];
}

async function expectPlaced(shard: TenantShard, members: Members, wanted: string): Promise<void> {
  const { voters, learners, leader, highestId } = members;
  const locationOf = (id: number) => shard.objects.get(id)!.location;
  expect(voters.map(locationOf).sort()).toEqual(wanted.split(' ').sort());
  expect([locationOf(leader), learners]).toEqual([wanted.split(' ')[0], []]);
  const holding = [...shard.objects].filter(([id, object]) => id <= highestId && !object.isPurged);
  expect(new Set(holding.map(([id]) => id))).toEqual(new Set(voters));
  expect(await run(shard.keys())).toEqual(shard.written);
}

const unpurged = ({ objects }: TenantShard): number[] => [...objects.keys()].filter((id) => !objects.get(id)!.isPurged);

describe('a move', () => {
  it.each([
    ['wnam', 'wnam enam weur', [1, 2, 3]],
    ['wnam', 'weur', [2]],
    ['wnam', 'oc oc me me afr', [2, 3, 4, 5, 6]],
    ['wnam enam weur', 'weur', [3]],
    ['wnam enam weur', 'weur wnam enam', [1, 2, 3]],
    ['wnam enam weur', 'wnam apac weur', [1, 3, 4]],
    ['wnam enam weur', 'oc apac me', [4, 5, 6]],
    ['wnam wnam wnam', 'wnam wnam wnam wnam wnam', [1, 2, 3, 4, 5]],
    ['wnam enam weur oc me', 'me enam sam', [2, 5, 6]],
    ['wnam enam weur oc me', 'sam', [6]],
  ])('from %s to %s fails no write and ends with replicas %j', async (from, to, voters) => {
    const shard = await created(from);
    const members = await underLoad(shard, shard.move(to));
    expect(members.voters).toEqual(voters);
    await expectPlaced(shard, members, to);
    await run(sleep(10_000));
    expect(vi.getTimerCount()).toBe(0);
    expect(await run(shard.keys('passive'))).toEqual(shard.written);
  });

  it.each([
    ['wnam', 'weur', 'weur'],
    ['wnam', 'weur', 'oc'],
    ['wnam enam weur', 'oc apac me', 'wnam enam weur'],
    ['wnam enam weur', 'oc', 'enam oc sam'],
  ])('from %s to %s can stop at any call and go on to %s', async (from, to, then) => {
    let count = 0;
    for (let crashed = true; crashed;) {
      const shard = await created(from);
      crashed = await underLoad(shard, shard.crashMove(to, ++count));
      await run(sleep(3_000));
      expect(await run(shard.keys())).toEqual(shard.written);
      await expectPlaced(shard, await underLoad(shard, shard.move(then)), then);
      await run(purgeShard(shard.objects.env(), shard.ref));
      expect(unpurged(shard)).toEqual([]);
    }
    expect(count).toBeGreaterThan(8);
  });

  it('leaves the first members forwarding in one hop, however many moves follow', async () => {
    const shard = await created('wnam');
    for (const to of ['weur', 'oc', 'me']) await run(shard.move(to));
    shard.objects.get(1)!.evict();
    for (const id of [2, 3]) shard.objects.get(id)!.unreachable = true;
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('replaces an unreachable replica, and ends once that is purged', async () => {
    const shard = await created('wnam enam weur');
    shard.objects.get(3)!.unreachable = true;
    await expect(run(shard.move('wnam enam oc'))).rejects.toThrow('replica 3 could not be purged');
    shard.objects.get(3)!.unreachable = false;
    await expectPlaced(shard, await run(shard.move('wnam enam oc')), 'wnam enam oc');
  });

  it('never leaves the votes with an unreachable replica', async () => {
    const shard = await created('wnam enam weur');
    shard.objects.get(3)!.unreachable = true;
    await expect(run(shard.move('weur'))).rejects.toThrow('still changing the voters');
    await expect(run(shard.write())).resolves.toBeUndefined();
  });

  it('renews replicas in place, one for each local process', async () => {
    const shard = await created('wnam enam weur', { GUNWALE_REPLICA_SLOTS: '3' });
    expect((await run(shard.move('wnam oc weur'))).voters).toEqual([1, 3, 5]);
    const members = await underLoad(shard, shard.move('wnam oc weur', undefined, 5));
    expect(members.voters).toEqual([6, 7, 8]);
    await expectPlaced(shard, members, 'wnam oc weur');
  });

  it('is kept by a later replacement', async () => {
    const shard = await created('wnam');
    await run(shard.move('weur'));
    const tenant = { ...shard.ref, replicas: [1], together: false, shards: [], memory: new TenantMemory() };
    const replaced = await run(membersClient(shard.objects.env(), tenant, 'main')!.replace(2, Date.now() + 30_000));
    await expectPlaced(shard, replaced.members, 'weur');
  });
});

describe('a purge', () => {
  it('fails until it has reached every replica, also after the others were evicted', async () => {
    const shard = await created('wnam');
    await run(shard.move('oc apac me'));
    await run(shard.write(1, 3_600).then(() => sleep(10_000)));
    expect(shard.objects.get(2)!.alarm).toBeDefined();
    shard.objects.get(4)!.unreachable = true;
    await expect(run(purgeShard(shard.objects.env(), shard.ref))).rejects.toThrow('replica 4 could not be purged');
    expect(unpurged(shard)).toEqual([4]);
    shard.objects.get(4)!.unreachable = false;
    for (const object of shard.objects.values()) object.evict();
    await run(purgeShard(shard.objects.env(), shard.ref));
    expect([unpurged(shard), vi.getTimerCount()]).toEqual([[], 0]);
  });

  it('finds the replicas that only a lost one knew of', async () => {
    const shard = await created('wnam');
    await run(shard.move('wnam apac me'));
    shard.objects.get(1)!.unreachable = true;
    await run(purgeShard(shard.objects.env(), shard.ref, [1]));
    expect([2, 3].map((id) => shard.objects.get(id)!.isPurged)).toEqual([true, true]);
  });

  it('is not undone by a founding at any stage, or by the end of a move', async () => {
    for (let delay = 0; delay <= 60; delay += 5) {
      const shard = new TenantShard('wnam enam weur');
      await run(
        Promise.allSettled([shard.write(), sleep(delay).then(() => purgeShard(shard.objects.env(), shard.ref))]),
      );
      await run(purgeRemoved(shard.route(), 1, { highestId: 4, voters: [4], leader: 4, applied: 9 } as Members));
      for (const object of shard.objects.values()) object.evict();
      expect(await run(shard.route().join())).toBe(false);
      await expect(run(shard.write())).rejects.toThrow(ShardDeletedError);
      await expect(run(shard.keys('passive'))).rejects.toThrow(ShardDeletedError);
      expect(unpurged(shard)).toEqual([]);
    }
  });
});

describe('a managed tenant', () => {
  it('sets no alarm for a small history, and compacts it when next used', async () => {
    const shard = await created('wnam enam weur');
    const { revision } = await run(shard.client().get([], { type: 'linearizable' }));
    await run(shard.write().then(() => sleep(10_000)));
    expect(await run(shardSize(shard.objects.env(), shard.ref))).toBeGreaterThan(50_000);
    expect(vi.getTimerCount()).toBe(0);
    await vi.advanceTimersByTimeAsync(3_600_000);
    for (const object of shard.objects.values()) object.evict();
    await run(shard.keys().then(() => sleep(10_000)));
    const old = shard.client().list({ prefix: '/registry/', limit: 0, consistency: { type: 'exact', revision } });
    await expect(run(old)).rejects.toThrow('compacted');
  });

  it('reports its growth, compacts by alarm once large, and ignores the quota of GUNWALE_CONFIG', async () => {
    const fetch = vi.fn(async (_: string) => new Response());
    const GUNWALE_CONFIG = JSON.stringify({ tenant: { uid: 'default' }, storageQuotaBytes: 1 });
    const shard = await created('wnam', { GUNWALE_CONFIG, LOOPS_GATEWAY: { fetch } as never });
    await run(sleep(10_000));
    expect(fetch).not.toHaveBeenCalled();
    await run(shard.write(2_500_000).then(() => sleep(10_000)));
    expect(Number(new URL(fetch.mock.lastCall![0]).searchParams.get('size'))).toBeGreaterThan(2_500_000);
    expect(shard.objects.get(1)!.alarm).toBeDefined();
  });
});
