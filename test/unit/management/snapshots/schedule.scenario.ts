import { expect, it, vi } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { scheduledSnapshots } from '../../../../src/management/snapshots/schedule.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, runStep, TestCluster } from '../../../support/snapshots.ts';
import { bucketOver } from './bucket.ts';

const HOUR = 3_600_000;

it('names the missing binding', async () => {
  const managed = await TestCluster.create(await memoryDeployment());
  managed.cluster.spec.snapshots = { interval: '1h' };
  await expect(scheduledSnapshots(managed)).rejects.toThrow('binding SNAPSHOTS');
});

it('saves a cluster that has no limits', async () => {
  const files = new Map<string, Buffer>();
  const managed = await TestCluster.create(await memoryDeployment({ SNAPSHOTS: bucketOver(files) }));
  managed.cluster.metadata.name = 'default';
  managed.cluster.spec.snapshots = { interval: '1h' };
  expect((await runStep(() => scheduledSnapshots(managed))).status?.lastSnapshot).toBeDefined();
  expect(files.size).toBe(1);
});

it('saves each change once, encrypted, and opens it with a retired root key', async () => {
  const files = new Map<string, Buffer>();
  const deployment = await memoryDeployment({ SNAPSHOTS: bucketOver(files) });
  const managed = await TestCluster.create(deployment);
  const { cluster } = managed;
  cluster.spec.snapshots = { interval: '1h', retain: 2 };
  const runAt = async (hours: number): Promise<{ due: number; saved: string[] }> => {
    vi.spyOn(deployment, 'now').mockReturnValue(new Date(hours * HOUR));
    const { status, dueAt } = await runStep(() => scheduledSnapshots(managed));
    cluster.status = { ...cluster.status, ...status };
    return { due: dueAt! / HOUR, saved: [...files.keys()].map((key) => /T(\d\d)/.exec(key)![1]!) };
  };
  const change = () => managed.api(`${CORE}/secrets`, { metadata: { generateName: 'changed-' } });

  expect(await runAt(0)).toEqual({ due: 1, saved: ['00'] });
  cluster.status = {};
  expect(await runAt(1)).toEqual({ due: 2, saved: ['00'] });
  expect(await runAt(2.5)).toEqual({ due: 3, saved: ['00'] });
  await change();
  expect(await runAt(3)).toEqual({ due: 4, saved: ['00', '03'] });
  await change();
  expect(await runAt(3.5)).toEqual({ due: 4, saved: ['00', '03'] });
  expect(await runAt(4)).toEqual({ due: 5, saved: ['03', '04'] });
  expect([...files.values()].join()).not.toContain('"Secret"');

  const retiredRootKeys = [deployment.env.GUNWALE_ROOT_KEY!];
  const stored = await deployment.system.settings();
  vi.spyOn(deployment.system, 'settings').mockResolvedValue({ ...stored!, retiredRootKeys });
  deployment.env.GUNWALE_ROOT_KEY = generateRootKey();
  expect(String(await managed.save(`scheduled=${cluster.status.lastSnapshot!.name}`))).toContain('"Secret"');
  await expect(managed.save('scheduled=../other')).rejects.toThrow('not found');
});
