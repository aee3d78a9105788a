/** What the server lets node hosts do, and what `spec.nodes` does to a cluster. */
import { beforeEach, expect, test } from 'vitest';
import { QUOTAS_PATH } from '../../../src/apiserver/tenants/owner-quota.ts';
import { rootKeysByFingerprint } from '../../../src/cli/backup/keys.ts';
import { restoreCluster } from '../../../src/cli/backup/restore.ts';
import { reconcileNodes } from '../../../src/management/nodes/step.ts';
import { Site } from './backup/support.ts';
import { adminToken, CLUSTERS, Management, manifest, reconcileCluster } from './lifecycle/support.ts';

const HOST = '/clusters/system/gunwale/v1/host';
let site: Management;

const tokenOf = async (user: string): Promise<string> =>
  (await site.call('POST', `${CLUSTERS}/system/kubeconfig`, { user })).body.token;

async function owner(name: string): Promise<string> {
  await site.grant(name, 'create');
  return tokenOf(name);
}

/** A host that reports all that it was given as Ready. */
async function host(name: string, scope: object, capacity = 4, id = `${name}-id`, credential?: string) {
  const request = { name, expirationSeconds: 3600, ...scope };
  const token: string = credential ?? (await site.call('POST', `${CLUSTERS}/system/hosts`, request)).body.token;
  let reports: object[] = [];
  return {
    token,
    async sync(): Promise<Record<string, number>> {
      const { status, body } = await site.call('POST', `${HOST}/sync`, { id, capacity, reports }, token);
      if (status !== 200) throw new Error(body.message);
      const clusters: { name: string; nodes: number }[] = body.clusters;
      reports = clusters.filter(({ nodes }) => nodes > 0).map((one) => ({ ...one, state: 'Ready', message: '' }));
      return Object.fromEntries(clusters.map((one) => [one.name, one.nodes]));
    },
    async join(cluster: string, node = 1) {
      const { uid } = (await site.get(cluster)).metadata;
      return site.call('POST', `${HOST}/token`, { id, cluster, uid, node }, token);
    },
  };
}

const reasonOf = async (cluster: string) => (await site.condition(cluster, 'NodesReady'))?.reason;
const inCluster = (cluster: string, path: string, method = 'GET', body?: object) =>
  site.call(method, `/clusters/${cluster}${path}`, body, 'admin');

beforeEach(async () => {
  site = await Management.start();
  site.steps = { nodes: reconcileNodes };
});

test('a host serves the named owners and clusters, and no other', async () => {
  const [ann, bob] = [await owner('team-ann'), await owner('bob')];
  await site.create('anns', { nodes: 1 }, ann);
  await site.create('bobs', { nodes: 1 }, bob);
  await site.create('named', { nodes: 1 });
  await site.create('operators', { nodes: 1 });
  const machine = await host('one', { owners: ['team-*'], clusters: ['named'] });
  expect(await machine.sync()).toEqual({ anns: 1, named: 1 });
  expect([await reasonOf('anns'), await reasonOf('bobs')]).toEqual(['Starting', 'NoHost']);
  await machine.sync();
  expect(await site.condition('anns', 'NodesReady')).toMatchObject({ status: 'True' });
  const statuses = async (...joins: Promise<{ status: number }>[]) =>
    (await Promise.all(joins)).map(({ status }) => status);
  expect(await statuses(machine.join('anns'), machine.join('anns', 2), machine.join('bobs'))).toEqual([201, 403, 403]);

  await site.change('DELETE', `${CLUSTERS}/named`);
  await site.create('named', { nodes: 1 }, bob);
  expect(await machine.sync()).toEqual({ anns: 1 });
});

test("a local server's own host serves only the operator's clusters", async () => {
  await site.create('bobs', { nodes: 1 }, await owner('bob'));
  await site.create('operators', { nodes: 1 });
  await site.update('default', { nodes: 2 });
  expect(await (await host('', {}, 9, 'id', site.deployment.operatorToken)).sync()).toEqual({
    default: 2,
    operators: 1,
  });
});

