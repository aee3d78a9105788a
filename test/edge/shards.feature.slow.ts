import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import type { Overview } from '../../src/apiserver/tenants/overview.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { gunwale, outputOf } from '../e2e/cli/run.ts';
import { startRig } from './rig/rig.ts';
import { CORE, isPing, named } from './rig/support/api.ts';
import { databasesWith } from './rig/support/disk.ts';
import { type ClusterClient, createCluster, deleteCluster, openCluster, updateCluster } from './rig/support/tenants.ts';

const EVENTS = `${CORE}/events`;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const PATHS = [`${CORE}/configmaps`, EVENTS, LEASES];
const BOTH = ['events', 'leases'];
const EVENTUALLY = { timeout: 20_000, interval: 200 };

const rig = await startRig({ rtt: 10 });
afterAll(() => rig.stop());

const command = (...args: string[]) => outputOf(gunwale([...args, '--kubeconfig', rig.operatorKubeconfig], rig.data));
const addAll = (cluster: ClusterClient, name: string, isolate?: number) =>
  Promise.all(PATHS.map((path) => cluster.json<KubeObject>(path, { body: named(name), isolate })));
const statusesOf = (cluster: ClusterClient, name: string, isolate?: number) =>
  Promise.all(PATHS.map(async (path) => (await cluster.fetch(`${path}/${name}`, { isolate })).status));
const groupsOf = async (cluster: ClusterClient) =>
  (await cluster.json<Overview>('/gunwale/overview')).groups.map(
    ({ shard, replicas }) => `${shard} ${replicas.map(({ id }) => id)}`,
  );

async function expectWorkloadsRun(cluster: ClusterClient): Promise<void> {
  const [path, labels] = ['/apis/apps/v1/namespaces/default/deployments', { app: 'web' }];
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web' }] } };
  await cluster.json(path, {
    body: named('web', { spec: { replicas: 10, selector: { matchLabels: labels }, template } }),
  });
  await expect.poll(() => cluster.json(`${path}/web`), EVENTUALLY).toMatchObject({ status: { readyReplicas: 10 } });
  await cluster.json('/apis/rbac.authorization.k8s.io/v1/clusterroles', { body: named('new') });
  await cluster.json(LEASES, { body: named('new') });
  await cluster.json(`${path}/web`, { method: 'DELETE' });
  await expect.poll(() => cluster.json(`${CORE}/pods`), EVENTUALLY).toMatchObject({ items: [] });
}

it.each(['full', 'silent', 'lost'])('a %s events shard stops no pod, lease or controller', async (fault) => {
  const cluster = await createCluster(rig, fault, {
    shards: BOTH,
    limits: { storage: '8Mi' },
    settings: { simulatedNodes: 2 },
  });
  const replicas = [1, 2, 3].map((id) => `${cluster.uid}/events/${id}`);
  onTestFinished(() => rig.configure({ faults: [] }));
  if (fault === 'silent') await rig.configure({ faults: replicas.map((to) => ({ kind: 'silent', to })) });
  if (fault === 'lost') await Promise.all(replicas.map((name) => rig.empty(name)));
  if (fault === 'full') {
    const body = { metadata: { generateName: 'e' }, message: 'x'.repeat(500_000) };
    await expect
      .poll(async () => (await (await cluster.fetch(EVENTS, { body })).text()).slice(0, 500), EVENTUALLY)
      .toContain('reached its storage limit');
  }
  await expectWorkloadsRun(cluster);
  expect(await groupsOf(cluster)).toHaveLength(3);
  await rig.configure({ faults: [] });
  await deleteCluster(rig, fault);
});

