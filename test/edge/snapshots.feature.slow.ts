import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CoreV1Api, KubeConfig, makeInformer } from '@kubernetes/client-node';
import { afterAll, expect, it } from 'vitest';
import { clusterPath, systemClient } from '../../src/cli/shared/management.ts';
import { fromReplica } from '../../src/cli/snapshot/from-replica.ts';
import { restoreSnapshot } from '../../src/cli/snapshot/restore.ts';
import { saveSnapshot } from '../../src/cli/snapshot/save.ts';
import { download, openSnapshot } from '../../src/cli/snapshot/source.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import type { ScheduledSnapshot } from '../../src/management/snapshots/bucket.ts';
import { startRig } from './rig/rig.ts';
import { awaitCluster, type ClusterClient, createCluster, updateCluster } from './rig/support/tenants.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const EVENTUALLY = { timeout: 90_000 };
const ISOLATES = [0, 1, 2];

const rig = await startRig({ bucket: true });
afterAll(() => rig.stop());
const system = systemClient({ kubeconfig: rig.operatorKubeconfig });
const source = await createCluster(rig, 'source');
const file = join(rig.data, 'source.snapshot');

const addSecret = (cluster: ClusterClient, name: string, text = name): Promise<KubeObject> =>
  cluster.json(SECRETS, { body: { metadata: { name }, stringData: { text } } });

async function namesIn(cluster: ClusterClient, isolate?: number): Promise<(string | undefined)[]> {
  return (await cluster.json<{ items: KubeObject[] }>(SECRETS, { isolate })).items.map(({ metadata }) => metadata.name);
}

await addSecret(source, 'saved');
await saveSnapshot(download(system, 'source'), file, {});

it('restores another cluster: watches get 410 and an informer recovers', async () => {
  const { resourceVersion } = (await addSecret(rig, 'replaced')).metadata;
  const config = new KubeConfig();
  config.loadFromString(readFileSync(rig.kubeconfig, 'utf8'));
  const informer = makeInformer(config, SECRETS, () =>
    config.makeApiClient(CoreV1Api).listNamespacedSecret({ namespace: 'default' }),
  );
  // Unlike client-go, this client leaves retries to its user.
  informer.on('error', () => running && setTimeout(() => informer.start(), 100));
  let running = true;
  await informer.start();
  const watchAll = () =>
    Promise.all(
      ISOLATES.map((isolate) => rig.fetch(`${SECRETS}?watch&resourceVersion=${resourceVersion}`, { isolate })),
    );
  const open = await watchAll();

  await restoreSnapshot(system, 'default', await openSnapshot(file, {}));
  for (const watch of [...open, ...(await watchAll())])
    expect(await watch.json()).toMatchObject({ type: 'ERROR', object: { code: 410 } });
  for (const isolate of ISOLATES) expect(await namesIn(rig, isolate)).toEqual(['saved']);
  await addSecret(rig, 'then');
  await expect.poll(() => informer.list().map(({ metadata }) => metadata?.name), EVENTUALLY).toEqual(['saved', 'then']);
  running = false;
  await informer.stop();
});

it('applies the restored policy in every isolate, and keeps revocations', async () => {
  const issue = (body: object) =>
    system.json<{ id: string; token: string }>('POST', clusterPath('source', 'kubeconfig'), body);
  const [revoked, reader] = [await issue({}), await issue({ user: 'reader' })];
  await saveSnapshot(download(system, 'source'), file, {});
  await system.json('DELETE', `${clusterPath('source', 'credentials')}?id=${revoked.id}`);
  await source.json('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    body: {
      metadata: { name: 'reader' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'User', name: 'reader' }],
    },
  });
  const statuses = ({ token }: typeof reader) =>
    Promise.all(ISOLATES.map(async (isolate) => (await source.fetch(SECRETS, { token, isolate })).status));
  expect(await statuses(reader)).toEqual([200, 200, 200]);
  await restoreSnapshot(system, 'source', await openSnapshot(file, {}));
  expect(await statuses(reader)).toEqual([403, 403, 403]);
  expect(await statuses(revoked)).toEqual([401, 401, 401]);
});

it('saves the same objects from a follower as from the group', async () => {
  const [fromGroup, fromOne] = [`${file}.group`, `${file}.replica`];
  await saveSnapshot(download(system, 'source'), fromGroup, {});
  await saveSnapshot(fromReplica(system, 'source', '3'), fromOne, {});
  const objects = (path: string): string[] => readFileSync(path, 'utf8').split('\n').slice(1, -2);
  expect(objects(fromOne)).toEqual(objects(fromGroup));
  await expect(saveSnapshot(fromReplica(system, 'source', '9'), fromOne, {})).rejects.toThrow('with data: 1, 2, 3');
});

it('clones a cluster with new keys', async () => {
  const accounts = '/api/v1/namespaces/default/serviceaccounts';
  await source.json(accounts, { body: { metadata: { name: 'app' } } });
  const { status } = await source.json<{ status: { token: string } }>(`${accounts}/app/token`, { body: {} });
  const clone = await createCluster(rig, 'clone', { from: 'source' });
  expect(await clone.json(`${SECRETS}/saved`)).toMatchObject({ data: { text: btoa('saved') } });
  for (const token of [source.token, status.token]) {
    expect((await source.fetch('/api', { token })).status).toBe(200);
    expect((await clone.fetch('/api', { token })).status).toBe(401);
  }
});

it('saves changed clusters to R2 in parts, keeps the newest, and restores one', async () => {
  const list = async () =>
    (await system.json<{ items: ScheduledSnapshot[] }>('GET', clusterPath('source', 'snapshots'))).items;
  const savedWith = ({ metadata }: KubeObject) =>
    awaitCluster(
      rig,
      'source',
      ({ status }) => Number(status?.lastSnapshot?.revision) >= Number(metadata.resourceVersion),
    );
  await updateCluster(rig, 'source', { snapshots: { interval: '1h', retain: 1 } });
  expect(await list()).toHaveLength(1);
  for (const name of 'abc') await addSecret(source, name, name.repeat(1e6));
  const last = await addSecret(source, 'd');
  await updateCluster(rig, 'source', { snapshots: { interval: '1s' } });
  await savedWith(last);
  const kept = await list();
  expect(kept.map(({ sizeBytes }) => sizeBytes > 5 << 20)).toEqual([true]);

  await rig.resetCounts();
  const calls = async () =>
    (await rig.trace({})).filter(
      ({ from, to }) => (from === source.uid || from.startsWith('system')) && to.startsWith(source.uid),
    );
  await expect
    .poll(async () => (await calls()).filter(({ operation }) => operation === 'peekget').length, EVENTUALLY)
    .toBeGreaterThan(1);
  expect((await calls()).filter(({ operation }) => ['get', 'list', 'propose'].includes(operation))).toEqual([]);
  expect(await list()).toEqual(kept);

  await restoreSnapshot(system, 'default', download(system, 'source', kept[0]!.name));
  expect(await namesIn(rig)).toEqual([...'abcd', 'saved']);
});
