import { afterEach, expect, test, vi } from 'vitest';
import { LOST_REPLICAS_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { openSection } from '../../../../src/management/backup/save.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../../../src/protocol/storage/suspension.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';
import { storeUnchecked } from '../lifecycle/guards/support.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { PATHS, Subject } from './support.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

async function filled(shards: string[]): Promise<Subject> {
  const a = await Subject.start({ shards, replicas: 1 });
  for (const kind of ['configmaps', 'events', 'leases'] as const) await a.add(kind, 'x');
  return a;
}

const shardNames = async (a: Subject): Promise<string[] | undefined> =>
  (await a.m.get('a')).status.shards?.map(({ name }: { name: string }) => name);

const abandon = (a: Subject, shard: string) =>
  a.patch({}, { annotations: { [LOST_REPLICAS_ANNOTATION]: `${shard}/1` } });

test('a corrupt events shard blocks no snapshot, backup, clone or resumption', async () => {
  const a = await filled(['events', 'leases']);
  a.damage('events');
  const lines = (await a.save()).toString().trimEnd().split('\n');
  expect(JSON.parse(lines.at(-1)!).omitted).toEqual(['events']);
  expect(lines.filter((line) => line.includes('"name":"x"'))).toHaveLength(2);

  const section = await openSection(a.m.deployment, (await a.m.deployment.find('a'))!);
  expect(Buffer.concat(await Array.fromAsync(section)).toString()).toContain('"omitted":["events"]');

  await a.create('b', { from: 'a' });
  expect([await a.names('leases', 'b'), await a.names('events', 'b')]).toEqual([['x'], []]);

  for (const suspended of [true, false]) {
    await a.m.update('a', { suspended });
    expect(await a.reconciled()).toBe('');
  }
  expect(await a.names('configmaps')).toEqual(['x']);
});

test('a snapshot keeps its events after a single failure, and needs the leases of a shard that may return', async () => {
  const a = await filled(['events', 'leases']);
  let failures = 1;
  a.storage.intercept = (uid) => {
    if (uid === `${a.uid}/events` && failures-- > 0) throw new UnavailableError('no quorum');
  };
  await expect(a.save()).rejects.toThrow();
  expect((await a.save()).toString()).toContain('"resource":"events"');
  a.damage('leases');
  await expect(a.save()).rejects.toThrow();
  await abandon(a, 'leases');
  expect((await a.save()).toString()).toContain('"omitted":["leases"]');
  const section = await openSection(a.m.deployment, (await a.m.deployment.find('a'))!);
  expect(Buffer.concat(await Array.fromAsync(section)).toString()).toContain('"omitted":["leases"]');
  await a.create('b', { from: 'a' });
  expect(await a.names('events', 'b')).toEqual(['x']);
  expect((await a.m.call('POST', `${CLUSTERS}/a/rotate`, { phase: 'begin', keys: ['service-account'] })).status).toBe(
    200,
  );
});

test('a corrupt events shard can be removed and replaced, and is erased once it is abandoned', async () => {
  const a = await filled(['events']);
  a.damage('events');
  for (const shards of [[], ['events']]) {
    await a.m.update('a', { suspended: true, shards });
    await a.m.update('a', { suspended: false });
    expect([await a.reconciled(), await a.names('configmaps')]).toEqual(['', ['x']]);
    expect(await a.m.condition('a', 'ShardNotErased')).toMatchObject({
      status: 'True',
      message: expect.stringContaining('gunwale replicas abandon 1 --cluster a --shard events'),
    });
    await a.add('events', `with-${shards.length}`);
  }
  expect(await shardNames(a)).toEqual(['events-2']);
  await abandon(a, 'events');
  await a.converge();
  expect((await a.m.condition('a', 'ShardNotErased'))?.status).toBe('False');
  await a.m.change('DELETE', `${CLUSTERS}/a`);
  expect([...a.storage.shards.keys()].filter((name) => name.startsWith(a.uid))).toEqual([]);
});

test('a corrupt leases shard is given up only once it is abandoned, and no retry suspends the cluster', async () => {
  const a = await filled(['leases']);
  await a.m.update('a', { suspended: true });
  a.damage('leases');
  await a.m.update('a', { suspended: false, shards: [] });
  expect(await a.converge()).toContain('gunwale replicas abandon ID --cluster a --shard leases');
  const marker = () => a.storage.shards.get(a.uid)!.get([SUSPENDED_KEY], { type: 'linearizable' });
  const { revision } = await marker();
  await a.m.settle(600_000);
  expect((await marker()).records).toEqual([undefined]);
  // Only the run's number.
  expect((await marker()).revision).toBeLessThanOrEqual(revision + 2);
  await abandon(a, 'leases');
  expect([await a.converge(), await shardNames(a), await a.names('leases')]).toEqual(['', undefined, []]);
});

test('a change that the failure of the leases shard interrupts can be withdrawn, and loses no lease', async () => {
  const a = await filled(['leases']);
  await a.add('leases', 'y');
  await a.m.update('a', { suspended: true });
  await a.patch({ suspended: false, shards: [] });
  useTinyPages(a.storage.shards.get(`${a.uid}/leases`)!);
  const tenant = (await a.m.deployment.find('a'))!;
  for (let run = 0; run < 10 && (await tenant.settings())?.resharding === undefined; run++) await a.slice();
  a.damage('leases');
  await a.converge();
  expect((await a.call('GET', PATHS.configmaps)).status).toBe(503);
  await a.patch({ suspended: true, shards: ['leases'] });
  await a.patch({ suspended: false });
  await a.converge();
  expect(await a.names('configmaps')).toEqual(['x']);
  a.storage.intercept = undefined;
  await a.m.settle(60_000);
  expect([await a.converge(), await a.names('leases')]).toEqual(['', ['x', 'y']]);
});

test.each([
  ['source', ['events'], [], undefined],
  ['target', [], ['events'], ['events-2']],
])('a cluster resumes if the %s of its events fails at any point of the copy', async (_, before, shards, after) => {
  const a = await Subject.start();
  const { sideGroups } = a.m.deployment;
  const intact = { ...sideGroups };
  let nth = 1;
  for (let isDamaged = true; isDamaged; nth += 4) {
    await a.create('a', { shards: before, replicas: 1 });
    await a.add('events', 'x');
    await a.m.update('a', { suspended: true });
    let calls = 0;
    a.damage('events', () => ++calls >= nth);
    await a.m.update('a', { suspended: false, shards });
    isDamaged = calls >= nth;
    await a.converge();
    expect((await a.call('GET', PATHS.configmaps)).status, `call ${nth}`).toBe(200);
    await abandon(a, 'events');
    expect(await a.converge(), `call ${nth}`).toBe('');
    // A shard that fails after the switch is the cluster's own, like any other.
    expect([after, shards.length > 0 ? shards : undefined]).toContainEqual(await shardNames(a));
    [a.storage.intercept] = [undefined, Object.assign(sideGroups, intact)];
    await a.m.change('DELETE', `${CLUSTERS}/a`);
  }
  expect(nth).toBeGreaterThan(30);
});

test.each(['before', 'during'])('a restore replaces an events shard that fails %s it', async (when) => {
  const a = await filled(['events']);
  const file = await a.save();
  await a.add('events', 'later');
  await a.add('configmaps', 'later');
  const path = await a.upload(file);
  if (when === 'during') await a.slice();
  a.damage('events');
  expect([await a.converge(), (await a.m.call('GET', path)).body.phase]).toEqual(['', 'Done']);
  expect([await shardNames(a), await a.names('configmaps'), await a.names('events')]).toEqual([
    ['events-2'],
    ['x'],
    ['x'],
  ]);
});

test('a change of shards waits for a corrupt shard only once', async () => {
  const a = await filled(['events']);
  await a.m.update('a', { suspended: true });
  a.damage('events');
  const probes: unknown[] = [];
  const { intercept } = a.storage;
  a.storage.intercept = (uid, method, args) => {
    if (uid.endsWith('/events') && method === 'work') probes.push(args);
    return intercept?.(uid, method, args);
  };
  await a.m.update('a', { suspended: false, shards: [] });
  expect([await a.reconciled(), probes.length]).toEqual(['', 1]);
});

test('a restore also replaces a shard that the spec does not name, as in the cluster default', async () => {
  const a = await filled(['events']);
  await storeUnchecked(a.m, 'a', ({ spec }) => delete spec.shards);
  await a.upload(await a.save());
  a.damage('events');
  expect([await a.converge(), await shardNames(a), await a.names('events')]).toEqual(['', ['events-2'], ['x']]);
});
