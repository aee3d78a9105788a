import { expect, test } from 'vitest';
import { createPod, NOW, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

const CLAIM = `${NS}/persistentvolumeclaims/c`;
const mounting = { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }] };
const [UNUSED, IN_USE] = ['Unused True NoPodsUsingPVC', 'Unused False PodUsingPVC'];

async function withClaim(settings: object): Promise<Cluster> {
  const cluster = await Cluster.make('all', undefined, settings);
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  await cluster.api.create(`${NS}/persistentvolumeclaims`, { metadata: { name: 'c' }, spec });
  await cluster.idle();
  return cluster;
}

const bind = (cluster: Cluster) => cluster.api.mergePatch(`${CLAIM}/status`, { status: { phase: 'Bound' } });

async function conditions(cluster: Cluster): Promise<string> {
  await cluster.idle();
  const { conditions = [] } = (await cluster.find(CLAIM)).status;
  return conditions.map(({ type, status, reason }: Record<string, string>) => `${type} ${status} ${reason}`).join();
}

test('a bound claim says whether a pod that has not stopped refers to it', async () => {
  const cluster = await withClaim({ kubernetesVersion: '1.37' });
  expect(await conditions(cluster)).toBe('');
  await bind(cluster);
  expect(await conditions(cluster)).toBe(UNUSED);
  for (const name of ['a', 'b']) await createPod(cluster, name, mounting);
  expect(await conditions(cluster)).toBe(IN_USE);
  await cluster.api.delete(`${PODS}/a`, NOW);
  expect(await conditions(cluster)).toBe(IN_USE);
  await cluster.api.mergePatch(`${PODS}/b/status`, { status: { phase: 'Succeeded' } });
  expect(await conditions(cluster)).toBe(UNUSED);
  await cluster.api.mergePatch(`${CLAIM}/status`, { status: { conditions: null } });
  expect(await conditions(cluster)).toBe(UNUSED);
});

test.each([
  [{ kubernetesVersion: '1.36' }],
  [{ kubernetesVersion: '1.37', featureGates: { PersistentVolumeClaimUnusedSinceTime: false } }],
])('with %j claims make no such work, and are marked once the feature is on', async (settings) => {
  const cluster = await withClaim(settings);
  await bind(cluster);
  await createPod(cluster, 'a', mounting);
  expect(await cluster.work()).toEqual([]);
  await cluster.restart({ kubernetesVersion: '1.37', featureGates: {} });
  expect(await conditions(cluster)).toBe(IN_USE);
});
