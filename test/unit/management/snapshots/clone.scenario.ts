import { afterEach, expect, it, vi } from 'vitest';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, cloneStep, hold, runStep, TestCluster } from '../../../support/snapshots.ts';
import { enforceQuota } from '../lifecycle/operations/quota.ts';
import { Management } from '../lifecycle/support.ts';

const CONFIG_MAPS = '/registry/configmaps/default/large-';

afterEach(() => vi.restoreAllMocks());

/** Cluster `a` has so many objects of 950 kB. Any later cluster is twice as large as what was written to it. */
async function withSource(objects: number) {
  const management = await Management.start();
  const { deployment } = management;
  await management.create('a');
  const open = async (name: string): Promise<TestCluster> =>
    new TestCluster(deployment, (await deployment.find(name))!);
  const source = await open('a');
  for (let i = 0; i < objects; i++)
    await source.api(`${CORE}/configmaps`, { metadata: { name: `large-${i}` }, data: { a: 'a'.repeat(950_000) } });
  enforceQuota(deployment.storage, (_, written) => 2 * written);
  const copied = async (): Promise<number> =>
    Object.keys(await (await open('b')).records()).filter((key) => key.startsWith(CONFIG_MAPS)).length;
  return { management, copied };
}

it.each([3, 5])(
  'copies %i objects with a limit of 4Mi, which a source can exceed by its last write',
  async (objects) => {
    const { management, copied } = await withSource(objects);
    await management.create('b', { from: 'a', limits: { storage: '4Mi' } });
    expect(await management.condition('b', 'Ready')).toMatchObject({ status: 'True' });
    expect(await copied()).toBe(objects);
  },
);

it('reports once that a copy does not fit, keeps none of it, and copies when the limit is raised', async () => {
  const { management, copied } = await withSource(6);
  vi.spyOn(console, 'error').mockReturnValue();
  await management.create('b', { from: 'a', limits: { storage: '4Mi' } });
  expect((await management.condition('b', 'Ready'))?.message).toContain('do not fit the storage limit of 4Mi');
  expect(await copied()).toBe(0);
  const woken = new Set<string>();
  management.deployment.storage.intercept = (uid) => woken.add(uid);
  await management.settle(3_600_000);
  expect([...woken].filter((uid) => uid !== 'system')).toEqual([]);
  await management.update('b', { limits: { storage: '8Mi' } });
  expect(await copied()).toBe(6);
});

it('refuses a late write of an earlier attempt', async () => {
  const deployment = await memoryDeployment();
  const [source, clone] = [await TestCluster.create(deployment), await TestCluster.create(deployment)];
  await source.api(`${CORE}/configmaps`, { metadata: { name: 'deleted' } });
  const attempt = () => runStep(() => cloneStep(clone, source.tenant));
  const release = await hold(deployment.storage, clone.tenant.ref.uid, 5, attempt);
  expect(await clone.records()).toEqual({});
  await source.tenant.api(new Request(`https://test${CORE}/configmaps/deleted`, { method: 'DELETE' }));
  await attempt();
  await expect(release!()).rejects.toThrow('another run');
  expect(Object.keys(await clone.records())).toEqual(Object.keys(await source.records()));
});
