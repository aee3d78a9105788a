import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import {
  type ClusterObject,
  KEEP_SNAPSHOTS_ANNOTATION,
  ORIGINAL_UID_ANNOTATION,
  OWNER_LABEL,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { startRun } from '../../../../src/management/lifecycle/runs/supersession.ts';
import { snapshotName } from '../../../../src/management/snapshots/bucket.ts';
import { retireSnapshots } from '../../../../src/management/snapshots/leftovers.ts';
import { scheduledSnapshots } from '../../../../src/management/snapshots/schedule.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { runStep, type TestCluster } from '../../../support/snapshots.ts';
import { bareCluster, entry, store, storeObject } from '../bare-cluster.ts';
import { bucketOver } from './bucket.ts';

const HOUR = 3_600_000;
const files = new Map<string, Buffer>();
const deployment = await memoryDeployment({ SNAPSHOTS: bucketOver(files) });

let managed: TestCluster;
let cluster: ClusterObject;

beforeEach(async () => {
  files.clear();
  managed = await bareCluster(deployment);
  ({ cluster } = managed);
  cluster.spec.snapshots = { interval: '1h', retain: 1 };
});

afterEach(() => vi.restoreAllMocks());

const keyAt = (hour: number, { name, uid } = cluster.metadata): string =>
  `${name}/${uid}/${snapshotName(new Date(hour * HOUR), 0)}.snapshot`;

/** Changes a ConfigMap unless `data` is null, and runs the step. Returns the hours of the files in the bucket. */
async function runAt(hour: number, data: unknown = { hour: `${hour}` }): Promise<number[]> {
  if (data !== null) await store(managed, entry('v1/configmaps/private-name', { data }));
  vi.spyOn(deployment, 'now').mockReturnValue(new Date(hour * HOUR));
  const { status } = await runStep(() => scheduledSnapshots(startRun(managed)));
  cluster.status = { ...cluster.status, ...status };
  return [...files.keys()].map((key) => Number(/T(\d\d)/.exec(key)![1]));
}

it("a file is encrypted, and is neither listed for nor opened by a cluster's namesake", async () => {
  await runAt(1);
  const { name } = cluster.status!.lastSnapshot!;
  expect([...files.values()].join()).not.toContain('private-name');
  expect(String(await managed.save(`scheduled=${name}`))).toContain('private-name');
  const { uid } = cluster.metadata;
  Object.assign(cluster, { metadata: { ...cluster.metadata, uid: 'namesake' }, status: {} });
  await expect(managed.save(`scheduled=${name}`)).rejects.toThrow('not found');
  const path = `../${uid}/${name}`;
  files.set(`${cluster.metadata.name}/namesake/${path}.snapshot`, [...files.values()][0]!);
  await expect(managed.save(`scheduled=${path}`)).rejects.toThrow('not found');
  expect(await runAt(2)).toEqual([1, 1, 2]);
});

it('no file is removed for one that cannot be restored, and such files are bounded', async () => {
  await runAt(1);
  expect(await runAt(2, { a: 1 })).toEqual([1, 2]);
  expect(await runAt(3, null)).toEqual([1, 2]);
  expect(await runAt(4)).toEqual([4]);
});

it('the verified file stays beside one with a later name', async () => {
  files.set(keyAt(9), Buffer.from('damaged'));
  vi.spyOn(deployment.env.SNAPSHOTS!, 'list').mockImplementation(((options: { prefix: string }) =>
    bucketOver(new Map([...files].sort())).list(options)) as never);
  expect(await runAt(1)).toEqual([9, 1]);
});

it('a run for an earlier spec removes no file', async () => {
  await runAt(1);
  cluster.metadata.generation = 1;
  await storeObject(managed, { metadata: { ...cluster.metadata, generation: 2 } });
  await expect(runAt(2)).rejects.toThrow('another run has taken over');
  expect(files.size).toBe(2);
});

it('a repeated run pushes no file out with a second copy', async () => {
  cluster.spec.snapshots!.retain = 2;
  await runAt(1);
  await runAt(2);
  cluster.status = {};
  expect(await runAt(3, null)).toEqual([1, 2]);
});

it('the limits bound the frequency and the storage', async () => {
  cluster.spec = { snapshots: { interval: '1h' }, limits: { snapshotsPerDay: 12, snapshotStorage: '1' } };
  expect([await runAt(1), await runAt(2), await runAt(3)]).toEqual([[1], [1], [3]]);
});

it('the default storage limit spares the files of an earlier release', async () => {
  cluster.spec = { snapshots: { interval: '1h' } };
  files.set(keyAt(0), { length: 2 ** 50 } as Buffer);
  expect(await runAt(1)).toEqual([0, 1]);
});

it("no file is saved outside the cluster's jurisdiction", async () => {
  cluster.spec.jurisdiction = 'eu';
  expect(await runAt(1)).toEqual([]);
});

it("an owner's last five deleted clusters keep their files, and so do restored and exempt ones", async () => {
  const remove = (name: string, owner: string, keeps = 'false'): Promise<void> => {
    const metadata = {
      name,
      uid: name,
      labels: { [OWNER_LABEL]: owner },
      annotations: { [KEEP_SNAPSHOTS_ANNOTATION]: keeps },
    };
    files.set(keyAt(1, metadata), Buffer.from(''));
    return retireSnapshots(deployment, { ...cluster, metadata });
  };
  const { name } = cluster.metadata;
  await remove('exempt', 'ann', 'true');
  await remove('of-bob', 'bob');
  await remove(name, 'ann');
  await storeObject(managed, { metadata: { name, uid: 'new', annotations: { [ORIGINAL_UID_ANNOTATION]: name } } });
  for (const each of 'abcdef') await remove(each, 'ann');
  expect([...files.keys()].map((key) => key.split('/')[0])).toEqual(['exempt', 'of-bob', name, ...'bcdef']);
});
