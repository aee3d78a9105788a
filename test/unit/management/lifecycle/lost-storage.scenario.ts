import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { forgetPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import { LOST_REPLICAS_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { phaseOf } from '../../../../src/apiserver/tenants/conditions.ts';
import { Directory } from '../../../../src/apiserver/tenants/directory.ts';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { StorageLostError } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment, MemoryStorage, memoryDeployment } from '../../../support/memory-deployment.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';
import { adminToken, CLUSTERS, Management } from './support.ts';

const MISSING = expect.stringContaining('the storage of replicas 1, 2, 3 is missing');

beforeEach(() => void vi.spyOn(console, 'error').mockImplementation(() => undefined));

/** A request to a new isolate of the same deployment. */
async function afterRestart(
  { env, storage, operatorToken }: MemoryDeployment,
  path: string,
  init: RequestInit = {},
): Promise<[number, string]> {
  const headers = { authorization: `Bearer ${operatorToken}` };
  const isolate = new MemoryDeployment(env, storage);
  const kept = vi.spyOn(isolate, 'keep');
  const response = await isolate.fetch(new Request(`https://test${path}`, { headers, ...init }));
  // The isolates of a test share one policy cache, which work in the background would fill later.
  await Promise.all(kept.mock.calls.flat());
  return [response.status, await response.text()];
}

async function withLostCluster(): Promise<{ management: Management; uid: string; putBack(): void }> {
  const management = await Management.start();
  await management.create('a', { settings: adminToken('t') });
  const { uid } = (await management.deployment.find('a'))!.ref;
  const { shards } = management.deployment.storage;
  const shard = shards.get(uid)!;
  shards.delete(uid);
  forgetPolicy(uid);
  return { management, uid, putBack: () => void shards.set(uid, shard) };
}

it('does not create `system` again, and does not take its loss for an unknown cluster', async () => {
  const deployment = await memoryDeployment();
  await deployment.create('a');
  deployment.storage.shards.delete('system');
  for (const path of ['/clusters/system/version', '/clusters/a/version'])
    expect(await afterRestart(deployment, path)).toEqual([500, MISSING]);
  expect(deployment.storage.shards.has('system')).toBe(false);
});

it('does not take a miss in a survivor of `system` for an unknown cluster', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const loss = new StorageLostError({ shard: 'main', missing: [1, 2], survivors: [3], unreachable: [] });
  const quorum = memoryKeyspace();
  const get = vi.spyOn(quorum, 'get').mockRejectedValue(loss);
  const directory = new Directory(() => ({ ...viewOf(quorum), passive: viewOf(memoryKeyspace()) }));
  for (let request = 0; request < 4; request++) await expect(directory.lookUp('a', true)).rejects.toBe(loss);
  expect(get).toHaveBeenCalledTimes(1);
  get.mockRestore();
  vi.setSystemTime(Date.now() + 10_000);
  expect(await directory.lookUp('a', true)).toBeUndefined();
});

it('does not create a deployed `default` again', async () => {
  const deployment = await memoryDeployment();
  const invalid = { method: 'PUT', body: '{"settings":{"eventTTLSeconds":-1}}' };
  expect((await afterRestart(deployment, CLUSTER_PATH, invalid))[0]).toBe(400);
  expect(deployment.storage.shards.has('default')).toBe(false);
  const deploy = { method: 'PUT', body: '{"settings":{}}' };
  expect((await afterRestart(deployment, CLUSTER_PATH, deploy))[0]).toBe(200);
  // As in a deployment of an earlier release.
  deployment.storage.created.clear();
  expect((await afterRestart(deployment, CLUSTER_PATH, deploy))[0]).toBe(200);
  deployment.storage.shards.delete('default');
  expect(await afterRestart(deployment, CLUSTER_PATH, deploy)).toEqual([500, MISSING]);
  for (const path of [CLUSTER_PATH, '/version']) expect(await afterRestart(deployment, path)).toEqual([500, MISSING]);
  expect(deployment.storage.shards.has('default')).toBe(false);
});

it('records the cluster of GUNWALE_CONFIG before its first write, and leaves `system` available after its loss', async () => {
  const storage = new MemoryStorage();
  const tenant = { uid: 'own', name: 'default', replicas: [1, 2, 3] };
  const deployment = await memoryDeployment({ GUNWALE_CONFIG: JSON.stringify({ tenant }) }, storage);
  const recorded: boolean[] = [];
  storage.intercept = (uid, method) =>
    uid === 'own' && method === 'propose' && recorded.push(storage.created.has('own/main'));
  expect((await afterRestart(deployment, '/api/v1/namespaces'))[0]).toBe(200);
  expect(new Set(recorded)).toEqual(new Set([true]));
  storage.shards.delete('own');
  expect(await afterRestart(deployment, '/api/v1/namespaces')).toEqual([500, MISSING]);
  expect(storage.shards.has('own')).toBe(false);
  expect((await afterRestart(deployment, CLUSTERS))[0]).toBe(200);
});

it('reports the loss when the controller meets it, and still deletes the cluster', async () => {
  const { management, uid } = await withLostCluster();
  await management.update('a', { settings: adminToken('other') });
  expect(management.deployment.storage.shards.has(uid)).toBe(false);
  expect(await management.condition('a', 'StorageLost')).toMatchObject({ status: 'True', message: MISSING });
  await management.change('DELETE', `${CLUSTERS}/a`);
  expect((await management.get('a')).code).toBe(404);
});

it('reports the loss once for many requests, sets no timer, and clears it when the storage is back', async () => {
  const { management, putBack } = await withLostCluster();
  const kept = vi.spyOn(management.deployment, 'keep');
  for (let request = 0; request < 5; request++) {
    const { status, body } = await management.call('GET', '/clusters/a/api/v1/namespaces', undefined, 't');
    expect([status, body.message, body.details.causes[0].reason]).toEqual([500, MISSING, 'StorageLost']);
  }
  expect(kept).toHaveBeenCalledTimes(1);
  await kept.mock.calls[0]![0];
  expect(phaseOf(await management.get('a'))).toBe('StorageLost');
  await management.deployment.requestReconcile('a');
  await management.settle();
  expect([phaseOf(await management.get('a')), management.scheduler.nextDue]).toEqual(['StorageLost', Infinity]);
  putBack();
  await management.deployment.requestReconcile('a');
  await management.settle();
  expect(phaseOf(await management.get('a'))).toBe('Ready');
});

it('finishes a deletion once a user with `escalate` declares the damaged replica lost', async () => {
  const management = await Management.start();
  await management.update('system', { settings: { staticTokens: 'alice-token,alice,,' } });
  await management.grant('alice', 'patch');
  await management.create('a');
  const { uid } = (await management.deployment.find('a'))!.ref;
  management.deployment.storage.damaged.set(uid, [3]);
  await management.change('DELETE', `${CLUSTERS}/a`);
  const { message } = (await management.condition('a', 'Reconciled'))!;
  expect(message).toContain('"gunwale replicas abandon 3 --cluster a"');
  const declare = (ids: string, token?: string): Promise<void> =>
    management.change(
      'PATCH',
      `${CLUSTERS}/a`,
      { metadata: { annotations: { [LOST_REPLICAS_ANNOTATION]: ids } } },
      token,
    );
  await expect(declare('3', 'alice-token')).rejects.toThrow('requires the verb "escalate"');
  await expect(declare('three')).rejects.toThrow('must be replica ids');
  await declare('3');
  expect((await management.get('a')).code).toBe(404);
});