test('an owner can neither issue a host credential nor choose a host', async () => {
  const bob = await owner('bob');
  await site.change(
    'POST',
    CLUSTERS,
    { ...manifest('bobs', { nodes: 1 }), status: { nodeHost: { name: 'x', id: 'y' } } },
    bob,
  );
  expect((await site.get('bobs')).status.nodeHost).toBeUndefined();
  const request = { name: 'one', owners: ['*'], expirationSeconds: 60 };
  expect((await site.call('POST', `${CLUSTERS}/system/hosts`, request, bob)).status).toBe(403);
  expect((await site.call('POST', `${CLUSTERS}/bobs/hosts`, request, bob)).status).toBe(400);
});

test('hosts that ask at once never get the same cluster, even with one credential', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  for (const name of names) await site.create(name, { nodes: 1 });
  const first = await host('one', { owners: ['*'] }, 2);
  const hosts = [first, await host('one', {}, 2, 'other-id', first.token), await host('two', { owners: ['*'] }, 2)];
  const plans = await Promise.all(hosts.map((machine) => machine.sync()));
  expect(plans.flatMap(Object.keys).sort()).toEqual(names);
  expect((await hosts[1]!.join(Object.keys(plans[0]!)[0]!)).status).toBe(403);
});

test('running nodes keep their room, and a suspension frees it but keeps the volumes', async () => {
  await site.create('first', { nodes: 2 });
  await site.create('second', { nodes: 2 });
  const machine = await host('one', { owners: ['*'] }, 3);
  expect(await machine.sync()).toEqual({ first: 2 });
  expect((await site.condition('second', 'NodesReady'))?.message).toContain(
    'no node host that serves this cluster has room',
  );

  await site.update('first', { suspended: true });
  expect(await machine.sync()).toEqual({ first: 0, second: 2 });
  expect((await machine.join('first')).status).toBe(403);
  await site.update('first', { suspended: null });
  expect(await machine.sync()).toEqual({ first: 1, second: 2 });
  expect((await site.condition('first', 'NodesReady'))?.message).toContain('room for 1 of its nodes');

  await site.update('second', { nodes: 0 });
  expect(await machine.sync()).toEqual({ first: 2 });
  expect((await site.get('second')).status.nodeHost).toBeUndefined();
});

test('an expired cluster loses its nodes before the controller has run', async () => {
  await site.create('team', { nodes: 1, ttl: '10m' });
  const machine = await host('one', { owners: ['*'] });
  expect(await machine.sync()).toEqual({ team: 1 });
  site.elapsedMs += 601_000;
  expect(await machine.sync()).toEqual({});
});

test('a host is woken by its own clusters only', async () => {
  const bob = await owner('bob');
  const { token } = await host('one', { owners: ['gunwale:operator'] });
  const { revision } = (await site.call('POST', `${HOST}/sync`, { id: 'a', capacity: 1, reports: [] }, token)).body;
  const changes = site.call('GET', `${HOST}/changes?after=${revision}`, undefined, token);
  await site.create('bobs', { nodes: 1 }, bob);
  await site.create('bare');
  const created = await site.call('POST', CLUSTERS, manifest('team', { nodes: 1 }));
  expect((await changes).body).toEqual({ changed: true, revision: Number(created.body.metadata.resourceVersion) });
});

test('a join token makes a node with the rights of its add-ons, which a lower number removes', async () => {
  await site.create('team', { nodes: 2, settings: adminToken('admin') });
  const machine = await host('one', { owners: ['*'] });
  await machine.sync();
  const { token: joinToken } = (await machine.join('team', 2)).body;
  const { token } = (await site.call('POST', '/clusters/team/gunwale/v1/agent/join', { name: 'gunwale-2' }, joinToken))
    .body;
  const asNode = async (path: string) => (await site.call('GET', `/clusters/team${path}`, undefined, token)).status;
  expect([await asNode('/apis/discovery.k8s.io/v1/endpointslices'), await asNode('/api/v1/secrets')]).toEqual([
    200, 403,
  ]);
  expect((await site.get('team')).status.settings.workloadControllers).toBe(true);

  await site.update('team', { nodes: 1 });
  expect([await asNode('/api/v1/nodes'), (await inCluster('team', '/api/v1/nodes')).body.items]).toEqual([401, []]);
});

