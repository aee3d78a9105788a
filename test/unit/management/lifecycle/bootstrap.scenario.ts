import { expect, onTestFinished, test, vi } from 'vitest';
import { bootstrap } from '../../../../src/apiserver/bootstrap/index.ts';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { decodeStored } from '../../../../src/machinery/codec/stored.ts';
import type { Keyspace } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryStorage, memoryDeployment } from '../../../support/memory-deployment.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { Cluster } from '../../controllers/support.ts';
import { CLUSTERS } from './support.ts';

/** Without what is random: uids, revisions and the identity lease. */
async function contents(keyspace: Keyspace): Promise<object[]> {
  const { records } = await keyspace.list({ prefix: '/registry/', limit: 0, consistency: { type: 'linearizable' } });
  return records
    .map(decodeStored)
    .filter(({ kind }) => kind !== 'Lease')
    .map((object) => ({ ...object, metadata: { ...object.metadata, uid: '', resourceVersion: '' } }));
}

test.each(['all', 'none'] as const)(
  'a new tenant starts with what its control loops (%s) would write',
  async (loops) => {
    const { connection, keyspace: settled } = await Cluster.make(loops);
    const keyspace = memoryKeyspace();
    await bootstrap(connection.config, 'new' as TenantUid, keyspace, connection.now(), { withLoopResults: true });
    expect(await contents(keyspace)).toEqual(await contents(settled));
    expect(await keyspace.work(10)).toEqual([]);
  },
);

test('concurrent requests complete an installation that crashed at any write', async () => {
  const log = vi.spyOn(console, 'error').mockReturnValue();
  onTestFinished(() => log.mockRestore());
  let write = 0;
  for (let crashed = true; crashed;) {
    const storage = new MemoryStorage();
    const bindings = { GUNWALE_ROOT_KEY: generateRootKey() };
    let left = ++write;
    storage.intercept = (_, method) => {
      if (method === 'propose' && --left <= 0) throw new Error('crash');
    };
    crashed = await memoryDeployment(bindings, storage).then(
      () => false,
      () => true,
    );
    storage.intercept = undefined;
    const [deployment] = await Promise.all([memoryDeployment(bindings, storage), memoryDeployment(bindings, storage)]);
    const headers = { authorization: `Bearer ${deployment.operatorToken}` };
    const response = await deployment.fetch(new Request(`https://test${CLUSTERS}`, { headers }));
    const ready = { status: { observedGeneration: 1 } };
    expect(await response.json()).toMatchObject({ items: [ready, ready] });
  }
  expect(write).toBeGreaterThan(8);
});
