/** What the server lets a node host do. */
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { awaitChange } from '../../../../src/management/nodes/host-sync.ts';
import { LOCAL_GRANT } from '../../../../src/management/nodes/placement.ts';
import { HOST_WAIT_MS } from '../../../../src/protocol/services/node-host.ts';
import { RBAC, rejected, storeUnchecked } from '../lifecycle/guards/support.ts';
import { adminToken, CLUSTERS, type Management, reconcileCluster } from '../lifecycle/support.ts';
import { beforeWrite, HOST, MockHost, statusesOf, withNodes } from './support.ts';

const NOT_ITS_NODE = rejected(403, 'this host does not run its node');

let m: Management;
beforeAll(async () => {
  m = await withNodes();
});

async function served(name: string, spec: object = {}): Promise<MockHost> {
  await m.create(name, { nodes: 1, settings: adminToken('admin'), ...spec });
  const host = await MockHost.create(m, name, { clusters: [name] });
  expect(await host.sync()).toHaveProperty(name);
  return host;
}

const asAdmin = (cluster: string, method: string, path: string, body?: object) =>
  m.call(method, `/clusters/${cluster}${path}`, body, 'admin');

test('a request for a credential is checked', async () => {
  const request = (scope: object, cluster = 'system') =>
    m.call('POST', `${CLUSTERS}/${cluster}/hosts`, { name: 'one', expirationSeconds: 60, ...scope });
  const cases: [object, number, string][] = [
    [{}, 400, 'name the owners or clusters'],
    [{ owners: ['a*b'] }, 400, 'may have a * only at its end'],
    [{ owners: ['a'.repeat(257)] }, 400, 'owners.0'],
    [{ owners: Array(65).fill('a') }, 400, 'at most 64'],
    [{ clusters: ['absent'] }, 404, '"absent" not found'],
    [{ owners: ['a'], name: '(local)' }, 400, 'name: must be up to 63'],
  ];
  for (const [scope, status, message] of cases) expect(await request(scope)).toMatchObject(rejected(status, message));
  expect(await request({ owners: ['*'] }, 'default')).toMatchObject(rejected(400, 'belong to cluster "system"'));
});

test("a host's credential can do nothing else, and RBAC makes nobody a host", async () => {
  const { token } = await MockHost.create(m, 'idle', { owners: ['nobody'] });
  await m.change('POST', `${RBAC}/clusterrolebindings`, {
    metadata: { name: 'everyone' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'Group', name: 'system:authenticated' }],
  });
  onTestFinished(() => m.change('DELETE', `${RBAC}/clusterrolebindings/everyone`));
  for (const [method, path] of [
    ['GET', CLUSTERS],
    ['GET', '/clusters/system/api/v1/secrets'],
    ['POST', `${CLUSTERS}/default/kubeconfig`],
    ['POST', `${CLUSTERS}/default/nodes`],
    ['POST', `${CLUSTERS}/system/hosts`],
    ['POST', '/clusters/system/gunwale/console/links'],
  ] as const)
    expect((await m.call(method, path, method === 'POST' ? {} : undefined, token)).status, path).toBe(403);
  const statusOf = async (identity: object) =>
    (await m.call('GET', HOST, undefined, (await m.call('POST', `${CLUSTERS}/system/kubeconfig`, identity)).body.token))
      .status;
  const own = (await m.call('GET', HOST, undefined, token)).status;
  expect([own, await statusOf({ user: 'gunwale:operator' }), await statusOf({})]).toEqual([200, 403, 403]);
});

test("a host's reports are bounded", async () => {
  const host = await served('reports');
  const sync = (fields: object) =>
    m.call('POST', `${HOST}/sync`, { id: 'id', capacity: 1, reports: [], ...fields }, host.token);
  expect([(await sync({ capacity: 1_001 })).status, (await sync({ id: 'a'.repeat(65) })).status]).toEqual([400, 400]);
  const { metadata, status } = await m.get('reports');
  await sync({
    reports: [{ uid: metadata.uid, nodes: 1, version: status.version, state: 'Failed', message: 'x'.repeat(9_000) }],
  });
  expect((await m.condition('reports', 'NodesReady'))?.message).toHaveLength(2_000);
});

test('a host gets a token only for a node that it runs', async () => {
  const host = await served('tokens', { ttl: '1h' });
  expect((await host.requestToken('tokens')).status).toBe(201);
  expect(await host.requestToken('tokens', 2)).toMatchObject(NOT_ITS_NODE);
  expect(await host.requestToken('tokens', 1, { uid: 'former' })).toMatchObject(NOT_ITS_NODE);
  expect(await host.requestToken('tokens', 1, { id: 'twin' })).toMatchObject(NOT_ITS_NODE);
  const stored = await m.get('tokens');
  const edits = [
    { spec: { ...stored.spec, suspended: true } },
    { metadata: { ...stored.metadata, annotations: { [OWNER_ANNOTATION]: 'bob' } } },
    { metadata: { ...stored.metadata, deletionTimestamp: '2000-01-01T00:00:00Z' } },
    { metadata: { ...stored.metadata, creationTimestamp: '2000-01-01T00:00:00Z' } },
  ];
  for (const edit of edits) {
    await storeUnchecked(m, 'tokens', (cluster) => Object.assign(cluster, structuredClone({ ...stored, ...edit })));
    expect(await host.requestToken('tokens')).toMatchObject(NOT_ITS_NODE);
    expect((await host.sync()).tokens ?? 0).toBe(0);
  }
  await storeUnchecked(m, 'tokens', (cluster) => Object.assign(cluster, stored));
});

