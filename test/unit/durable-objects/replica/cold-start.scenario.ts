/** A new isolate and hibernated replicas. A hosted cluster adds the directory: one round trip from region 4, else none. */
import { expect, test } from 'vitest';
import { ShardMembers } from '../../../../src/keyspace/admin/members.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { run, sleep } from './support/objects.ts';
import { Regions } from './support/regions.ts';
import { useFakeWorld } from './support/repaired-shard.ts';

useFakeWorld();

const CORE = '/api/v1/namespaces/default';
const MAPS = `${CORE}/configmaps`;
const MERGE = { 'content-type': 'application/merge-patch+json' };
const named = (name: string, rest = {}) => ({ metadata: { name }, ...rest });

type Request = [string, string, unknown?, Record<string, string>?];

async function coldTrips(regions: Regions, region: number, ...requests: Request[]) {
  const app = await regions.coolDown(region);
  return regions.roundTrips(async () => {
    for (const request of requests) expect((await app.call(...request)).status).toBeLessThan(300);
  });
}

test.each([
  [1, { list: 1, create: 1, pod: 1, patch: 1, apply: 3 }],
  [3, { list: 1, create: 2, pod: 2, patch: 2, apply: 3 }],
  [4, { list: 3, create: 3, pod: 4, patch: 4, apply: 7 }],
])('from region %i, the round trips are %o', async (region, expected) => {
  const regions = await Regions.create();
  await run(regions.apps.get(1)!.call('POST', `${CORE}/serviceaccounts`, named('default')));
  const patch = (a: string): Request => ['PATCH', `${MAPS}/a`, { data: { a } }, MERGE];
  const pod = named('p', { spec: { containers: [{ name: 'c', image: 'i' }] } });
  expect({
    list: await coldTrips(regions, region, ['GET', MAPS]),
    create: await coldTrips(regions, region, ['POST', MAPS, named('a')]),
    pod: await coldTrips(regions, region, ['POST', `${CORE}/pods`, pod]),
    patch: await coldTrips(regions, region, patch('1')),
    apply: await coldTrips(regions, region, ['GET', '/apis'], ['GET', `${MAPS}/a`], patch('2')),
  }).toEqual(expected);
});

test('the policy takes one call to each replica, or one for each prefix to older code', async () => {
  const regions = await Regions.create();
  const lists = () => regions.calls.filter((call) => call.startsWith('peeklist'));
  await coldTrips(regions, 3, ['GET', MAPS]);
  expect(lists()).toEqual(['peeklists@1', 'peeklists@2', 'peeklists@3']);
  regions.rewrite = (operation) => operation.replace('peeklists', 'unknown');
  expect(await coldTrips(regions, 3, ['GET', MAPS])).toBe(1);
  expect(lists()).toContain('peeklist@3');
});

/** A call's timeout is as long as 40 round trips. A replica that starts waits 5 for the fence of a recovery. */
test.each([
  [1, 3, 12],
  [1, 4, 12],
  [2, 1, 5],
  [2, 3, 5],
])('with region %i silent, a list from region %i takes the time of %d round trips', async (silent, region, trips) => {
  const regions = await Regions.create();
  const { transit } = regions.objects;
  await run(sleep(10_000));
  regions.objects.transit = (from, to) => ([from, to].includes(silent) ? sleep(1e6) : transit!(from, to));
  expect(await coldTrips(regions, region, ['GET', MAPS])).toBe(trips);
  const next = await regions.newIsolate(3);
  expect(await regions.roundTrips(() => next.call('GET', MAPS)), 'once the group is awake').toBe(1);
});

test('a leader that has lost its storage is replaced, although its followers name it', async () => {
  const regions = await Regions.create();
  const app = await regions.coolDown(4);
  regions.objects.get(1)!.crash({ wipe: true });
  expect((await run(app.call('POST', MAPS, named('a')))).status).toBe(201);
});

test.each(['lost', 'out of reach'])('the members are shown while their leader is %s', async (state) => {
  const regions = await Regions.create();
  if (state === 'lost') await regions.coolDown(3);
  regions.objects.get(1)!.unreachable = state === 'lost';
  const env = regions.objects.env((_, __, to) => (to === 1 ? Promise.reject(new Error('unreachable')) : 0), 3);
  const members = new ShardMembers(routeTo(env, 'default', 'main', [1, 2, 3]), RUNTIME);
  expect((await run(members.show(Date.now() + 2_000))).leader === 1).toBe(state !== 'lost');
});

test('passive reads leave a leader that was deposed in its sleep within 30 s', async () => {
  const regions = await Regions.create();
  const passive = regions.apps.get(1)!.passive.records;
  await run(sleep(10_000));
  regions.objects.reaches = (from, to) => from !== 1 && to !== 1;
  regions.objects.get(1)!.unreachable = true;
  const { body } = await run(regions.apps.get(2)!.call('POST', MAPS, named('missed')));
  regions.objects.get(1)!.unreachable = false;
  const isCurrent = async () => (await run(passive.get([], { type: 'any' }))).revision >= body.metadata.resourceVersion;
  expect([await isCurrent(), await run(sleep(20_000)).then(isCurrent)]).toEqual([false, true]);
});