it('a create in main and a lease renewal each take one call', async () => {
  const cluster = await createCluster(rig, 'calls', { shards: BOTH, settings: { controlLoops: 'none' } });
  const [, , lease] = await addAll(cluster, 'x', 0);
  const callsOf = async (path: string, options: object) => {
    await rig.resetCounts();
    await cluster.json(path, { ...options, isolate: 0 });
    const calls = await rig.trace({
      from: 'worker-0',
      to: new RegExp(`^${cluster.uid}/\\w+/\\d`),
      kind: /^(rpc|call)$/,
    });
    // At this latency a follower may seem nearest. It is then asked for the outcome, beside the proposal.
    return calls
      .filter((call) => !isPing(call) && call.operation !== 'outcome')
      .map(({ operation, to }) => `${operation} ${to.split('/')[1]}`);
  };
  expect(await callsOf(PATHS[0]!, { body: named('y') })).toEqual(['propose main']);
  const body = { ...lease, spec: { holderIdentity: 'a' } };
  expect(await callsOf(`${LEASES}/x`, { method: 'PUT', body })).toEqual(['propose leases']);
});

it('every isolate follows each change of the map of default, and versions only grow', async () => {
  let last = await addAll(rig, 'first');
  for (const [round, flag] of ['--shard=events,leases', '--shard=leases', '--no-shard'].entries()) {
    await command('cluster', 'suspend', 'default');
    await command('cluster', 'update', 'default', flag);
    await command('cluster', 'resume', 'default');
    expect(await groupsOf(rig)).toHaveLength(3 - round);
    for (const isolate of [0, 1, 2]) {
      expect(await statusesOf(rig, last[0]!.metadata.name!, isolate)).toEqual([200, 200, 200]);
      const next = await addAll(rig, `x-${round}-${isolate}`, isolate);
      for (const [i, { metadata }] of next.entries())
        expect(Number(metadata.resourceVersion)).toBeGreaterThan(Number(last[i]!.metadata.resourceVersion));
      last = next;
    }
  }
  expect(await statusesOf(rig, 'first')).toEqual([200, 200, 200]);
});

it('the doctor names the shard of an unreachable replica', async () => {
  await updateCluster(rig, 'default', { suspended: true, shards: ['events'] });
  const { name } = (await updateCluster(rig, 'default', { suspended: false })).status!.shards![0]!;
  onTestFinished(() => rig.configure({ faults: [] }));
  await rig.configure({ faults: [{ kind: 'retryable', to: `default/${name}/3` }] });
  const { stdout } = await gunwale(['doctor', '--kubeconfig', rig.kubeconfig], rig.data).ended;
  expect(stdout).toMatch(new RegExp(`shard ${name} .*cannot reach replica 3`));
});

it('all shards are restored, moved, recovered and erased', async () => {
  await command('cluster', 'create', 'whole', '--shard=events,leases');
  const cluster = await openCluster(rig, 'whole');
  const listed = gunwale(['replicas', '--cluster=whole', '--kubeconfig', rig.operatorKubeconfig], rig.data);
  expect((await listed.ended).stderr).toContain('This is shard main. Pass --shard for the others: events, leases\n');
  const file = join(rig.data, 'whole.snapshot');
  await addAll(cluster, 'saved');
  await command('snapshot', 'save', 'whole', file);
  await addAll(cluster, 'later');
  await command('snapshot', 'restore', 'whole', file);
  expect(await statusesOf(cluster, 'later')).toEqual([404, 404, 404]);

  await updateCluster(rig, 'whole', { locations: ['oc', 'apac', 'me'] });
  await rig.redeploy();
  expect(await groupsOf(cluster)).toEqual(['main 4,5,6', 'events 4,5,6', 'leases 4,5,6']);
  expect(await statusesOf(cluster, 'saved')).toEqual([200, 200, 200]);

  await Promise.all(
    ['main', ...BOTH].flatMap((shard) => [4, 5].map((id) => rig.empty(`${cluster.uid}/${shard}/${id}`))),
  );
  for (const shard of ['main', ...BOTH])
    await command('replicas', 'recover', '--cluster=whole', `--shard=${shard}`, '--yes');
  await expect.poll(() => statusesOf(cluster, 'saved'), EVENTUALLY).toEqual([200, 200, 200]);
  const marker = crypto.randomUUID();
  await addAll(cluster, marker);
  expect(databasesWith(rig, marker)).toBeGreaterThanOrEqual(3);
  await deleteCluster(rig, 'whole');
  expect(databasesWith(rig, marker)).toBe(0);
}, 240_000);