test("another machine's node keeps its name", async () => {
  await site.create('team', { nodes: 1, settings: adminToken('admin') });
  await inCluster('team', '/api/v1/nodes', 'POST', { metadata: { name: 'gunwale-1' } });
  const machine = await host('one', { owners: ['*'] });
  await machine.sync();
  expect((await machine.join('team')).body.message).toContain('another node is named gunwale-1');
  await site.update('team', { nodes: 0 });
  expect((await inCluster('team', '/api/v1/nodes/gunwale-1')).status).toBe(200);
});

test.for<[object, string]>([
  [{ nodes: 33 }, 'less than or equal to 32'],
  [{ nodes: -1 }, 'greater than or equal to 0'],
  [{ nodes: 1, settings: { simulatedNodes: 1 } }, 'cannot be combined with simulated nodes'],
  [{ nodes: 1, settings: { offline: true } }, 'an offline cluster gets no real nodes'],
])('the spec %j is refused', async ([spec, message]) => {
  await expect(site.create('team', spec)).rejects.toThrow(message);
});

test('replacing a Cluster without the field keeps its nodes', async () => {
  await site.create('team', { nodes: 2 });
  const { resourceVersion } = (await site.get('team')).metadata;
  await site.change('PUT', `${CLUSTERS}/team`, manifest('team', {}, { resourceVersion }));
  expect((await site.get('team')).spec.nodes).toBe(2);
});

test("nodes count in their owner's quota, also those that a clone takes from its source", async () => {
  const bob = await owner('bob');
  const quota = {
    apiVersion: 'tenancy.gunwale.dev/v1',
    kind: 'OwnerQuota',
    metadata: { name: 'default' },
    spec: { nodes: 3 },
  };
  await site.change('POST', `/clusters/system${QUOTAS_PATH}`, quota);
  await site.create('first', { nodes: 2 }, bob);
  await expect(site.create('second', { from: 'first' }, bob)).rejects.toThrow(
    'requested: nodes=2, used: nodes=2, limited: nodes=3',
  );
  await site.create('second', { from: 'first', nodes: 1 }, bob);
  await expect(site.update('second', { nodes: 2 }, bob)).rejects.toThrow('limited: nodes=3');
});

test('a clone of an offline cluster gets no nodes', async () => {
  await site.create('copy', { settings: { offline: true } });
  await site.create('clone', { from: 'copy', nodes: 1 });
  expect(await (await host('one', { owners: ['*'] })).sync()).toEqual({});
  expect(await reasonOf('clone')).toBe('Offline');
});

test("a clone's pods wait for its own nodes, and its volumes are folders", async () => {
  const settings = adminToken('admin');
  await site.create('source', { settings });
  const post = async (path: string, body: object) =>
    expect((await inCluster('source', path, 'POST', body)).status).toBe(201);
  await post('/api/v1/nodes', { metadata: { name: 'machine' } });
  await post('/api/v1/namespaces/default/pods', {
    metadata: { name: 'web' },
    spec: { nodeName: 'machine', containers: [{ name: 'a', image: 'a' }] },
  });
  await post('/apis/storage.k8s.io/v1/storageclasses', {
    metadata: { name: 'disks' },
    provisioner: 'disk.example.com',
  });
  await post('/api/v1/persistentvolumes', {
    metadata: { name: 'disk', annotations: { 'pv.kubernetes.io/provisioned-by': 'disk.example.com' } },
    spec: {
      capacity: { storage: '1Gi' },
      accessModes: ['ReadWriteOnce'],
      csi: { driver: 'disk.example.com', volumeHandle: 'live' },
    },
  });
  await site.create('clone', { from: 'source', nodes: 1, settings });
  const read = async (path: string) => (await inCluster('clone', path)).body;
  expect((await read('/api/v1/nodes')).items).toEqual([]);
  expect((await read('/api/v1/namespaces/default/pods/web')).spec.nodeName).toBeUndefined();
  expect((await read('/apis/storage.k8s.io/v1/storageclasses/disks')).provisioner).toBe('gunwale.dev/local-path');
  const { spec } = await read('/api/v1/persistentvolumes/disk');
  expect([spec.csi, spec.local]).toEqual([undefined, { path: '/var/lib/gunwale-volumes/disk' }]);
});

