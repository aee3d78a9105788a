import { describe, expect, it } from 'vitest';
import { Client } from '../../../../src/keyspace/client/client.ts';
import { joinStep } from '../../../../src/keyspace/routing/join.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { withTag } from '../../../../src/protocol/groups/group.ts';
import {
  PLAIN_META,
  SETTINGS_KEY,
  StorageLostError,
  UnavailableError,
} from '../../../../src/protocol/storage/keyspace.ts';
import { decodeResponse } from '../../../../src/protocol/wire/messages.ts';
import { run } from './support/objects.ts';
import { RepairedShard, useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

async function joinsOfANewIsolate(shard: RepairedShard): Promise<number> {
  let joins = 0;
  const env = shard.objects.env((operation) => operation === 'join' && joins++);
  await run(new Client(shard.route(env), RUNTIME).get(['/a'], { type: 'linearizable' }));
  return joins;
}

describe.each([
  ['three replicas', 'wnam enam weur'],
  ['one replica', 'wnam'],
])('a new isolate finds a group of %s', (_, locations) => {
  it('whose first members were all replaced', async () => {
    const shard = await RepairedShard.create(locations);
    for (const id of shard.ref.members) await shard.replace(id);
    shard.restart();
    expect(await joinsOfANewIsolate(shard)).toBe(0);
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('that an earlier release left without forwarding addresses, and adds them', async () => {
    const shard = await RepairedShard.create(locations);
    let voters = shard.ref.members;
    for (let round = 0; round < 2; round++)
      for (const id of voters) ({ voters } = await shard.replace(id, shard.withoutPurges()));
    shard.wipe(1);
    shard.restart();
    const before = shard.objects.size;
    expect(await run(shard.keys())).toEqual(shard.written);
    expect(shard.objects.size).toBe(before);
    expect(await joinsOfANewIsolate(shard)).toBe(0);
  });
});

it('an isolate whose only known replica is unreachable follows the tombstones of the first members', async () => {
  const shard = await RepairedShard.create();
  for (const id of shard.ref.members) await shard.replace(id);
  shard.setUnreachable(true, 1);
  const route = shard.route();
  route.know({ voters: [1], votersOutgoing: [], applied: 1 });
  const { records } = await run(new Client(route, RUNTIME).get(shard.written, { type: 'linearizable' }));
  expect(records.map((record) => record?.key)).toEqual(shard.written);
});

describe('lost disks', () => {
  it.each([
    ['this release', () => undefined],
    ['an earlier release', (shard: RepairedShard) => shard.withoutPurges()],
  ])('that were each repaired by %s never lead to a new group', async (_, envOf) => {
    const shard = await RepairedShard.create();
    for (let id = 1; id <= 6; id++) {
      shard.wipe(id, id - 3);
      shard.restart();
      expect(await run(shard.keys())).toEqual(shard.written);
      await shard.replace(id, envOf(shard));
      await run(shard.write());
    }
    shard.restart();
    expect(await run(shard.keys())).toEqual(shard.written);
    expect((await run(shard.members().show(Date.now() + 10_000))).voters).toEqual([7, 8, 9]);
  });

  it.each([
    [[1, 2], 'replicas 1, 2 is missing: rebuild it from a surviving replica with "gunwale replicas recover"'],
    [[1, 2, 3], 'replicas 1, 2, 3 is missing: no replica has its data, so restore a snapshot or a backup'],
  ])('of replicas %j give an error that names the way to recover', async (ids, message) => {
    const shard = await RepairedShard.create();
    shard.wipe(...ids);
    shard.restart();
    const error = await run(shard.keys()).catch((thrown) => thrown);
    expect([error.constructor, error.message]).toEqual([StorageLostError, expect.stringContaining(message)]);
    for (const id of ids) expect(shard.objects.get(id)!.column('SELECT name FROM sqlite_master')).toEqual([]);
  });
});

it('a group founded for a rebuild serves no objects until it has settings', async () => {
  const shard = await RepairedShard.create();
  const running = shard.client();
  const linearizable = { type: 'linearizable' } as const;
  const put = (key: string) => ({
    conditions: [],
    operations: [{ type: 'put', key, value: new Uint8Array(1), meta: PLAIN_META } as const],
  });
  const requests = [
    () => running.get(shard.written, linearizable),
    () => running.list({ prefix: '/registry/a/', limit: 0, consistency: { type: 'any' } }),
    () => running.policyChanges(0),
    () => running.propose(put('/registry/a/new')),
    () => shard.keys('passive'),
  ];
  await run<unknown>(requests[0]!());
  shard.wipe(1, 2, 3);
  const rebuild = new Client(
    routeTo(shard.objects.env(), shard.ref.uid, 'main', [1, 2, 3], { rebuilt: true }),
    RUNTIME,
  );
  await run(rebuild.propose(put('/gunwale/rebuild')));
  shard.restart();
  for (const request of requests) await expect(run<unknown>(request())).rejects.toThrow(UnavailableError);
  expect((await run(rebuild.get([SETTINGS_KEY], linearizable))).policyRevision).toBe(0);

  await run(rebuild.propose(put(SETTINGS_KEY)));
  expect(await run(shard.keys())).toEqual([]);
  for (const request of requests) await run<unknown>(request());
  expect(await run(shard.keys())).toEqual(['/registry/a/new']);
});

describe('two groups of one name', () => {
  it('do not share a replica', async () => {
    const shard = await RepairedShard.create();
    for (const id of [1, 2, 3]) await shard.replace(id);
    shard.wipe(1, 2, 3);
    const { uid } = shard.ref;
    const get = (members: number[]) =>
      run(new Client(routeTo(shard.objects.env(), uid, 'main', members), RUNTIME).get(shard.written, { type: 'any' }));
    expect((await get([1, 2, 3])).records).toEqual([undefined]);

    expect((await shard.replace(3)).voters).toEqual([1, 2, 9]);
    expect((await get([4, 5, 6])).records).toMatchObject([{ key: shard.written[0] }]);
  });

  it('are told apart by an isolate that knew the lost one', async () => {
    const shard = await RepairedShard.create('wnam');
    for (let n = 0; n < 20; n++) await run(shard.write());
    const route = shard.route();
    route.know(await run(shard.members().show(Date.now() + 5_000)));
    shard.wipe(1);
    const refounded = new Client(routeTo(shard.objects.env(), shard.ref.uid, 'main', [1]), RUNTIME);
    await run(refounded.get([], { type: 'linearizable' }));
    await run(route.learn(Date.now()));
    await shard.replace(1);
    expect((await run(new Client(route, RUNTIME).get(shard.written, { type: 'linearizable' }))).revision).toBe(0);
    expect(route.members).toEqual([2]);
  });

  it('do not include one that never started', async () => {
    const shard = await RepairedShard.create();
    shard.wipe(1);
    const named = { tenant: shard.ref.uid, shard: 'main', id: 1 };
    const link = shard.route().link(1);
    const { token } = (await run(joinStep(link, { ...named, step: 'prepare' })))!;
    await run(joinStep(link, { ...named, step: 'adopt', token, founders: { 1: token, 2: 'b', 3: 'c' } }));
    await shard.replace(1);
    expect(shard.objects.get(1)!.isPurged).toBe(true);
  });

  it("reject each other's frames", async () => {
    const shard = await RepairedShard.create();
    const operation = withTag('raft?from=2', { id: 'another', epoch: 0 });
    const response = await shard.objects.get(1)!.replica.call(operation, new Uint8Array());
    expect(decodeResponse(response).status).toBe('notReplica');
  });
});

it('earlier releases read the same peer from a tagged operation', () => {
  const peerOf = (operation: string) => Number(operation.slice(operation.indexOf('=') + 1));
  const tag = { id: 'a1', epoch: 17 };
  expect(['raft?from=2', 'propose'].map((operation) => peerOf(withTag(operation, tag)))).toEqual([2, 0]);
});
