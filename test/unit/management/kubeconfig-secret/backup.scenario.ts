import { expect, test } from 'vitest';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreDeployment } from '../../../../src/cli/backup/restore.ts';
import { verifyBackup } from '../../../../src/cli/backup/verify.ts';
import { reconcileKubeconfigSecret } from '../../../../src/management/kubeconfig-secret/step.ts';
import { Site } from '../backup/support.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';
import { kubeconfigIn, SECRETS, SPEC } from './support.ts';

const HOUR = 3_600_000;

test.each(['deployment', 'system', 'a'])('restoring a backup of %s ends in a working Secret', async (what) => {
  const source = await Site.deploy();
  async function settle({ deployment, storage }: Site): Promise<number[]> {
    const system = storage.shards.get('system')!;
    const rows = (await system.work(10_000)).filter(({ loop, item }) => loop === 'cluster' && item === 'a');
    if (rows.length === 0) return [];
    const { dueAt } = await reconcileCluster(deployment, 'a', { kubeconfigSecret: reconcileKubeconfigSecret });
    await system.propose({ conditions: [], operations: rows.map(({ id }) => ({ type: 'done', id })) });
    return [Math.round((dueAt - Date.now()) / HOUR)];
  }
  await source.must('POST', CLUSTERS, manifest('a', SPEC));
  await settle(source);
  const backup = await source.save();
  await source.must('DELETE', `${SECRETS}/a-kubeconfig`);
  await settle(source);
  const site = what === 'deployment' ? await Site.deploy(source.rootKey) : source;
  if (what === 'deployment') await restoreDeployment(site.operator, backup, await verifyBackup(backup));
  else {
    await site.lose(what);
    site.restart();
    await restoreCluster(site.operator, backup, what, await rootKeysByFingerprint([site.rootKey]));
  }
  expect(await settle(site)).toEqual([12]);
  const { token } = kubeconfigIn(await site.must('GET', `${SECRETS}/a-kubeconfig`)).users[0].user;
  expect(await site.status('/clusters/a/api/v1/secrets', token)).toBe(200);
});
