import { expect, test } from 'vitest';
import { Cluster } from './support.ts';

const BINDINGS = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';

test.each([
  ['false', ['bob']],
  ['true', ['bob', 'system:authenticated', 'system:unauthenticated']],
])(
  'a restart restores system:public-info-viewer from system:discovery with autoupdate=%s',
  async (autoupdate, names) => {
    const cluster = await Cluster.make();
    const path = `${BINDINGS}/system:public-info-viewer`;
    const metadata = { annotations: { 'rbac.authorization.kubernetes.io/autoupdate': autoupdate } };
    const subjects = [{ kind: 'User', name: 'bob' }];
    await cluster.api.mergePatch(`${BINDINGS}/system:discovery`, { metadata, subjects });
    await cluster.api.delete(path, {});
    await cluster.restart();
    expect(await cluster.find(path)).toMatchObject({
      metadata,
      roleRef: { name: 'system:public-info-viewer' },
      subjects: names.map((name) => ({ name })),
    });
  },
);
