import { describe, expect, it } from 'vitest';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreSection } from '../../../../src/cli/backup/restore.ts';
import { verifySection } from '../../../../src/cli/backup/verify.ts';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { fileOf, hold, TestCluster } from '../../../support/snapshots.ts';
import { Site } from '../backup/support.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { autoscaler, blockersOf, change, HPAS, minorOf } from './support.ts';

const deployment = await memoryDeployment();
const create = (kubernetesVersion: Release): Promise<TestCluster> =>
  TestCluster.create(deployment, { kubernetesVersion });
const headerOf = (file: Buffer) => JSON.parse(file.subarray(0, file.indexOf('\n')).toString());

describe('a snapshot', () => {
  it('records its version, in a format that older code reads only for 1.36', async () => {
    const [older, newer] = [await create('1.36'), await create('1.37')];
    const header = headerOf(await newer.save());
    expect([headerOf(await older.save()), header]).toMatchObject([
      { version: 1, settings: { kubernetesVersion: '1.36' } },
      { version: 2, settings: { kubernetesVersion: '1.37' } },
    ]);
    header.settings.kubernetesVersion = '1.99';
    await expect(newer.upload(fileOf([JSON.stringify(header)]))).rejects.toThrow('is of Kubernetes 1.99');
  });

  it("is restored into an older version without the newer one's own objects, unless an object prevents that", async () => {
    const [source, target] = [await create('1.37'), await create('1.36')];
    await source.api(HPAS, autoscaler('one', 1));
    await target.restore(await source.save());
    const restored = await target.records();
    expect(Object.keys(restored).filter((key) => /storagemigration|trust|autoscalers\//.test(key))).toEqual([
      '/registry/horizontalpodautoscalers/default/one',
    ]);
    await source.api(HPAS, autoscaler('zero'));
    expect(await blockersOf(target.upload(await source.save(), 20_000))).toEqual([
      expect.stringContaining('"default/zero"'),
    ]);
    await target.reconcile();
    expect([await minorOf(target), await target.records()]).toEqual(['36', restored]);
  });

  it('is restored into a newer version, which the cluster keeps', async () => {
    const cluster = await create('1.36');
    const file = await cluster.save();
    await change(cluster, '1.37');
    await cluster.restore(file);
    expect(await minorOf(cluster)).toBe('37');
  });

  it('is not restored into another version than it was checked for', async () => {
    const [source, target] = [await create('1.37'), await create('1.37')];
    await source.api(HPAS, autoscaler('zero'));
    const file = await source.save();
    const { id } = await target.upload(file);
    await change(target, '1.36');
    await target.reconcile();
    expect(await target.call('GET', `id=${id}`)).toMatchObject({
      phase: 'Aborted',
      message: expect.stringContaining('version has changed'),
    });

    await source.upload(file);
    const finish = await hold(deployment.storage, source.tenant.ref.uid, 5, () => source.reconcile());
    await expect(change(source, '1.36')).rejects.toThrow('until the restore is complete');
    await finish!();
  });
});

describe('a cluster whose storage is lost', () => {
  it('takes the version of its spec from a backup or snapshot of another, through the check', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const minor = async (credential: string) =>
      (await site.must('GET', '/clusters/dev/version', undefined, credential)).minor;
    const backup = await site.save();
    await site.update('dev', { version: '1.37' });
    await site.lose('dev');
    await restoreCluster(site.operator, backup, 'dev', await rootKeysByFingerprint([site.rootKey]));
    await site.settle();
    expect(await minor(token)).toBe('37');

    await site.must('POST', `/clusters/dev${HPAS}`, autoscaler('zero'), token);
    const file = await (await site.fetch('GET', `${CLUSTERS}/dev/snapshot`)).bytes();
    await site.must('DELETE', `/clusters/dev${HPAS}/zero`, undefined, token);
    await site.update('dev', { version: '1.36' });
    await site.lose('dev');
    const section = await verifySection('dev', () => [file]);
    await restoreSection(site.operator, section, section.checksum);
    await site.settle();
    expect(JSON.stringify((await site.must('GET', `${CLUSTERS}/dev`)).status.conditions)).toContain('default/zero');
    expect(await minor((await site.issue('dev')).token)).toBe('37');
  }, 60_000);
});
