import { expect, test } from 'vitest';
import {
  OWNER_ANNOTATION,
  TENANCY_GROUP,
  TENANCY_VERSION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import { restoreDeployment } from '../../../../src/cli/backup/restore.ts';
import { verifyBackup } from '../../../../src/cli/backup/verify.ts';
import { CLUSTERS, manifest } from '../lifecycle/support.ts';
import { Site } from './support.ts';

const RBAC = '/clusters/system/apis/rbac.authorization.k8s.io/v1';

test('a rebuilt deployment enforces quotas, retained limits and the count of creations', async () => {
  const source = await Site.deploy();
  const metadata = { name: 'default' };
  await source.update('system', { settings: { staticTokens: 'ann,ann,' } });
  await source.must('POST', `${RBAC}/clusterroles`, {
    metadata,
    rules: [{ apiGroups: [TENANCY_GROUP], resources: ['clusters'], verbs: ['create'] }],
  });
  await source.must('POST', `${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', ...metadata },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  await source.must('POST', `/clusters/system${QUOTAS_PATH}`, {
    apiVersion: TENANCY_VERSION,
    kind: 'OwnerQuota',
    metadata,
    spec: { clusters: 1, creationsPerDay: 2 },
  });
  await source.must('POST', CLUSTERS, manifest('a'), 'ann');
  await source.update('a', { limits: { watches: 3 } });
  await source.must('DELETE', `${CLUSTERS}/a`, undefined, 'ann');
  await source.settle();
  const backup = await source.save();

  const site = await Site.deploy(source.rootKey);
  await restoreDeployment(site.operator, backup, await verifyBackup(backup));
  expect((await site.must('POST', CLUSTERS, manifest('b'), 'ann')).spec.limits).toEqual({ watches: 3 });
  await expect(site.must('POST', CLUSTERS, manifest('c'), 'ann')).rejects.toThrow('used: creationsPerDay=2');
  const given = manifest('c', {}, { annotations: { [OWNER_ANNOTATION]: 'ann' } });
  await expect(site.must('POST', CLUSTERS, given)).rejects.toThrow('limited: clusters=1');
});
