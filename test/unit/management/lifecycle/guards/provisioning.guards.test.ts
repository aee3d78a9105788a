/** A new cluster serves only when each part of its provisioning has finished. */
import { expect, test, vi } from 'vitest';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import { REBUILD_KEY } from '../../../../../src/management/operation-state.ts';
import { Run } from '../../../../../src/management/run.ts';
import { putJson } from '../../../../../src/protocol/storage/json-record.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { TestCluster } from '../../../../support/snapshots.ts';
import { useTinyPages } from '../../../../support/tiny-pages.ts';
import { entry, store } from '../../bare-cluster.ts';
import { SharedDeployment } from './shared-deployment.ts';
import { storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m } = d;
const { deployment } = m;

/** The status of a request to the cluster, and what its condition `Ready` says. */
const stateOf = async (name: string): Promise<unknown[]> => [
  (await d.inside(name, 'GET', '/api/v1/namespaces')).status,
  (await m.condition(name, 'Ready'))?.message,
];

/** Leaves a cluster with two leases in the state `provisioning`, and gives it a spec that resumes it. */
async function interrupt(first: object, later: object): Promise<Tenant> {
  const tenant = await d.provision('a', { ...first, suspended: true });
  const leases = [...'ab'].map((name) => entry(`coordination.k8s.io/v1/leases/${name}`));
  await store(new TestCluster(deployment, tenant), ...leases);
  await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, later, { suspended: false }));
  return tenant;
}

/** Each job of the run ends after its first page, which has one record. */
async function runBriefly({ ref }: Tenant): Promise<void> {
  const shard = deployment.storage.shards.get(ref.uid)!;
  const { list } = shard;
  useTinyPages(shard);
  let time = deployment.now().getTime();
  const now = vi.spyOn(deployment, 'now').mockImplementation(() => {
    time += 2_000;
    return new Date(time);
  });
  await d.run(ref.name);
  now.mockRestore();
  shard.list = list;
}

test('provisioning waits for its shards', async () => {
  await runBriefly(await interrupt({}, { shards: ['leases'] }));
  expect(await stateOf('a')).toEqual([503, 'applying the shards of generation 2']);
  await d.run('a');
  expect(await stateOf('a')).toEqual([200, '']);
});

test('provisioning waits for the check of a new version', async () => {
  await runBriefly(await interrupt({ version: '1.37' }, { version: '1.36' }));
  expect(await stateOf('a')).toEqual([503, 'applying the version of generation 2']);
  await d.run('a');
  expect([await stateOf('a'), (await d.read('a')).status?.version]).toEqual([[200, ''], '1.36']);
});

test('provisioning waits for a restore from a backup that has begun meanwhile', async () => {
  const other = new MemoryDeployment(deployment.env, deployment.storage).open((await interrupt({}, {})).ref);
  const begin = vi.spyOn(Run.prototype, 'begin').mockImplementationOnce(async function (this: Run, kind) {
    const rebuild = putJson(REBUILD_KEY, { phase: 'Writing' });
    await other.updateSettings((stored) => ({ ...stored, state: 'restoring' }), [rebuild]);
    return this.begin(kind);
  });
  await d.run('a');
  expect([begin.mock.calls[0], (await other.settings())?.state, await stateOf('a')]).toEqual([
    ['provisioning'],
    'restoring',
    [503, 'the provisioning waits for the restore from a backup that is in progress'],
  ]);
});