test('a local server leaves a cluster to the host that was given it', async () => {
  await site.create('staging', { nodes: 1 });
  await site.update('default', { nodes: 1 });
  await host('one', { owners: ['*'] });
  expect(await (await host('', {}, 9, 'id', site.deployment.operatorToken)).sync()).toEqual({ default: 1 });
  expect((await site.condition('staging', 'NodesReady'))?.message).toContain('--user gunwale:node-host:one');
});

test('removing the last node warns, keeps the controllers, and is refused under deletion protection', async () => {
  await site.create('team', { nodes: 2, deletionProtection: true });
  await site.update('team', { nodes: 1 });
  await expect(site.update('team', { nodes: 0, deletionProtection: false })).rejects.toThrow('would erase the volumes');
  await site.update('team', { deletionProtection: false });
  const { headers } = await site.call('PATCH', `${CLUSTERS}/team`, { spec: { nodes: 0 } });
  expect(headers.get('warning')).toContain('all data in their volumes');
  await site.settle();
  expect((await site.get('team')).status.settings.workloadControllers).toBe(true);
});

test('an offline clone takes neither the number nor the Nodes of its source', async () => {
  const settings = adminToken('admin');
  await site.create('source', { nodes: 1, settings });
  const machine = await host('one', { owners: ['*'] });
  await machine.sync();
  await machine.join('source');
  await site.create('clone', { from: 'source', settings: { ...settings, offline: true } });
  const count = async (cluster: string) => (await inCluster(cluster, '/api/v1/nodes')).body.items.length;
  expect([await count('source'), await count('clone'), (await site.get('clone')).spec.nodes]).toEqual([
    1,
    0,
    undefined,
  ]);
});

test.for([false, true])('a backup brings back a node only if its host is not revoked (%s)', async (isRevoked) => {
  const source = await Site.deploy();
  const settle = () => reconcileCluster(source.deployment, 'team', { nodes: reconcileNodes });
  await source.must('POST', CLUSTERS, manifest('team', { nodes: 1 }));
  await settle();
  const credential = await source.must('POST', `${CLUSTERS}/system/hosts`, {
    name: 'one',
    owners: ['*'],
    expirationSeconds: 3600,
  });
  const post = async (path: string, body: object, token: string) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const request = new Request(`https://test${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
    return (await (await source.deployment.fetch(request)).json()) as { token: string; clusters: { uid: string }[] };
  };
  const { clusters } = await post(`${HOST}/sync`, { id: 'a', capacity: 1, reports: [] }, credential.token);
  const join = await post(
    `${HOST}/token`,
    { id: 'a', cluster: 'team', uid: clusters[0]!.uid, node: 1 },
    credential.token,
  );
  const { token } = await post('/clusters/team/gunwale/v1/agent/join', { name: 'gunwale-1' }, join.token);
  const backup = await source.save();
  if (isRevoked) await source.must('DELETE', `${CLUSTERS}/system/credentials?id=${credential.id}`);
  await source.lose('team');
  source.restart();
  await restoreCluster(source.operator, backup, 'team', await rootKeysByFingerprint([source.rootKey]));
  await settle();
  expect(await source.status('/clusters/team/api/v1/nodes', token)).toBe(isRevoked ? 401 : 200);
});
