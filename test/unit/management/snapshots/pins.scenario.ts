import { expect, it } from 'vitest';
import { Retention } from '../../../../durable-objects/keyspace/retention.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { storedTenantSource } from '../../../../src/apiserver/tenants/stored-source.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { askMembers } from '../../../../src/keyspace/routing/route.ts';
import { ObjectReader } from '../../../../src/management/snapshots/reader.ts';
import { encodeStorageLimits, STORAGE_LIMITS_KEY } from '../../../../src/protocol/groups/replica-settings.ts';
import { type ListRequest, PLAIN_META, SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { run, sleep } from '../../durable-objects/replica/support/objects.ts';
import { RepairedShard, useFakeWorld } from '../../durable-objects/replica/support/repaired-shard.ts';

useFakeWorld();

/** Three pages of objects, with 5 s of history. */
async function busyShard() {
  const shard = await RepairedShard.create();
  const tenant = { uid: 'any', name: 'any', replicas: [1] };
  const config = parseConfig(JSON.stringify({ tenant, compactionIntervalSeconds: 5 }));
  const client = shard.client();
  const limits = {
    type: 'put',
    key: STORAGE_LIMITS_KEY,
    value: encodeStorageLimits(config),
    meta: PLAIN_META,
  } as const;
  // Replicas read the limits when the settings change.
  await run(client.propose({ conditions: [], operations: [limits, { ...limits, key: SETTINGS_KEY }] }));
  for (let i = 0; i < 3; i++) await run(shard.write(600_000));
  const open = (change = (request: ListRequest): ListRequest => request): Promise<ObjectReader> => {
    const keyspace = { get: client.get.bind(client), list: (request: ListRequest) => client.list(change(request)) };
    const ref = shard.ref as Tenant['ref'];
    return run(
      ObjectReader.of({
        ref,
        source: storedTenantSource(),
        config: async () => config,
        settings: async () => undefined,
        keyspace: () => keyspace,
      }),
    );
  };
  const writeFor = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i += 2) await run(shard.write().then(() => sleep(2_000)));
  };
  const isKept = (revision: number): Promise<boolean> =>
    run(client.list({ prefix: '/none/', limit: 0, consistency: { type: 'exact', revision } })).then(
      () => true,
      (error: Error) => (/compacted/.test(error.message) ? false : Promise.reject(error)),
    );
  return { shard, open, writeFor, isKept };
}

const page = (reader: ObjectReader): Promise<void> => run(reader.nextPage(() => undefined));

async function finish(reader: ObjectReader): Promise<void> {
  while (!reader.done) await page(reader);
}

it.each([
  ['this release', undefined],
  ['a Worker that sends no pin', ({ pin: _, ...request }: ListRequest) => request],
])('a read of %s keeps its revision, but no older one, until its last page', async (_, change) => {
  const { open, writeFor, isKept } = await busyShard();
  await writeFor(6);
  const older = (await open()).revision;
  await writeFor(6);
  const reader = await open(change);
  await page(reader);
  await writeFor(24);
  expect([await isKept(older - 3), await isKept(reader.revision)]).toEqual([false, true]);
  await finish(reader);
  await writeFor(12);
  expect(await isKept(reader.revision)).toBe(false);
});

it('a reader keeps its revision when another of the same has finished, and across a change of leader', async () => {
  const { shard, open, writeFor, isKept } = await busyShard();
  const [first, second] = [await open(), await open()];
  await page(second);
  await finish(first);
  await writeFor(14);
  const { leader } = (await run(askMembers(shard.route(), 1, { action: 'show' })))!;
  shard.setUnreachable(true, leader);
  shard.objects.get(leader)!.crash();
  await writeFor(20);
  expect(await isKept(second.revision)).toBe(true);
  await finish(second);
});

it('a read that is closed releases its revision', async () => {
  const { open, writeFor, isKept } = await busyShard();
  const reader = await open();
  await page(reader);
  await run(reader.close());
  await writeFor(24);
  expect(await isKept(reader.revision)).toBe(false);
});

it('the pin of a reader that disappears expires, and an idle leader wakes for that', () => {
  const retention = new Retention({ ms: 5_000, revisions: 1_000, bytes: 1_000 });
  for (const revision of [1, 2, 3]) retention.note(revision * 10_000, revision, 10);
  retention.pins.note(30_000, 7, 2, false);
  expect([retention.take(50_000), retention.isDue(89_000), retention.due]).toEqual([2, false, 90_000]);
  expect([retention.isDue(90_000), retention.take(90_000)]).toEqual([true, 3]);
});
