import { readFileSync } from 'node:fs';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { CLUSTERS_PATH, type ClusterObject, TENANCY_VERSION } from '../../src/apiserver/tenants/cluster-resource.ts';
import { tenantUidOf } from '../../src/protocol/groups/placement.ts';
import { serve } from '../e2e/auth/peers.ts';
import { authority } from '../support/authority.ts';
import { type Rig, startRig } from './rig/rig.ts';
import {
  awaitCluster,
  type ClusterClient,
  clusterClient,
  createCluster,
  deleteCluster,
  systemOf,
} from './rig/support/tenants.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const EVENTUALLY = { timeout: 90_000, interval: 100 };

let rig: Rig;
let system: ClusterClient;
beforeAll(async () => {
  rig = await startRig();
  system = systemOf(rig);
});
afterAll(() => rig.stop());

const manifest = (name: string, spec?: object): object => ({
  apiVersion: TENANCY_VERSION,
  kind: 'Cluster',
  metadata: { name },
  spec,
});

async function statusOf(client: ClusterClient, ...request: Parameters<ClusterClient['fetch']>): Promise<number> {
  const response = await client.fetch(...request);
  await response.text();
  return response.status;
}

const untilGone = (name: string): Promise<void> =>
  expect.poll(() => statusOf(system, `${CLUSTERS_PATH}/${name}`), EVENTUALLY).toBe(404);

test('a cluster takes a pod at once, reports its size, and its deletion ends watches and purges every object', async () => {
  const cluster = await createCluster(rig, 'a', { settings: { simulatedNodes: 1 } });
  await cluster.json(`${NAMESPACE}/pods`, {
    body: { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } },
  });
  const { status } = await awaitCluster(rig, 'a', (object) => object.status?.sizeBytes !== undefined);
  for (const name of ['x', 'y', 'z'])
    await cluster.json(`${NAMESPACE}/configmaps`, { body: { metadata: { name }, data: { a: name.repeat(900_000) } } });
  await awaitCluster(rig, 'a', (object) => object.status!.sizeBytes! > status!.sizeBytes! + 1_000_000);

  // The controllers get a standby as soon as they have an alarm, which a slow run also gives them.
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } };
  await cluster.json('/apis/batch/v1/namespaces/default/cronjobs', {
    body: { metadata: { name: 'later' }, spec: { schedule: '0 0 29 2 *', jobTemplate: { spec: { template } } } },
  });
  const objects = () => rig.objects().flatMap(({ name }) => (name.includes(cluster.uid) ? [name] : []));
  await expect.poll(objects, EVENTUALLY).toContain(`${cluster.uid}@weur`);

  const watch = await cluster.fetch(`${NAMESPACE}/pods?watch=1`);
  await rig.resetCounts();
  await deleteCluster(rig, 'a');
  await watch.text();
  for (const isolate of [0, 1, 2]) expect(await statusOf(cluster, `${NAMESPACE}/pods`, { isolate })).toBe(404);
  const purged = (await rig.trace({ operation: /purge/ })).map(({ to }) => to);
  const suffixes = ['', '/main/1', '/main/2', '/main/3', '/telemetry', '@wnam', '@enam', '@weur'];
  expect(purged).toEqual(expect.arrayContaining(suffixes.map((suffix) => cluster.uid + suffix)));
  expect(new Set(purged)).toEqual(new Set(objects()));
});

test('the size of default follows when its control loops have work', async () => {
  const { status } = await awaitCluster(rig, 'default');
  for (const name of ['x', 'y', 'z'])
    await rig.json(`${NAMESPACE}/configmaps`, { body: { metadata: { name }, data: { a: name.repeat(900_000) } } });
  await rig.json('/api/v1/namespaces', { body: { metadata: { name: 'work' } } });
  const size = async (): Promise<number> => (await awaitCluster(rig, 'default')).status!.sizeBytes ?? 0;
  await expect.poll(size, EVENTUALLY).toBeGreaterThan((status!.sizeBytes ?? 0) + 1_000_000);
});

