import { expect, it } from 'vitest';
import { CLUSTERS_PREFIX } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import type { Eraser } from '../../../../../src/management/encryption/erase.ts';
import { advanceMigration } from '../../../../../src/management/encryption/migration.ts';
import { reconcileEncryption } from '../../../../../src/management/encryption/step.ts';
import { CompactedError } from '../../../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../../../support/memory-deployment.ts';
import { adminToken, CLUSTERS, Management } from '../../../management/lifecycle/support.ts';
import { keyIdsIn, LATEST, put, SECRETS, secretsIn, textOf } from './support.ts';

const VALUES = ['a', 'b', 'c'].map((letter) => letter.repeat(300_000));

function recordingEraser(calls: string[]): Eraser {
  return {
    members: async () => ({ applied: 9, highestId: 3 }),
    sweep: async () => (calls.push('sweep') === 1 ? [2] : []),
    replace: async () => (calls.push('replace') <= 3 ? { pending: 'copying' } : {}),
  };
}

async function migrate(tenant: Tenant, version: number, eraser: Eraser): Promise<void> {
  while ((await advanceMigration(tenant, version, eraser)).pending);
}

it.each([1, 2])('reaches key version %i after a failure of any storage call', async (version) => {
  const deployment = await memoryDeployment();
  let failAt = 0;
  for (let failed = true; failed;) {
    const tenant = await deployment.create(`c${++failAt}`);
    if (version === 1) await tenant.updateSettings(({ encryption: _, ...rest }) => rest);
    for (const value of VALUES) await tenant.keyspace().propose(put(SECRETS + value[0], value));
    const raw = deployment.storage.shards.get(tenant.ref.uid)!;
    expect(await keyIdsIn(raw)).toEqual([version - 1]);
    const { revision } = await raw.get([], LATEST);
    const calls: string[] = [];
    let count = 0;
    deployment.storage.intercept = () => ++count === failAt && Promise.reject(new Error('crash'));
    failed = await migrate(tenant, version, recordingEraser(calls)).then(
      () => false,
      () => count === failAt,
    );
    deployment.storage.intercept = undefined;
    await migrate(tenant, version, recordingEraser(calls));

    expect(await keyIdsIn(raw)).toEqual([version]);
    expect((await secretsIn(tenant.keyspace())).map(textOf)).toEqual(VALUES);
    expect((await tenant.settings())?.encryption?.keys).toMatchObject([{ id: version }]);
    const history = raw.list({ prefix: SECRETS, limit: 0, consistency: { type: 'exact', revision } });
    await expect(history).rejects.toThrow(CompactedError);
    expect(calls.join('')).toMatch(version === 1 ? /^(sweep){2,}(replace)+$/ : /^$/);
  }
  expect(failAt).toBeGreaterThan(15);
});

it('encrypts new clusters and Cluster objects, and rotates by the spec', async () => {
  const management = await Management.start();
  const { deployment } = management;
  management.steps = { encryption: (managed) => reconcileEncryption(managed, recordingEraser([])) };
  await management.create('a', { settings: adminToken('t') });
  const path = '/clusters/a/api/v1/namespaces/default/secrets';
  const { body } = await management.call('POST', path, { metadata: { name: 's' }, data: { k: 'dg==' } }, 't');
  expect((await management.call('PUT', `${path}/s`, body, 't')).body, 'a no-op update').toEqual(body);
  for (const [name, prefix] of [
    ['a', SECRETS],
    ['system', CLUSTERS_PREFIX],
  ] as const) {
    const raw = deployment.storage.shards.get((await deployment.find(name))!.ref.uid)!;
    expect(await keyIdsIn(raw, prefix)).toEqual([1]);
    for (const keyVersion of [3, 2]) {
      await management.update(name, { encryption: { keyVersion } });
      expect(await keyIdsIn(raw, prefix)).toEqual([3]);
    }
    expect((await management.get(name)).status.encryption).toEqual({ keyVersion: 3, migrating: false });
  }
  expect((await management.call('GET', `${path}/s`, undefined, 't')).body.data).toEqual(body.data);
  for (const keyVersion of [0, 2 ** 32, 1.5, '4'])
    expect((await management.call('PATCH', `${CLUSTERS}/a`, { spec: { encryption: { keyVersion } } })).status).toBe(
      422,
    );
});
