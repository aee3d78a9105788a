import { expect, it, vi } from 'vitest';
import { type ClusterSpec, KEEP_SNAPSHOTS_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { snapshotName } from '../../../../src/management/snapshots/bucket.ts';
import { scheduledSnapshots } from '../../../../src/management/snapshots/schedule.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, runStep, TestCluster } from '../../../support/snapshots.ts';
import { CLUSTERS, Management } from '../lifecycle/support.ts';
import { bucketOver } from './bucket.ts';

const MiB = 1 << 20;

/** A cluster whose snapshots take a little over 1 MiB each. */
async function scheduled(spec: ClusterSpec) {
  const files = new Map<string, Buffer>();
  const deployment = await memoryDeployment({ SNAPSHOTS: bucketOver(files) });
  const managed = await TestCluster.create(deployment);
  const { cluster } = managed;
  cluster.spec = spec;
  await managed.api(`${CORE}/configmaps`, { metadata: { name: 'large' }, data: { a: 'x'.repeat(800_000) } });
  const runAt = async (seconds: number, changed = true): Promise<number | undefined> => {
    if (changed) await managed.api(`${CORE}/configmaps`, { metadata: { generateName: 'changed-' } });
    vi.spyOn(deployment, 'now').mockReturnValue(new Date(seconds * 1000));
    const { status, dueAt } = await runStep(() => scheduledSnapshots(managed));
    cluster.status = { ...cluster.status, ...status };
    return dueAt && dueAt / 1000;
  };
  const addFile = (seconds: number, bytes: number): void => {
    const { name, uid } = cluster.metadata;
    files.set(`${name}/${uid}/${snapshotName(new Date(seconds * 1000), 1)}.snapshot`, Buffer.alloc(bytes));
  };
  const seconds = (): number[] => [...files.keys()].map((key) => Number(/T\d{4}(\d\d)/.exec(key)![1]));
  return { cluster, runAt, addFile, seconds, condition: () => cluster.status?.conditions?.[0] };
}

const EVERY_SECOND = { interval: '1s', retain: 1000 };

it('keeps the newest snapshots that fit the limit, and says so', async () => {
  const { cluster, runAt, seconds, condition } = await scheduled({
    snapshots: EVERY_SECOND,
    limits: { snapshotStorage: '3Mi' },
  });
  for (const at of [1, 2]) expect(await runAt(at)).toBe(at + 1);
  expect([seconds(), condition()]).toEqual([[1, 2], undefined]);
  await runAt(3);
  expect(seconds()).toEqual([2, 3]);
  expect(condition()).toMatchObject({ type: 'SnapshotsLimited', status: 'True', reason: 'StorageLimit' });

  cluster.spec.limits = { snapshotStorage: '1Mi' };
  cluster.metadata.generation = 2;
  await runAt(3.5, false);
  expect(seconds()).toEqual([3]);
  await runAt(4);
  expect(seconds()).toEqual([4]);

  cluster.spec.limits = {};
  await runAt(5);
  expect([seconds(), condition()?.status]).toEqual([[4, 5], 'False']);
});

it('the default follows the storage limit, and spares the files of an earlier release', async () => {
  const { runAt, addFile, seconds } = await scheduled({ snapshots: EVERY_SECOND, limits: { storage: '4Mi' } });
  addFile(1, 41 * MiB);
  await runAt(2);
  addFile(3, 38 * MiB);
  expect(seconds()).toEqual([1, 2, 3]);
  await runAt(4);
  expect(seconds()).toEqual([1, 3, 4]);
});

it('a limit on the frequency slows or stops the schedule', async () => {
  const { cluster, runAt, seconds, condition } = await scheduled({
    snapshots: EVERY_SECOND,
    limits: { snapshotsPerDay: 8640 },
  });
  expect([await runAt(1), await runAt(2), await runAt(11)]).toEqual([11, 11, 21]);
  expect(condition()).toMatchObject({ status: 'True', reason: 'FrequencyLimit' });
  cluster.spec.limits = { snapshotsPerDay: 0 };
  expect([await runAt(50), seconds()]).toEqual([Infinity, [1, 11]]);
});

it("keeps the files of an owner's last five deleted clusters, and all of the operator's", async () => {
  const files = new Map<string, Buffer>();
  const m = await Management.start();
  m.deployment.env.SNAPSHOTS = bucketOver(files);
  m.steps = { snapshots: scheduledSnapshots };
  await m.update('system', { settings: { staticTokens: 'ann,ann,\nbob,bob,' } });
  for (const user of ['ann', 'bob']) await m.grant(user, 'create');
  const spec = { snapshots: { interval: '1h' } };
  await m.create('kept', {}, 'ann');
  await m.update('kept', spec);
  await m.update('kept', { ttl: '1h' }, 'ann');
  await m.change('DELETE', `${CLUSTERS}/kept`, undefined, 'ann');
  for (const [i, user] of ['bob', ...Array<string>(6).fill('ann')].entries()) {
    await m.create(`c${i}`, spec, user);
    const keep = { metadata: { annotations: { [KEEP_SNAPSHOTS_ANNOTATION]: 'true' } } };
    expect((await m.call('PATCH', `${CLUSTERS}/c${i}`, keep, user)).status).toBe(403);
    await m.change('DELETE', `${CLUSTERS}/c${i}`, undefined, user);
  }
  expect([...files.keys()].map((key) => key.split('/')[0])).toEqual(['kept', 'c0', 'c2', 'c3', 'c4', 'c5', 'c6']);
});
