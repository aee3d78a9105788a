import { describe, expect, it } from 'vitest';
import { Client } from '../../../../src/keyspace/client/client.ts';
import { purgeRemoved } from '../../../../src/keyspace/routing/purge.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { EPOCH_KEY } from '../../../../src/protocol/storage/epoch.ts';
import { CompactedError, PLAIN_META, SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { run, sleep } from './support/objects.ts';
import { RepairedShard, useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

const LINEARIZABLE = { type: 'linearizable' } as const;
const put = (client: Client, key: string) =>
  client.propose({ conditions: [], operations: [{ type: 'put', key, value: new Uint8Array(1), meta: PLAIN_META }] });

async function written(locations?: string): Promise<RepairedShard> {
  const shard = await RepairedShard.create(locations);
  for (let n = 0; n < 5; n++) await run(shard.write());
  await run(sleep(100));
  return shard;
}

describe('recovery', () => {
  it.each([
    ['wnam enam weur', [1, 2], [3, 4, 5]],
    ['wnam enam weur', [2, 3], [1, 5, 6]],
    ['wnam enam weur oc me', [1, 3, 5], [2, 6, 8, 9, 10]],
  ])('of %s without %j keeps the writes that only the log has', async (locations, lost, voters) => {
    const shard = await written(locations);
    shard.wipe(...lost);
    shard.restart();
    expect((await run(shard.recover())).voters).toEqual(voters);
    await run(shard.write());
    shard.wipe(voters[0]!);
    shard.restart();
    expect(await run(shard.keys())).toEqual(shard.written);
    expect((await run(shard.recovery().plan())).action).toBe('none');
  });

  it('puts the replicas of a moved shard back in their locations', async () => {
    const shard = await written();
    const { voters } = await run(shard.move('oc me afr'));
    shard.wipe(voters[0]!, voters[1]!);
    const before = shard.objects.size;
    await expect(run(shard.keys())).rejects.toThrow('gunwale replicas recover');
    expect(shard.objects.size).toBe(before);
    const after = await run(shard.recover());
    expect(after.voters.map((id) => shard.objects.get(id)!.location).sort()).toEqual(['afr', 'me', 'oc']);
    expect((await run(shard.recovery().plan())).action).toBe('none');
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('chooses the most advanced survivor, and refuses another', async () => {
    const shard = await written('wnam enam weur oc me');
    shard.setUnreachable(true, 4);
    await run(shard.write());
    await run(sleep(100));
    shard.wipe(1, 2, 3);
    shard.restart();
    shard.setUnreachable(false, 4);
    expect(await run(shard.recovery().plan())).toMatchObject({ action: 'recover', survivor: 5 });
    await expect(run(shard.recovery().force(4))).rejects.toThrow('replica 5 is now the most advanced');
    await run(shard.recover());
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('does not mistake a replica that was replaced without knowing for the last one', async () => {
    const shard = await written();
    shard.setUnreachable(true, 1);
    for (const id of [1, 2, 3]) await shard.replace(id, shard.withoutPurges());
    shard.setUnreachable(false, 1);
    shard.restart();
    await expect(run(shard.recovery().force(1))).rejects.toThrow('the group has a quorum');
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('is refused while there is a quorum, or no data', async () => {
    const shard = await written();
    shard.wipe(1);
    await expect(run(shard.recovery().force(2))).rejects.toThrow('the group has a quorum');
    shard.wipe(2, 3);
    await expect(run(shard.recovery().force(2))).rejects.toThrow('no replica has data');
  });

  it.each([true, false])('passes the revisions of lost writes (with settings: %s)', async (hasSettings) => {
    const shard = await written();
    const client = shard.client();
    if (hasSettings) await run(put(client, SETTINGS_KEY));
    await run(sleep(100));
    shard.setUnreachable(true, 3);
    await run(put(client, '/registry/roles/default/lost'));
    const lost = await run(client.get([], LINEARIZABLE));
    shard.wipe(1, 2);
    shard.setUnreachable(false, 3);
    await run(shard.recover());

    const { records, policyRevision } = await run(
      client.get([SETTINGS_KEY, '/registry/roles/default/lost', EPOCH_KEY], LINEARIZABLE),
    );
    expect(policyRevision).toBeGreaterThan(lost.revision);
    const isNewer = records.map((record) => record && record.modRevision > lost.revision);
    expect(isNewer).toEqual([hasSettings || undefined, undefined, true]);
    expect((await run(client.policyChanges(lost.policyRevision))).changed).toBeUndefined();
    const old = client.list({
      prefix: '/registry/',
      limit: 0,
      consistency: { type: 'exact', revision: lost.revision },
    });
    await expect(run(old)).rejects.toThrow(CompactedError);
  });

  it.each([false, true])('resumes after a crash at any step (with a layout: %s)', async (moved) => {
    for (let count = 1; ; count++) {
      const shard = await written();
      if (moved) await run(shard.move('wnam enam weur'));
      shard.wipe(1, 2);
      let calls = 0;
      const crashed = Promise.withResolvers<true>();
      const env = shard.objects.env((operation, body) => {
        const reads = /^(get|peek)/.test(operation) || /"(show|peek)"/.test(new TextDecoder().decode(body));
        if (!reads) calls++;
        if (calls < count) return;
        crashed.resolve(true);
        return new Promise(() => undefined);
      });
      const attempt = shard.recover(env).then(() => false);
      attempt.catch(() => undefined);
      if (!(await run(Promise.race([attempt, crashed.promise])))) return expect(count).toBeGreaterThan(10);
      shard.restart();
      expect((await run(shard.recover())).voters).toEqual([3, 4, 5]);
      expect(await run(shard.keys())).toEqual(shard.written);
    }
  });
});

describe('old members that return as a majority', () => {
  async function recoveredWithout(ids: number[]): Promise<RepairedShard> {
    const shard = await written();
    shard.setUnreachable(true, ...ids);
    for (const id of ids) shard.objects.get(id)!.crash();
    await run(shard.recover());
    await run(shard.write());
    return shard;
  }

  it('acknowledge no write, even if the survivor is slower than they are', async () => {
    const shard = await recoveredWithout([1, 2]);
    const survivor = shard.objects.get(3)!.replica;
    const call = survivor.call.bind(survivor);
    survivor.call = (operation, ...rest) =>
      /from=[12]$/.test(operation) ? sleep(400).then(() => call(operation, ...rest)) : call(operation, ...rest);
    shard.setUnreachable(false, 1, 2);
    const route = shard.route();
    route.memory.leader = 1;
    await run(put(new Client(route, RUNTIME), '/registry/a/9999'));
    await run(sleep(5_000));
    expect(await run(shard.keys())).toEqual([...shard.written, '/registry/a/9999']);
    expect(shard.objects.get(1)!.isPurged).toBe(true);
  });

  it('are fenced by the tombstone of a survivor that was replaced since', async () => {
    const shard = await recoveredWithout([1, 2]);
    await shard.replace(3);
    shard.setUnreachable(false, 1, 2);
    expect(await run(shard.keys())).toEqual(shard.written);
  });

  it('cannot reach the survivor with the calls of an earlier release, nor purge it', async () => {
    const shard = await written();
    const old = await run(shard.members().show(Date.now() + 5_000));
    shard.setUnreachable(true, 1, 2);
    await run(shard.recover());
    const response = await shard.objects.get(3)!.replica.call('raft?from=1', new Uint8Array());
    expect(new TextDecoder().decode(response)).toContain('"fencedThrough":3');
    for (const group of [old.group, undefined])
      await expect(run(purgeRemoved(shard.route(), 3, { ...old, voters: [1, 2], group }))).rejects.toThrow('malformed');
    expect(await run(shard.keys())).toEqual(shard.written);
  });
});

it('finds survivors whose ids follow those of three unreachable replicas', async () => {
  const shard = await RepairedShard.create();
  await run(shard.move('wnam enam weur wnam enam', undefined, 3));
  shard.wipe(1, 2, 3);
  shard.setUnreachable(true, 4, 5, 6);
  const { action, replicas } = await run(shard.recovery().plan());
  expect([action, replicas.filter(({ state }) => state === 'intact').map(({ id }) => id)]).toEqual(['recover', [7, 8]]);
});
