import { expect, it, vi } from 'vitest';
import type { ClusterCondition, ClusterSpec } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { conditionOf } from '../../../../src/apiserver/tenants/conditions.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { encodeEntry } from '../../../../src/management/snapshots/entries.ts';
import { scheduledSnapshots } from '../../../../src/management/snapshots/schedule.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, TestCluster } from '../../../support/snapshots.ts';
import { bucketOver } from './bucket.ts';

async function scheduled(spec: ClusterSpec) {
  const files = new Map<string, Buffer>();
  const deployment = await memoryDeployment({ SNAPSHOTS: bucketOver(files) });
  const managed = await TestCluster.create(deployment);
  const { cluster, tenant } = managed;
  cluster.spec = spec;
  /** As the controller does. With `msPerStep`, each step of a job takes a slice. Returns the number of slices. */
  const runAt = async (seconds: number, msPerStep = 0): Promise<number> => {
    let steps = 0;
    vi.spyOn(deployment, 'now').mockImplementation(() => new Date(seconds * 1000 + msPerStep * steps++));
    for (let slices = 1; ; slices++) {
      const { status, pending } = await scheduledSnapshots(managed);
      const reconciled = {
        type: 'Reconciled',
        status: pending ? 'False' : 'True',
        message: pending ?? '',
      } as ClusterCondition;
      const all = [...(cluster.status?.conditions ?? []), ...(status?.conditions ?? []), reconciled];
      const conditions = [...new Map(all.map((each) => [each.type, each])).values()];
      cluster.status = { ...cluster.status, ...status, conditions, observedGeneration: cluster.metadata.generation };
      if (pending === undefined) return slices;
    }
  };
  const store = async (data: unknown): Promise<void> => {
    const object = {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'a', namespace: 'default', uid: 'a' },
      data,
    };
    const { key, value, meta } = encodeEntry(builtins.get('v1')!.get('configmaps')!, object as never);
    await tenant.keyspace().propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] });
  };
  const seconds = (): number[] => [...files.keys()].map((key) => Number(/T\d{4}(\d\d)/.exec(key)![1]));
  const damageNewest = (): void => {
    const newest = [...files.values()].at(-1)!;
    newest[newest.length - 100]! ^= 1;
  };
  return {
    managed,
    cluster,
    files,
    runAt,
    store,
    seconds,
    damageNewest,
    verified: () => conditionOf(cluster, 'SnapshotVerified'),
  };
}

const KEEP_ONE = { interval: '1s', retain: 1 };

it('prunes nothing while an object cannot be restored, and names it', async () => {
  const { cluster, runAt, store, seconds, verified } = await scheduled({ snapshots: KEEP_ONE });
  await runAt(1);
  await store({ a: 1 });
  await runAt(2);
  expect(seconds()).toEqual([1, 2]);
  expect(verified()).toMatchObject({ status: 'False', message: expect.stringContaining('configmaps "default/a"') });

  await runAt(3);
  cluster.spec.limits = { snapshotStorage: '1Ki' };
  await store({ a: 2 });
  await runAt(4);
  expect([seconds(), verified()?.message]).toEqual([[1, 2], expect.stringContaining('no snapshot was saved')]);

  await store({ a: 'b' });
  await runAt(5);
  expect([seconds(), verified()?.status]).toEqual([[5], 'True']);
});

it('checks the file that the bucket has, and saves an unchanged cluster again', async () => {
  const { files, runAt, store, seconds, damageNewest, verified } = await scheduled({ snapshots: KEEP_ONE });
  await runAt(1);
  await store({ a: 'b' });
  vi.spyOn(files, 'get').mockImplementationOnce(() => {
    damageNewest();
    return [...files.values()].at(-1);
  });
  await runAt(2);
  expect([seconds(), verified()?.message]).toEqual([[1, 2], expect.stringContaining('damaged')]);
  await runAt(3);
  expect([seconds(), verified()?.status]).toEqual([[3], 'True']);
});

it.each([
  [false, [2]],
  [true, [1, 2]],
])('a lowered limit prunes after a check in several slices (damaged: %s)', async (isDamaged, kept) => {
  const { managed, cluster, runAt, seconds, damageNewest } = await scheduled({ snapshots: { interval: '1s' } });
  await runAt(1);
  for (const name of 'xyz')
    await managed.api(`${CORE}/configmaps`, { metadata: { name }, data: { a: name.repeat(600_000) } });
  await runAt(2);
  if (isDamaged) damageNewest();
  cluster.spec = { snapshots: { interval: '1h' }, limits: { snapshotStorage: '1Ki' } };
  cluster.metadata.generation = 2;
  expect(await runAt(3, 3_000)).toBeGreaterThan(1);
  expect(seconds()).toEqual(kept);
});