test('a revocation that the cached policy lacks keeps a host from claiming a cluster', async () => {
  await m.create('unclaimed', { nodes: 1 });
  const host = await MockHost.create(m, 'stale', { clusters: ['unclaimed'] });
  const operations = [{ type: 'delete', key: `/gunwale/settings/credentials/${host.credentialId}` } as const];
  await m.deployment.system.keyspace().propose({ conditions: [], operations });
  const { status } = await m.call('POST', `${HOST}/sync`, { id: 'id', capacity: 1, reports: [] }, host.token);
  expect([status, (await m.get('unclaimed')).status.nodeHost]).toEqual([401, undefined]);
});

test('hosts that ask at once do not get the same cluster', async () => {
  await m.create('contested', { nodes: 1 });
  const host = await MockHost.create(m, 'twins', { clusters: ['contested'] });
  let first = {};
  await beforeWrite(m, 'system', async () => (first = await host.sync(1, 'first')));
  expect([await host.sync(1, 'second'), first]).toEqual([{}, { contested: 1 }]);
});

test('a sync gives up if its cluster keeps changing', async () => {
  await m.create('busy', { nodes: 1 });
  const { token } = await MockHost.create(m, 'busy', { clusters: ['busy'] });
  let [changes, isChanging] = [0, false];
  m.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose' || isChanging || changes === 20) return;
    isChanging = true;
    await m.call('PATCH', `${CLUSTERS}/busy`, { metadata: { labels: { change: `${++changes}` } } });
    isChanging = false;
  };
  const { status } = await m.call('POST', `${HOST}/sync`, { id: 'id', capacity: 1, reports: [] }, token);
  m.deployment.storage.intercept = undefined;
  expect([status, changes]).toEqual([409, 5]);
});

test('a wait for changes ends by itself, and reveals no cluster of another owner', async () => {
  const keyspace = m.deployment.system.keyspace();
  const { revision } = await keyspace.get(['/'], { type: 'linearizable' });
  await m.create('foreign', { nodes: 1 }, 'bob');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const watch = vi.spyOn(keyspace, 'watch');
  const waiting = awaitChange(keyspace, LOCAL_GRANT, revision, new AbortController().signal);
  const close = vi.spyOn(await watch.mock.results[0]!.value, 'close');
  await vi.advanceTimersByTimeAsync(HOST_WAIT_MS);
  expect(close).toHaveBeenCalled();
  expect((await waiting).changed).toBe(false);
});

test('an offline cluster gets no token, even before its status says that it is offline', async () => {
  const host = await served('offline');
  const tenant = (await m.deployment.find('offline'))!;
  await tenant.updateSettings((stored) => ({ ...stored, settings: { ...stored.settings, offline: true } }));
  expect(await host.requestToken('offline')).toMatchObject(rejected(409, 'an offline cluster gets no real nodes'));
});

test("a host takes neither another machine's Node nor the owner's StorageClass", async () => {
  const host = await served('shared', { nodes: 2 });
  const classes = '/apis/storage.k8s.io/v1/storageclasses';
  await asAdmin('shared', 'POST', '/api/v1/nodes', { metadata: { name: 'gunwale-1' } });
  await asAdmin('shared', 'POST', classes, { metadata: { name: 'standard' }, provisioner: 'a.b/c' });
  expect(await host.requestToken('shared')).toMatchObject(rejected(409, 'another node is named gunwale-1'));
  await host.startNode('shared', 2);
  expect((await asAdmin('shared', 'GET', `${classes}/standard`)).body.provisioner).toBe('a.b/c');
  await asAdmin('shared', 'DELETE', `${classes}/standard`);
  const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
  await asAdmin('shared', 'POST', classes, { metadata: { name: 'disks', annotations }, provisioner: 'a.b/c' });
  await host.startNode('shared', 2);
  expect((await asAdmin('shared', 'GET', `${classes}/standard`)).status).toBe(404);
  await m.update('shared', { nodes: 0 });
  expect((await asAdmin('shared', 'GET', '/api/v1/nodes')).body.items).toMatchObject([
    { metadata: { name: 'gunwale-1' } },
  ]);
});

test('a lower number ends the credentials of the removed nodes, also after a suspension', async () => {
  const host = await served('shrinking', { nodes: 3 });
  const tokens = [
    await host.startNode('shrinking'),
    await host.startNode('shrinking', 2),
    (await host.requestToken('shrinking', 3)).body.token,
  ];
  await m.update('shrinking', { nodes: 1, suspended: true });
  // The first run only suspends.
  await reconcileCluster(m.deployment, 'shrinking', m.steps);
  await m.update('shrinking', { suspended: false });
  expect(await statusesOf(m, 'shrinking', ...tokens)).toEqual([200, 401, 401]);
  expect((await m.get('shrinking')).status.nodeHost).toEqual({ name: 'shrinking', id: 'id' });
});
