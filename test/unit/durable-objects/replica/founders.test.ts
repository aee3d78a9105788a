import { expect, test } from 'vitest';
import type { TenantRef } from '../../../../src/apiserver/tenants/tenant.ts';
import { withFounders } from '../../../../src/keyspace/admin/founders.ts';
import { run } from './support/objects.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { TenantShard } from './support/tenant-shard.ts';

useFakeWorld();

const LOCATIONS = 'wnam enam weur';

async function foundersWithout(shard: TenantShard, ...lost: number[]) {
  const env = shard.objects.env((_, __, to) => lost.includes(to) && new Promise(() => undefined));
  return (await run(withFounders(env, { ...shard.ref, members: [1, 2, 3] } as TenantRef))).members;
}

test.each([1, 3])('a cluster starts without replica %i, keeps that choice, and is completed', async (lost) => {
  const shard = new TenantShard(LOCATIONS);
  shard.ref.members = await foundersWithout(shard, lost);
  expect(shard.ref.members).toEqual([1, 2, 3].filter((id) => id !== lost));
  await run(shard.write());
  expect(await foundersWithout(shard)).toEqual(shard.ref.members);
  const { voters } = await run(shard.move(LOCATIONS));
  expect(voters.map((id) => shard.objects.get(id)!.location).sort()).toEqual(['enam', 'weur', 'wnam']);
  expect(await run(shard.keys())).toEqual(shard.written);
});

test('a minority founds nothing', async () => {
  expect(await foundersWithout(new TenantShard(LOCATIONS), 1, 2)).toEqual([1, 2, 3]);
});

test('a write that needs every member completes an interrupted founding', async () => {
  const shard = new TenantShard(LOCATIONS);
  const env = shard.objects.env((_, body, to) => {
    if (to === 3 && new TextDecoder().decode(body).includes('"start"')) throw new Error('lost');
  });
  expect(await run(shard.route(env).join())).toBe(false);
  const compact = () =>
    shard.client().propose({ conditions: [], operations: [{ type: 'compact', key: '/registry/' }] });
  expect(await run(compact().catch(compact))).toMatchObject({ ok: true });
});