test('listing calls no replica of a tenant, and a TTL fires after every object has restarted', async () => {
  const created = await system.json<ClusterObject>(CLUSTERS_PATH, { body: manifest('brief', { ttl: '1h' }) });
  await awaitCluster(rig, 'brief');
  await rig.resetCounts();
  await system.json(CLUSTERS_PATH);
  expect(await rig.trace({ from: /^worker/, to: new RegExp(tenantUidOf(created.metadata.uid!)) })).toEqual([]);

  const age = Math.ceil((Date.now() - Date.parse(created.metadata.creationTimestamp!)) / 1000);
  const path = `${CLUSTERS_PATH}/brief`;
  await system.json(path, { method: 'PATCH', body: { spec: { ttl: `${age + 3}s` } } });
  const observed = async (): Promise<number | undefined> =>
    (await (await system.fetch(path)).json<ClusterObject>()).status?.observedGeneration;
  await expect.poll(observed, EVENTUALLY).not.toBe(1);
  await rig.restart();
  await untilGone('brief');
});

test('a deletion reports an unreachable replica, blocks nobody, and ends when the replica is back', async () => {
  const { uid } = await createCluster(rig, 'stuck');
  await rig.configure({ faults: [{ kind: 'retryable', to: `${uid}/main/3` }] });
  await system.json(`${CLUSTERS_PATH}/stuck`, { method: 'DELETE' });
  await awaitCluster(rig, 'stuck', ({ status }) =>
    status!.conditions!.some(({ message }) => message.includes('replica 3')),
  );
  await createCluster(rig, 'other', { replicas: 1 });
  await rig.configure({ faults: [] });
  await untilGone('stuck');
});

/** Applies the documented example with a loopback issuer in place of GitHub. Returns a function that signs in. */
async function applyRecipe(): Promise<(repository: string, id: string) => Promise<ClusterClient>> {
  const [ca, { privateKey, publicKey }] = await Promise.all([authority('issuer'), generateKeyPair('ES256')]);
  const keys = [await exportJWK(publicKey)];
  const issuer = await serve(ca, ({ url }, response) => {
    response.end(JSON.stringify(url === '/keys' ? { keys } : { issuer: issuer.url, jwks_uri: `${issuer.url}/keys` }));
  });
  onTestFinished(issuer.close);
  const objects = parseAllDocuments(readFileSync('docs/examples/ci-clusters.yaml', 'utf8')).map((document) =>
    document.toJS(),
  );
  Object.assign(objects[0].spec.settings.authentication.jwt[0].issuer, {
    url: issuer.url,
    certificateAuthority: ca.certificate,
  });
  for (const body of objects) {
    const path = `/apis/${body.apiVersion}/${body.kind.toLowerCase()}s/${body.metadata.name}?fieldManager=kubectl`;
    await system.json(path, { method: 'PATCH', headers: { 'content-type': 'application/apply-patch+yaml' }, body });
  }
  await awaitCluster(rig, 'system');
  return async (repository, id) => {
    const claims = { iss: issuer.url, aud: 'gunwale', repository, repository_owner: repository.split('/')[0] };
    const token = await new SignJWT({ ...claims, repository_id: id })
      .setProtectedHeader({ alg: 'ES256' })
      .setExpirationTime('1h')
      .sign(privateKey);
    return clusterClient(rig, 'system', token);
  };
}

test('a CI identity creates, uses and deletes only its own clusters', async () => {
  const signIn = await applyRecipe();
  const [web, api] = [await signIn('my-org/web', '7'), await signIn('my-org/api', '8')];
  const path = `${CLUSTERS_PATH}/pr-7-1`;
  expect(await statusOf(await signIn('elsewhere/web', '9'), CLUSTERS_PATH)).toBe(401);
  expect(await statusOf(api, CLUSTERS_PATH, { body: manifest('pr-7-1', {}) })).toBe(403);
  await web.json(CLUSTERS_PATH, { body: manifest('pr-7-1', { settings: { staticTokens: 'secret,user,' } }) });
  await awaitCluster(rig, 'pr-7-1');
  const { token } = await web.json<{ token: string }>(`${path}/kubeconfig`, { body: {} });
  expect(await statusOf(clusterClient(rig, 'pr-7-1', token), NAMESPACE)).toBe(200);

  expect(await web.json(CLUSTERS_PATH)).toMatchObject({ items: [{ metadata: { name: 'pr-7-1' } }] });
  expect(await api.json(CLUSTERS_PATH)).toMatchObject({ items: [] });
  for (const method of ['GET', 'DELETE']) expect(await statusOf(api, path, { method })).toBe(403);
  expect(await statusOf(api, `${path}/kubeconfig`, { body: {} })).toBe(403);

  await web.json(path, { method: 'DELETE' });
  await untilGone('pr-7-1');
  expect(await statusOf(web, path)).toBe(404);
});
