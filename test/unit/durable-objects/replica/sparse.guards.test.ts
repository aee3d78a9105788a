/** Real replicas in three regions, under a write every few seconds. */
import { describe, expect, test } from 'vitest';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { run, sleep } from './support/objects.ts';
import { Regions } from './support/regions.ts';
import { useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const MAPS = '/api/v1/namespaces/default/configmaps';
const MERGE = { 'content-type': 'application/merge-patch+json' };

async function started(locations?: string) {
  const regions = await Regions.create(locations);
  const objects = [...regions.objects.values()];
  const call = async (region: number, ...request: [string, string, unknown?, Record<string, string>?]) => {
    const { status, body } = await regions.apps.get(region)!.call(...request);
    expect(status).toBeLessThan(300);
    return body;
  };
  let renewals = 0;
  const renewal = () => ({ spec: { leaseDurationSeconds: ++renewals } });
  const renew = async (region = 1) => {
    await run(call(region, 'PATCH', `${LEASES}/a`, renewal(), MERGE));
    await run(sleep(300));
    return renewals;
  };
  const statuses = () =>
    Promise.all(
      objects.map(async ({ replica }) =>
        JSON.parse(new TextDecoder().decode((await replica.call('status', new Uint8Array())).subarray(2))),
      ),
    );
  await run(call(1, 'POST', LEASES, { metadata: { name: 'a' } }));
  await run(sleep(5_000));
  for (let i = 0; i < 2; i++) await renew();
  await run(sleep(5_000));
  const evict = () => {
    for (const object of objects) object.evict();
  };
  const rows = () => objects.map((object) => object.rowsWritten);
  return { regions, objects, call, renew, statuses, evict, rows };
}

describe('under sparse renewals', () => {
  test('each takes one row on each replica and one call to each follower, and no timer runs afterwards', async () => {
    const { regions, renew, statuses, rows } = await started();
    const [before, calls] = [rows(), [] as number[]];
    regions.objects.reaches = (_, to) => calls.push(to) > 0;
    for (let i = 0; i < 10; i++) {
      await renew(1 + (i % 3));
      expect((await statuses()).map(({ pending }) => pending.timers)).toEqual([0, 0, 0]);
      await run(sleep(2_000));
    }
    expect(rows().map((count, i) => count - before[i]!)).toEqual([10, 10, 10]);
    expect([2, 3].map((id) => calls.filter((to) => to === id).length)).toEqual([10, 10]);
  });

  test.each(['wnam enam weur', 'wnam enam weur apac eeur'])(
    'an eviction after each costs no election: %s',
    async (at) => {
      const { renew, statuses, evict, rows, call } = await started(at);
      const [before, [{ term }]] = [rows(), await statuses()];
      let last = 0;
      for (let i = 0; i < 24; i++) {
        evict();
        last = await renew();
        await run(sleep(1_000));
      }
      expect(Math.max(...rows().map((count, i) => count - before[i]!))).toBeLessThanOrEqual(28);
      evict();
      expect((await run(call(3, 'GET', `${LEASES}/a`))).spec.leaseDurationSeconds).toBe(last);
      expect(new Set((await statuses()).map((status) => status.term))).toEqual(new Set([term]));
    },
  );

  test.each([1, 3])('a new isolate in region %i needs no more round trips than after another write', async (region) => {
    const { regions, renew, call } = await started();
    const cold = async (before: () => Promise<unknown>, ...request: [string, string, unknown?]) => {
      await before();
      await regions.coolDown(region);
      return regions.roundTrips(() => call(region, ...request));
    };
    const map = () => ({ metadata: { generateName: 'm' } });
    const trips = async (before: () => Promise<unknown>) => [
      await cold(before, 'GET', MAPS),
      await cold(before, 'POST', MAPS, map()),
    ];
    expect(await trips(renew)).toEqual(await trips(() => run(call(1, 'POST', MAPS, map()))));
  });

  test("a leader's unconfirmed read of a lease in doubt waits for it", async () => {
    const { regions, renew, evict, statuses, call } = await started();
    const last = await renew(3);
    evict();
    const read = regions.apps.get(1)!.keyspace.get(['/registry/leases/default/a'], { type: 'leader' });
    const { records } = await run(read);
    expect(new TextDecoder().decode(records[0]!.value)).toContain(`"leaseDurationSeconds":${last}`);
    await run(sleep(60_000));
    evict();
    await run(call(1, 'GET', MAPS).then(() => sleep(1_000)));
    evict();
    const [{ applied, lastIndex }] = await statuses();
    expect(applied, 'the commit is stored once the renewals have stopped').toBe(lastIndex);
  });
});

test('any other write is applied after an eviction without a quorum', async () => {
  const { regions, call, evict, statuses } = await started();
  await run(call(1, 'POST', MAPS, { metadata: { name: 'a' } }).then(() => sleep(2_000)));
  evict();
  regions.objects.reaches = () => false;
  expect((await statuses()).map(({ applied, lastIndex }) => lastIndex - applied)).toEqual([0, 0, 0]);
});

test('a long replay happens only once', async () => {
  const { objects, renew, evict, statuses } = await started();
  const unflushed = () =>
    objects[0]!.column('SELECT max(entry) - (SELECT coalesce(max(applied), 0) FROM scalars) FROM log')[0];
  for (let i = 0; i < 520; i++) await renew();
  expect(unflushed()).toBeGreaterThan(512);
  evict();
  await statuses();
  expect(unflushed()).toBeLessThan(5);
});

test('followers keep their timers after work for the controllers', async () => {
  const { regions, statuses } = await started();
  const { keyspace } = regions.apps.get(1)!;
  const { meta } = (await run(keyspace.get(['/registry/leases/default/a'], { type: 'leader' }))).records[0]!;
  const work = [{ loop: 'namespace' as const, item: 'a' }];
  await run(
    keyspace.propose({
      conditions: [],
      operations: [{ type: 'put', key: '/k', value: new Uint8Array(1), meta, work }],
    }),
  );
  expect((await statuses()).map(({ quiescent }) => quiescent)).toEqual([false, false, false]);
});

test('an evicted replica is charged to the isolate only once', async () => {
  const { regions, objects, statuses } = await started();
  const app = regions.apps.get(1)!;
  await run(app.call('POST', MAPS, { metadata: { name: 'a' }, data: { a: 'x'.repeat(50_000) } }));
  await run(sleep(5_000));
  const before = isolateMemory.usage.reserved;
  for (let i = 0; i < 50; i++) {
    for (const object of objects) object.evict();
    await statuses();
    await run(sleep(1_000));
  }
  expect(isolateMemory.usage.reserved - before).toBeLessThan(200_000);
});

test("a leader's next instance does not postpone the reminder for its work", async () => {
  const { regions, objects, statuses } = await started();
  const app = regions.apps.get(1)!;
  const { keyspace } = app;
  const { meta } = (await run(keyspace.get(['/registry/leases/default/a'], { type: 'leader' }))).records[0]!;
  const work = [{ loop: 'namespace' as const, item: 'a' }];
  const put = { type: 'put' as const, key: '/k', value: new Uint8Array(1), meta, work };
  await run(keyspace.propose({ conditions: [], operations: [put] }));
  await run(sleep(20_000));
  const leader = objects[0]!;
  const { alarm } = leader;
  expect(alarm).toBeDefined();
  leader.evict();
  expect((await statuses())[0].role).toBe('leader');
  await run(app.call('PATCH', `${LEASES}/a`, { spec: { holderIdentity: 'a' } }, MERGE).then(() => sleep(1_000)));
  expect(leader.alarm === alarm, 'the stored alarm is kept').toBe(true);
});

test('a driver that has failed does not come back as the leader', async () => {
  const { regions, objects, statuses } = await started();
  const app = regions.apps.get(1)!;
  const renew = (n: number) => app.call('PATCH', `${LEASES}/a`, { spec: { leaseDurationSeconds: n } }, MERGE);
  for (const n of [1, 2, 3]) await run(renew(n).then(() => sleep(2_000)));
  const { term } = (await statuses())[0];
  let failures = 0;
  objects[0]!.onQuery = (query) => {
    if (!/^(INSERT OR FAIL INTO|UPDATE) log /.test(query)) return;
    failures++;
    regions.objects.reaches = () => false;
    throw new Error('disk I/O error: SQLITE_IOERR');
  };
  void renew(4).catch(() => undefined);
  while (failures === 0) await run(sleep(20));
  await run(sleep(3_030));
  const after = (await statuses())[0];
  expect([after.role, after.term]).not.toEqual(['leader', term]);
});
