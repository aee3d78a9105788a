/** A revocation waits for the replicas that could still accept the token. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { NewCredential, Revocation } from '../../src/apiserver/tenants/credentials.ts';
import { startRig } from './rig/rig.ts';
import { CORE, named, RBAC, statusOf } from './rig/support/api.ts';
import { createCluster, systemOf } from './rig/support/tenants.ts';

const ISOLATES = [0, 1, 2];
const LISTS = [`${CORE}/configmaps`, `${CORE}/events`, '/apis/coordination.k8s.io/v1/leases'];

const rig = await startRig({ rtt: 0 });
const sharded = await createCluster(rig, 'sharded', { shards: ['events', 'leases'] });
afterEach(() => rig.configure({ rtt: 0, faults: [] }));
afterAll(() => rig.stop());

const issue = (cluster: string) =>
  systemOf(rig).json<NewCredential>(`${CLUSTERS_PATH}/${cluster}/kubeconfig`, { body: {}, isolate: 0 });
const revoke = (cluster: string, id: string) =>
  systemOf(rig).json<Revocation>(`${CLUSTERS_PATH}/${cluster}/credentials?id=${id}`, { method: 'DELETE', isolate: 0 });

async function statusesOf(cluster: string, token: string, query: string, lists = LISTS): Promise<Set<number>> {
  const read = (path: string) =>
    ISOLATES.map((isolate) => statusOf(rig, `/clusters/${cluster}${path}${query}`, { token, isolate }));
  return new Set(await Promise.all(lists.flatMap(read)));
}

describe.each(['default', 'sharded'])('in cluster %s', (cluster) => {
  test('a revocation holds at once for stale reads from a replica outside the quorum', async () => {
    const { id, token } = await issue(cluster);
    expect(await statusesOf(cluster, token, '?resourceVersion=0')).toEqual(new Set([200]));
    await rig.configure({ rtt: { default: 1_000, 'wnam-enam': 10 } });
    expect(await revoke(cluster, id)).toMatchObject({ unconfirmedReplicas: 0 });
    expect(await statusesOf(cluster, token, '?resourceVersion=0')).toEqual(new Set([401]));
  });
});

test.each([
  ['default', 'default/main', [3], 1],
  ['sharded', `${sharded.uid}/leases`, [3], 1],
  ['sharded', `${sharded.uid}/events`, [1, 2, 3], 0],
])('a revocation in %s succeeds without replicas (case %#)', async (cluster, group, ids, unconfirmedReplicas) => {
  const { id, token } = await issue(cluster);
  await rig.configure({ faults: ids.map((replica) => ({ kind: 'retryable', to: `${group}/${replica}` })) });
  expect(await revoke(cluster, id)).toMatchObject({ items: [{ id }], unconfirmedReplicas });
  expect(await statusesOf(cluster, token, '', LISTS.slice(0, 1))).toEqual(new Set([401]));
});

describe('the shard of leases', async () => {
  const BOUND_MS = 5_000;
  const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const BINDINGS = `${RBAC}/clusterrolebindings`;
  const settings = { controlLoops: 'none', staticTokens: 'jane,jane,,' };
  const cluster = await createCluster(rig, 'leases', { shards: ['leases'], settings });
  await cluster.json(LEASES, { body: named('x') });
  const renew = (token: string) =>
    statusOf(rig, `/clusters/leases${LEASES}/x`, {
      method: 'PATCH',
      body: { spec: { holderIdentity: crypto.randomUUID() } },
      token,
      isolate: 1,
    });
  const cutOff = (shard: string, from?: string) =>
    rig.configure({
      faults: [1, 2, 3].map((id) => ({ kind: 'retryable', from, to: `${cluster.uid}/${shard}/${id}` })),
    });

  test('denies a user whose binding was deleted by a request that could not reach it', async () => {
    const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
    await cluster.json(BINDINGS, { body: named('jane', { roleRef, subjects: [{ kind: 'User', name: 'jane' }] }) });
    expect(await renew('jane')).toBe(200);
    await cutOff('leases', 'worker-0');
    const [{ status }] = await Promise.all([
      cluster.fetch(`${BINDINGS}/jane`, { method: 'DELETE', isolate: 0 }),
      sleep(BOUND_MS),
    ]);
    expect([status, await renew('jane')]).toEqual([504, 403]);
  });

  test('lets main stay idle under renewals', async () => {
    await renew(cluster.token);
    await sleep(12_000);
    await rig.resetCounts();
    const startedAt = Date.now();
    for (let i = 0; i < 16; i++) {
      expect(await renew(cluster.token)).toBe(200);
      await sleep(500);
    }
    const calls = await rig.trace({ to: new RegExp(`^${cluster.uid}/main/`), kind: /^(rpc|call)$/ });
    expect(calls.filter(({ operation }) => !operation?.startsWith('peek'))).toEqual([]);
    const rounds = calls.filter(({ operation }) => operation === 'peekstanding').length / 3;
    expect(rounds).toBeGreaterThan(1);
    expect(rounds).toBeLessThanOrEqual(1 + (Date.now() - startedAt) / (BOUND_MS / 2));
  });

  test('takes no renewal once main has been unreachable for the bound', async () => {
    await cutOff('main');
    await sleep(BOUND_MS);
    expect(await renew(cluster.token)).toBeGreaterThanOrEqual(500);
    await rig.configure({ faults: [] });
    await expect.poll(() => renew(cluster.token), { timeout: 20_000 }).toBe(200);
  });
});
