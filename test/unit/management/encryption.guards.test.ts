import { afterEach, expect, it, vi } from 'vitest';
import { fingerprintOf, generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import type { Eraser } from '../../../src/management/encryption/erase.ts';
import { rewrap } from '../../../src/management/encryption/rewrap.ts';
import { rewritePage } from '../../../src/management/encryption/rewrite.ts';
import { reconcileEncryption } from '../../../src/management/encryption/step.ts';
import { initialRef } from '../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import type { StepResult } from '../../../src/management/operations.ts';
import { ENCRYPTED_PREFIXES } from '../../../src/protocol/storage/encrypted-value.ts';
import { CompactedError } from '../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import type { TestCluster } from '../../support/snapshots.ts';
import { useTinyPages } from '../../support/tiny-pages.ts';
import { keyIdsIn, LATEST, put, SECRETS, secretsIn, textOf } from '../apiserver/tenants/encryption/support.ts';
import { bareCluster, storeObject } from './bare-cluster.ts';

const deployment = await memoryDeployment();
const ERASER: Eraser = {
  members: async () => ({ applied: 9, highestId: 3 }),
  sweep: async () => [],
  replace: async () => ({}),
};

afterEach(() => vi.restoreAllMocks());

function migrate(cluster: TestCluster, keyVersion: number, eraser: Partial<Eraser> = {}): Promise<StepResult> {
  Object.assign(cluster.cluster, { spec: { encryption: { keyVersion } } });
  cluster.cluster.status = { encryption: { keyVersion: keyVersion - 1, migrating: false } };
  return reconcileEncryption(startRun(cluster), { ...ERASER, ...eraser });
}

it('a rotation drops the old key and history only after it has rewritten every record', async () => {
  const cluster = await bareCluster(deployment);
  const [keyspace, raw] = [cluster.tenant.keyspace(), deployment.storage.shards.get(cluster.tenant.ref.uid)!];
  const keys = [`${SECRETS}b`, ...ENCRYPTED_PREFIXES.map((prefix) => `${prefix}a`)];
  for (const key of keys) await keyspace.propose(put(key, 'value'));
  const revision = raw.latestRevision();
  const { list } = raw;
  useTinyPages(raw);
  expect((await migrate(cluster, 2)).status?.encryption).toEqual({ keyVersion: 2, migrating: false });
  raw.list = list;
  for (const prefix of ENCRYPTED_PREFIXES) expect(await keyIdsIn(raw, prefix), prefix).toEqual([2]);
  expect((await cluster.tenant.settings())?.encryption?.keys).toMatchObject([{ id: 2 }]);
  await expect(raw.list({ prefix: SECRETS, limit: 0, consistency: { type: 'exact', revision } })).rejects.toThrow(
    CompactedError,
  );
});

it('a first encryption ends only when every replica that held plaintext is swept and replaced', async () => {
  const cluster = await bareCluster(deployment);
  await cluster.tenant.updateSettings(({ encryption: _, ...rest }) => rest);
  expect((await migrate(cluster, 1, { sweep: async () => [2] })).pending).toContain('old history on replicas 2');
  expect((await migrate(cluster, 1, { replace: async () => ({ pending: 'copying' }) })).pending).toContain('copying');
  await expect(migrate(cluster, 1, { replace: async () => ({ error: 'not erased' }) })).rejects.toThrow('not erased');
  expect((await migrate(cluster, 1)).status?.encryption).toEqual({ keyVersion: 1, migrating: false });
});

it('a rotation waits for another operation', async () => {
  const cluster = await bareCluster(deployment);
  await cluster.tenant.updateSettings((stored) => ({ ...stored, state: 'provisioning' }));
  expect(await migrate(cluster, 2)).toMatchObject({ isBlocked: true });
  expect((await cluster.tenant.settings())?.encryption?.keys).toMatchObject([{ id: 1 }]);
});

it('keeps an update and a deletion that overtake the rewrite', async () => {
  const keyspace = memoryKeyspace();
  for (const name of 'abc') await keyspace.propose(put(SECRETS + name, 'old'));
  const page = await keyspace.list({ prefix: SECRETS, limit: 0, consistency: LATEST });
  await keyspace.propose(put(`${SECRETS}a`, 'new'));
  await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key: `${SECRETS}b` }] });
  vi.spyOn(keyspace, 'list').mockResolvedValueOnce(page);
  await rewritePage(keyspace, page.revision + 1);
  const records = await secretsIn(keyspace);
  expect(records.map((record) => [textOf(record), record.modRevision - page.revision])).toEqual([
    ['new', 1],
    ['old', 3],
  ]);
});

it('a new root key is applied only through system, with the expected keys, and to half-created clusters too', async () => {
  const own = await memoryDeployment();
  const unpublished = await bareCluster(own);
  const object = { metadata: { name: 'new', uid: crypto.randomUUID() }, spec: { replicas: 3, locations: ['wnam'] } };
  Object.assign(unpublished.cluster, object);
  await storeObject(unpublished);
  const tenant = own.open(initialRef(unpublished.cluster));
  await tenant.updateSettings((stored) => stored);
  const [old, next] = [own.env.GUNWALE_ROOT_KEY!, generateRootKey()];
  own.env.GUNWALE_ROOT_KEY = `${next},${old}`;
  const call = async (name: string, ring: string): Promise<unknown> => {
    const body = JSON.stringify({ fingerprint: await fingerprintOf(ring) });
    const request = new Request('https://test', { method: 'POST', body });
    return (
      await rewrap.POST!({ deployment: own, tenant: own.system, cluster: { metadata: { name } }, request } as never)
    ).json();
  };
  await expect(call('new', own.env.GUNWALE_ROOT_KEY)).rejects.toMatchObject({ status: { code: 400 } });
  await expect(call('system', next)).rejects.toMatchObject({ status: { code: 409 } });
  expect((await own.system.settings())?.retiredRootKeys).toBeUndefined();
  expect(await call('system', own.env.GUNWALE_ROOT_KEY)).toMatchObject({
    clusters: expect.arrayContaining([{ name: 'new', rewrapped: true }]),
  });
  expect((await own.system.settings())?.retiredRootKeys).toEqual([old]);
});
