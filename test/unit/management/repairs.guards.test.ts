/** What management stores after replicas were replaced or recovered, or a shard was given up. */
import { afterEach, expect, it, vi } from 'vitest';
import { withState } from '../../../src/apiserver/tenants/settings.ts';
import { readCluster } from '../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import { storageStep } from '../../../src/management/lifecycle/storage-loss.ts';
import { reportMembers } from '../../../src/management/placement/members.ts';
import { announceRecovery, storeMembers } from '../../../src/management/shards/members.ts';
import { reshard } from '../../../src/management/shards/reshard.ts';
import { dropGivenUpShards } from '../../../src/management/shards/shard-map.ts';
import { forgetRestore } from '../../../src/management/snapshots/marker.ts';
import { RestoreRecord } from '../../../src/management/snapshots/restore-record.ts';
import { EPOCH_KEY } from '../../../src/protocol/storage/epoch.ts';
import { readJson } from '../../../src/protocol/storage/json-record.ts';
import { UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { allSteps } from '../../../src/util/steps.ts';
import type { TestCluster } from '../../support/snapshots.ts';
import { bareCluster } from './bare-cluster.ts';
import { Management } from './lifecycle/support.ts';

const m = await Management.start();
const { deployment } = m;

afterEach(() => {
  vi.restoreAllMocks();
  deployment.storage.intercept = undefined;
});

async function shardedCluster(): Promise<TestCluster> {
  const cluster = await bareCluster(deployment);
  cluster.cluster.spec.shards = ['events', 'leases'];
  await allSteps(reshard(cluster, cluster.cluster.spec.shards));
  await cluster.tenant.config();
  return cluster;
}

const epochOf = async ({ tenant }: TestCluster): Promise<number> =>
  (await readJson(tenant.keyspace(), EPOCH_KEY))!.revision;

it("a shard's new members replace only its own", async () => {
  const { tenant } = await shardedCluster();
  await storeMembers(tenant, 'leases', [4, 2, 3]);
  expect((await tenant.settings())?.shards).toMatchObject([
    { name: 'events', replicas: [1, 2, 3] },
    { name: 'leases', replicas: [2, 3, 4] },
  ]);
});

it("a cluster's new members reach its status, and not that of a namesake", async () => {
  await m.create('a');
  const { ref } = (await deployment.find('a'))!;
  const reported = async () => (await readCluster(deployment.system.keyspace(), 'a'))!.status?.members;
  await reportMembers(deployment, { ...ref, uid: (await bareCluster(deployment)).tenant.ref.uid }, [7, 8, 9]);
  expect(await reported()).toEqual([1, 2, 3]);
  await reportMembers(deployment, ref, [2, 3, 4]);
  expect(await reported()).toEqual([2, 3, 4]);
});

it('the recovery of a shard begins an epoch', async () => {
  const cluster = await shardedCluster();
  const before = await epochOf(cluster);
  await announceRecovery(cluster.tenant, 'leases');
  expect(await epochOf(cluster)).toBeGreaterThan(before);
});

it('a shard is given up in one write that stops the cluster, begins an epoch and retires the group', async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  const cluster = await shardedCluster();
  const before = await epochOf(cluster);
  deployment.storage.intercept = (uid) => uid.endsWith('/events') && Promise.reject(new UnavailableError('no quorum'));
  await dropGivenUpShards(cluster, (stored) => withState(stored, 'restoring'), []);
  expect(await cluster.tenant.settings()).toMatchObject({
    state: 'restoring',
    shards: [{ name: 'leases' }],
    retiredShards: [{ name: 'events' }],
  });
  expect(await epochOf(cluster)).toBeGreaterThan(before);
});

it('a restore whose marker was lost goes on when its client asks, and its record takes no stale write', async () => {
  const cluster = await bareCluster(deployment);
  const { id } = await cluster.upload(await cluster.save());
  const stale = (await RestoreRecord.read(cluster.tenant))!;
  await forgetRestore(deployment, cluster.tenant.ref);
  await cluster.call('GET', `id=${id}`);
  await cluster.reconcile();
  await expect(stale.update({ phase: 'Clearing' })).rejects.toThrow('another request has changed the restore');
  expect((await cluster.call('GET', `id=${id}`)).phase).toBe('Done');
});

it('the controller wakes a cluster to probe its storage only if that was reported lost', async () => {
  const cluster = await bareCluster(deployment);
  const calls = vi.fn();
  deployment.storage.intercept = calls;
  expect([await storageStep(startRun(cluster)), calls.mock.calls]).toEqual([{}, []]);
  Object.assign(cluster.cluster, { status: { conditions: [{ type: 'StorageLost', status: 'True' }] } });
  expect(await storageStep(startRun(cluster))).toMatchObject({
    conditions: [{ type: 'StorageLost', status: 'False' }],
  });
});
