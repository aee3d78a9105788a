/** A revocation waits for the replicas that could still accept the token. */
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { NewCredential, Revocation } from '../../src/apiserver/tenants/credentials.ts';
import { CORE, statusOf } from './api-support.ts';
import { startRig } from './rig.ts';
import { createCluster, systemOf } from './tenant-support.ts';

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
