import { expect, test } from 'vitest';
import { conditionOf } from '../../../../src/apiserver/tenants/conditions.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreDeployment } from '../../../../src/cli/backup/restore.ts';
import { verifyBackup } from '../../../../src/cli/backup/verify.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';
import { CORE, Site } from './support.ts';

test('clusters that have not served, or are deleted meanwhile, leave a backup complete', async () => {
  const site = await Site.deploy();
  const token = await site.create('kept');
  for (const name of ['gone', 'recreated']) await site.create(name);
  const large = { metadata: { generateName: 'm' }, data: { a: 'x'.repeat(900_000) } };
  for (let i = 0; i < 6; i++) await site.must('POST', `/clusters/kept${CORE}/configmaps`, large, token);
  await site.must('POST', CLUSTERS, manifest('failed', { from: 'kept', limits: { storage: '4Mi' } }));
  await site.settle();
  expect(conditionOf(await site.must('GET', `${CLUSTERS}/failed`), 'Ready')?.reason).toBe('ProvisioningFailed');
  await site.must('POST', CLUSTERS, manifest('a-new'));
  const { transfer } = site.operator;
  site.operator.transfer = async (method, path) => {
    const name = path.split('/')[2]!;
    if (name === 'gone' || name === 'recreated')
      await site.must('DELETE', `${CLUSTERS}/${name}`).then(() => site.settle());
    if (name === 'recreated') await site.create(name);
    return transfer(method, path);
  };
  const backup = await site.save();
  expect(backup.manifest).toMatchObject({
    missing: [],
    clusters: ['system', 'default', 'kept'].map((name) => ({ name })),
  });

  const rebuilt = await Site.deploy(site.rootKey);
  await restoreDeployment(rebuilt.operator, backup, await verifyBackup(backup));
  expect(await rebuilt.status(`/clusters/kept${CORE}/configmaps/own-kept`, token)).toBe(200);
});

test('a backup from before a rollback serves at its own version until the obstacle is deleted', async () => {
  const RULES = '/clusters/dev/apis/resource.k8s.io/v1/devicetaintrules';
  const site = await Site.deploy();
  const token = await site.create('dev', { version: '1.37' });
  const rule = { metadata: { name: 'obstacle' }, spec: { taint: { key: 'a', effect: 'NoSchedule' } } };
  const reconciled = async () => {
    while ((await reconcileCluster(site.deployment, 'dev', {})).dueAt < Date.now() + 1_000);
    const cluster = await site.must('GET', `${CLUSTERS}/dev`);
    return [cluster.status.version, conditionOf(cluster, 'Reconciled')?.message];
  };
  await site.must('POST', RULES, rule, token);
  const backup = await site.save();
  await site.must('DELETE', `${RULES}/obstacle`, undefined, token);
  await site.update('dev', { version: '1.36' });
  expect(await reconciled()).toEqual(['1.36', '']);
  await site.lose('dev');
  await restoreCluster(site.operator, backup, 'dev', await rootKeysByFingerprint([site.rootKey]));
  expect(await reconciled()).toEqual(['1.37', expect.stringContaining('obstacle')]);
  await site.must('DELETE', `${RULES}/obstacle`, undefined, token);
  expect(await reconciled()).toEqual(['1.36', '']);
});
