/** What counts against the storage limit when objects are copied. */
import { expect, it } from 'vitest';
import { addObject, type CopySize, eventsFit, fitsQuota } from '../../../../src/management/snapshots/storage-limit.ts';

function sizeOf(resource: string, count: number, bytes: number, size: CopySize = { bytes: 0 }): CopySize {
  for (let index = 0; index < count; index++) addObject(size, `/registry/${resource}/default/${index}`, bytes);
  return size;
}

const limits = (storageQuotaBytes: number, ...sharded: string[]) => ({
  storageQuotaBytes,
  tenant: { shards: sharded.map((name) => ({ name, resources: [name], replicas: [1] })) },
});

it('each shard may exceed the limit by one object at most', () => {
  const fits = (configMaps: number, leases: number, ...sharded: string[]): boolean =>
    fitsQuota(sizeOf('leases', leases, 100, sizeOf('configmaps', configMaps, 100)), limits(1_000, ...sharded));
  expect([fits(11, 0), fits(12, 0), fits(6, 6)]).toEqual([true, false, false]);
  expect([fits(11, 11, 'leases'), fits(0, 12, 'leases'), fits(12, 0, 'leases')]).toEqual([true, false, false]);
});

it('events get only their share beside other objects, and count with their rows', () => {
  const fits = (count: number, bytes: number, others: number, ...sharded: string[]): boolean =>
    eventsFit(sizeOf('events', count, bytes, { bytes: others }), limits(1_000_000, ...sharded));
  expect([fits(10, 10_000, 1), fits(10, 10_000, 950_000), fits(10, 105_000, 1)]).toEqual([true, false, false]);
  expect([fits(1_000, 10, 1), fits(1_000, 10, 1, 'events')]).toEqual([false, true]);
  expect([fits(10, 105_000, 1, 'events'), fits(11, 105_000, 1, 'events')]).toEqual([true, false]);
});
