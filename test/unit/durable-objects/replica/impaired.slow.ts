/** Replicas that are alive, but lag, cannot be reached by one Worker, are far away, or have a bad disk or clock. Replica 1 leads. */

import { expect, test, vi } from 'vitest';
import { describeGroup } from '../../../../src/cli/doctor/replicas.ts';
import { ShardMembers } from '../../../../src/keyspace/admin/members.ts';
import { Freshness } from '../../../../src/keyspace/client/freshness.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { run, sleep } from './support/objects.ts';
import { Regions } from './support/regions.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { TenantShard } from './support/tenant-shard.ts';

useFakeWorld();

const CORE = '/api/v1/namespaces/default';
const MAPS = `${CORE}/configmaps`;
const MERGE = { 'content-type': 'application/merge-patch+json' };
const named = (name: string, rest = {}) => ({ metadata: { name }, ...rest });
const pod = (spec = {}) => named('p', { spec: { containers: [{ name: 'c', image: 'i' }], ...spec } });

async function start() {
  const regions = await Regions.create();
  const call = (region: number, ...request: [string, string, unknown?, Record<string, string>?]) =>
    run(regions.apps.get(region)!.call(...request));
  await call(1, 'POST', `${CORE}/serviceaccounts`, named('default'));
  for (const region of [1, 2, 3, 1, 2, 3]) await call(region, 'GET', MAPS);
  await run(sleep(500));
  return { regions, call };
}

test.each<[string, string, object | undefined, object, object, object]>([
  [
    `${CORE}/serviceaccounts`,
    'default',
    undefined,
    { imagePullSecrets: [{ name: 's' }] },
    {},
    { spec: { imagePullSecrets: [{ name: 's' }] } },
  ],
  [
    '/apis/node.k8s.io/v1/runtimeclasses',
    'a',
    { handler: 'h' },
    { scheduling: { nodeSelector: { a: 'b' } } },
    { runtimeClassName: 'a' },
    { spec: { nodeSelector: { a: 'b' } } },
  ],
  [
    '/apis/scheduling.k8s.io/v1/priorityclasses',
    'a',
    { value: 7 },
    { globalDefault: true },
    {},
    { spec: { priority: 7 } },
  ],
  [
    '/api/v1/namespaces',
    'default',
    undefined,
    { metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } } },
    {},
    { code: 403 },
  ],
])(
  'a Pod beside a lagging follower is admitted on the current %s',
  async (path, name, created, patch, spec, expected) => {
    const { regions, call } = await start();
    if (created) await call(1, 'POST', path, named(name, created)).then(() => run(sleep(500)));
    regions.lagging.add(3);
    expect((await call(1, 'PATCH', `${path}/${name}`, patch, MERGE)).status).toBe(200);
    expect((await call(3, 'POST', `${CORE}/pods`, pod(spec))).body).toMatchObject(expected);
  },
);

test('a Worker that reaches only followers creates, patches and deletes, and tries the leader once', async () => {
  const { regions, call } = await start();
  regions.calls.length = 0;
  regions.rewrite = (operation, to) => {
    if (to === 1) throw new Error('unreachable');
    return operation;
  };
  const responses = [
    await call(3, 'POST', `${CORE}/pods`, pod()),
    await call(3, 'PATCH', `${CORE}/pods/p`, { metadata: { labels: { a: 'b' } } }, MERGE),
    await call(3, 'DELETE', `${CORE}/pods/p`),
  ];
  expect(responses.map(({ status }) => status)).toEqual([201, 200, 200]);
  expect(regions.calls.filter((one) => one.endsWith('@1') && !one.startsWith('peek'))).toHaveLength(1);
});

test('a read at resourceVersion=0 is at most 30 s stale', async () => {
  const { regions, call } = await start();
  await run(sleep(6_000));
  regions.objects.reaches = (from, to) => from !== 3 && to !== 3;
  await call(1, 'POST', MAPS, named('missed'));
  const read = async () => (await call(3, 'GET', `${MAPS}?resourceVersion=0`)).body.items.length;
  expect(await read()).toBe(0);
  await run(sleep(30_000));
  expect(await read()).toBe(1);
});

test('a replica that has missed a write is found to be stale', async () => {
  const shard = new TenantShard('wnam enam weur');
  await run(shard.write().then(() => sleep(6_000)));
  shard.objects.reaches = (from, to) => from !== 3 && to !== 3;
  await run(shard.write());
  const isStale = (id: number) => run(new Freshness().isStale(shard.route(), RUNTIME, id, 0));
  expect([await isStale(2), await isStale(3)]).toEqual([false, true]);
});

test('leadership returns to the first location only once that is near again', async () => {
  const { regions, call } = await start();
  const leaderAfter = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) await call(2, 'GET', MAPS).then(() => run(sleep(1_000)));
    return (await regions.objects.get(2)!.replica.call('status', new Uint8Array()))[1];
  };
  const { transit } = regions.objects;
  regions.objects.get(1)!.unreachable = true;
  await leaderAfter(3);
  regions.objects.transit = (from, to) => (from !== to && [from, to].includes(1) ? sleep(600) : transit!(from, to));
  regions.objects.get(1)!.unreachable = false;
  // Every second, because a slow leader would soon be replaced again.
  for (let i = 0; i < 20; i++) expect([2, 3]).toContain(await leaderAfter(1));
  regions.objects.transit = transit;
  expect(await leaderAfter(10)).toBe(1);
});

