import { expect, it } from 'vitest';
import { run } from './support/objects.ts';
import { RepairedShard, useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

it('a new isolate finds the group through a replaced replica that was neither purged nor retired', async () => {
  const shard = await RepairedShard.create('wnam');
  const env = shard.objects.env((operation, body) => {
    if (operation === 'purge' || new TextDecoder().decode(body).includes('"retire"')) throw new Error('lost');
  });
  expect((await shard.replace(1, env)).voters).toEqual([2]);
  expect(shard.objects.get(1)!.isPurged).toBe(false);
  expect(await run(shard.keys())).toEqual(shard.written);
});
