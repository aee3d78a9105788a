import { afterEach, expect, test, vi } from 'vitest';
import type { ShardSpec } from '../../../../src/keyspace/shared/shards.ts';
import { addObject, type CopySize, eventsFit } from '../../../../src/management/snapshots/storage-limit.ts';
import type { Batch } from '../../../../src/protocol/storage/keyspace.ts';
import { type Kind, PATHS, Subject } from './support.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

const limits = { storage: '4Mi' };
const OBJECT_BYTES = 200_000;

/** Each kind fills more than half of the limit. */
async function filled(shards: Kind[]): Promise<Subject> {
  const a = await Subject.start({ shards, limits });
  for (const kind of ['configmaps', ...shards] as const)
    for (let index = 0; index < 13; index++) await a.add(kind, `x${index}`, OBJECT_BYTES);
  return a;
}

const counts = (a: Subject, name = 'a'): Promise<number[]> =>
  Promise.all((['configmaps', 'events', 'leases'] as const).map(async (kind) => (await a.names(kind, name)).length));

test('a cluster whose shards are each within the limit accepts its own snapshot, and is cloned whole', async () => {
  const shards: Kind[] = ['events', 'leases'];
  const a = await filled(shards);
  // A restore counts nothing of an earlier upload.
  await a.upload(await a.save());
  await a.converge();
  const path = await a.upload(await a.save());
  await a.create('b', { from: 'a', shards, limits });
  expect([await a.converge(), await counts(a), await counts(a, 'b')]).toEqual(['', [13, 13, 13], [13, 13, 13]]);
  expect((await a.m.call('GET', path)).body).not.toHaveProperty('message');
  for (const name of ['a', 'b']) expect((await a.m.get(name)).status).not.toHaveProperty('eventsLeftOut');
});

test('a restore, a clone and a change of shards leave out events that do not fit beside the other objects', async () => {
  const a = await filled(['events']);
  await a.create('restored', { limits });
  const path = await a.upload(await a.save(), await a.beginUpload('restored'));
  await a.create('cloned', { from: 'a', limits });
  expect(await a.converge()).toBe('');
  expect((await a.m.call('GET', path)).body).toMatchObject({
    phase: 'Done',
    message: expect.stringContaining('events'),
  });
  await a.m.update('a', { suspended: true, shards: [] });
  await a.m.update('a', { suspended: false });
  for (const name of ['restored', 'cloned', 'a']) expect(await counts(a, name), name).toEqual([13, 0, 0]);
  for (const name of ['cloned', 'a'])
    expect((await a.m.get(name)).status.eventsLeftOut, name).toEqual({
      time: expect.stringMatching(/Z$/),
      reason: 'they do not fit the storage limit',
    });
});

test('leases that do not fit prevent the change before it stops the cluster', async () => {
  const a = await filled(['leases']);
  await a.patch({ suspended: true, shards: [] });
  await a.m.update('a', { suspended: false });
  expect(await a.reconciled()).toContain('raise spec.limits.storage');
  expect(await counts(a)).toEqual([13, 0, 13]);
  await a.m.update('a', { limits: { storage: '16Mi' } });
  expect([await a.converge(), await counts(a)]).toEqual(['', [13, 0, 13]]);
  expect((await a.m.get('a')).status.shards).toBeUndefined();
});

test('a limit that is lowered during the upload counts when the restore begins', async () => {
  const a = await Subject.start({ limits: { storage: '16Mi' } });
  for (let index = 0; index < 25; index++) await a.add('configmaps', `x${index}`, OBJECT_BYTES);
  const path = await a.upload(await a.save());
  await a.m.update('a', { limits });
  expect((await a.m.call('GET', path)).body).toMatchObject({
    phase: 'Aborted',
    message: expect.stringContaining('storage limit'),
  });
});

test('a moved event keeps the rest of its lifetime', async () => {
  const a = await Subject.start({});
  await a.add('events', 'x');
  const lifetimes: (number | undefined)[] = [];
  a.storage.intercept = (_uid, method, [batch]) => {
    for (const put of method === 'propose' ? (batch as Batch).operations : [])
      if (put.type === 'put' && put.key.startsWith('/registry/events/')) lifetimes.push(put.ttlSeconds);
  };
  const now = Date.now();
  vi.spyOn(Date, 'now').mockReturnValue(now + 3_000_000);
  await a.m.update('a', { suspended: true, shards: ['events'] });
  await a.m.update('a', { suspended: false });
  expect((await a.call('GET', `${PATHS.events}/x`)).status).toBe(200);
  expect(lifetimes).toEqual([expect.closeTo(600, -1)]);
});

test('small events count with their rows beside other objects, and without them in their own shard', () => {
  // These filled a database of 16Mi.
  const size: CopySize = { bytes: 5_000_000 };
  for (let index = 0; index < 6_561; index++) addObject(size, `/registry/events/default/${index}`, 900);
  const fits = (shards: ShardSpec[]) => eventsFit(size, { storageQuotaBytes: 16 << 20, tenant: { shards } });
  expect([fits([]), fits([{ name: 'events', resources: ['events'], replicas: [1] }])]).toEqual([false, true]);
});
