import { expect, it, vi } from 'vitest';
import { run, sleep } from './support/objects.ts';
import { RepairedShard, useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

it('a survivor is not fenced by the response to a call that it made before the recovery', async () => {
  const shard = await RepairedShard.create();
  await run(sleep(100));
  shard.wipe(1, 2);
  const { replica } = shard.objects.get(2)!;
  const serve = replica.call.bind(replica);
  const [held, purged] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  vi.spyOn(replica, 'call').mockImplementation(async (operation, ...rest) => {
    if (operation.startsWith('raft')) {
      held.resolve();
      await purged.promise;
    }
    const response = await serve(operation, ...rest);
    if (operation === 'purge') purged.resolve();
    return response;
  });
  const read = shard.keys().catch(() => undefined);
  await run(held.promise);
  expect((await run(shard.recover())).voters).toEqual([3, 4, 5]);
  expect(await run(shard.keys())).toEqual(shard.written);
  await run(read);
});