test.each([
  ['its own region', [1], false],
  ['every region', [1, 2, 3], true],
])('a leader that is slow because of %s', async (_, slow, stays) => {
  const { regions, call } = await start();
  const { transit } = regions.objects;
  const isSlow = (id = 0) => slow.includes(id);
  regions.objects.transit = (from, to) => (from !== to && [from, to].some(isSlow) ? sleep(350) : transit!(from, to));
  // After 10 s, a Worker's suspicion would replace the leader too.
  for (const end = Date.now() + (stays ? 10_000 : 8_000); Date.now() < end;) await call(2, 'GET', MAPS);
  expect((await regions.objects.get(2)!.replica.call('status', new Uint8Array()))[1] === 1).toBe(stays);
});

async function withFailingReads(ids: number[], result: string, method: 'GET' | 'PATCH' = 'PATCH') {
  const { regions, call } = await start();
  await call(2, 'POST', MAPS, named('a'));
  // Large enough that the replicas write their tables before they sleep.
  await call(2, 'POST', MAPS, named('large', { data: { a: 'x'.repeat(300_000) } }));
  await run(sleep(20_000));
  for (const object of regions.objects.values()) object.crash();
  await call(1, 'GET', `${CORE}/secrets`);
  for (const id of ids)
    regions.objects.get(id)!.onQuery = (query) => {
      if (/^SELECT.*versions/s.test(query)) throw new Error(result);
    };
  const body = method === 'PATCH' ? { data: { a: 'b' } } : undefined;
  return { ...(await call(1, method, `${MAPS}/a`, body, MERGE)), regions };
}

test('a leader with a corrupt page steps down', async () => {
  expect((await withFailingReads([1], 'SQLITE_CORRUPT')).status).toBe(200);
});

test('a leader whose read meets a corrupt page steps down', async () => {
  const { status, regions } = await withFailingReads([1], 'SQLITE_CORRUPT', 'GET');
  const leader = (await regions.objects.get(2)!.replica.call('status', new Uint8Array()))[1];
  expect([status, leader === 1]).toEqual([200, false]);
});

test('doctor names a corrupt page, also after the replica has hibernated', async () => {
  const { regions } = await withFailingReads([1], 'SQLITE_CORRUPT');
  regions.objects.get(1)!.onQuery = undefined;
  await regions.coolDown(1);
  const shard = new ShardMembers(routeTo(regions.objects.env(), 'default', 'main', [1, 2, 3]), RUNTIME);
  const members = await run(shard.show(Infinity));
  const group = { members, ...(await run(shard.locate(members))) };
  expect(() => describeGroup(group, undefined)).toThrow('replica 1: its database has a corrupt page');
});

test.each([
  ['SQLITE_CORRUPT', 'corrupt page'],
  ['SQLITE_FULL', 'disk is full'],
])('if every replica fails with %s, the error names that', async (result, cause) => {
  expect((await withFailingReads([1, 2, 3], result)).body.message).toContain(cause);
});

const stepBack = () => vi.setSystemTime(Date.now() - 86_400_000);
const ANY = { metadata: { generateName: 'm' } };

test('a lost leader is replaced after the clock has stepped back', async () => {
  const { regions, call } = await start();
  stepBack();
  await call(2, 'POST', MAPS, ANY);
  regions.objects.get(1)!.unreachable = true;
  expect((await call(2, 'POST', MAPS, ANY)).status).toBe(201);
});

test('history is compacted behind a log that is ahead', async () => {
  const { regions, call } = await start();
  for (const object of regions.objects.values()) object.crash();
  stepBack();
  const { resourceVersion } = (await call(1, 'POST', MAPS, ANY)).body.metadata;
  const statusAfter = async (minutes: number) => {
    for (let i = 0; i < minutes; i++) await call(1, 'POST', MAPS, ANY).then(() => vi.advanceTimersByTimeAsync(60_000));
    return (await call(1, 'GET', `${MAPS}?resourceVersionMatch=Exact&resourceVersion=${resourceVersion}`)).status;
  };
  expect([await statusAfter(3), await statusAfter(7)]).toEqual([200, 410]);
});

test('a record expires on time after a step back, although the replicas hibernate', async () => {
  const shard = new TenantShard('wnam enam weur');
  await run(shard.write());
  stepBack();
  await run(shard.write(1, 600));
  const keysAfter = async (ms: number) => {
    await run(sleep(20_000));
    for (const object of shard.objects.values()) object.evict();
    await vi.advanceTimersByTimeAsync(ms);
    return (await run(shard.keys('passive'))).length;
  };
  expect([await keysAfter(500_000), await keysAfter(100_000)]).toEqual([2, 1]);
});

test('the log for a follower that is away does not use up the quota', async () => {
  const GUNWALE_CONFIG = JSON.stringify({ storageQuotaBytes: 16 << 20, compactionIntervalSeconds: 1, tenant: {} });
  const shard = new TenantShard('wnam enam weur', { GUNWALE_CONFIG });
  await run(shard.write());
  shard.objects.get(3)!.unreachable = true;
  const client = shard.client();
  const put = { type: 'put', key: '/registry/b', value: new Uint8Array(500_000), meta: PLAIN_META } as const;
  for (let i = 0; i < 50; i++)
    await run(client.propose({ conditions: [], operations: [put] }).then(() => sleep(2_000)));
  await run(shard.write());
  shard.objects.get(3)!.unreachable = false;
  await run(shard.write().then(() => sleep(10_000)));
  shard.objects.get(2)!.unreachable = true;
  await run(shard.write());
  expect(await run(shard.keys())).toEqual(shard.written);
});
