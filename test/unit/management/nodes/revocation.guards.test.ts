/** The revocation of a host ends what its credential has obtained. */
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { CREDENTIALS_PREFIX, credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { rejected } from '../lifecycle/guards/support.ts';
import { adminToken, CLUSTERS, type Management } from '../lifecycle/support.ts';
import {
  beforeWrite,
  HOST,
  idOf,
  join,
  MockHost,
  mockTunnels,
  renew,
  statusesOf,
  withNodes,
  withoutParent,
} from './support.ts';

let m: Management;
let tunnels: ReturnType<typeof mockTunnels>;
let name: string;
let count = 0;

beforeAll(async () => {
  m = await withNodes();
  tunnels = mockTunnels(m);
});
afterEach(async () => {
  m.deployment.storage.intercept = undefined;
  tunnels.isReachable = true;
  vi.useRealTimers();
  vi.restoreAllMocks();
  await m.change('DELETE', `${CLUSTERS}/${name}`);
});

/** A new cluster, a host of the same name, and its first node. */
async function start(spec: object = {}): Promise<{ host: MockHost; node: string }> {
  name = `team-${++count}`;
  await m.create(name, { nodes: 2, settings: adminToken('admin'), ...spec });
  const host = await MockHost.create(m, name, { clusters: [name] });
  const node = await host.startNode(name);
  tunnels.closed.length = 0;
  return { host, node };
}

const revoke = (query: string) => m.call('DELETE', `${CLUSTERS}/system/credentials?${query}`);
const revokeHost = () => revoke(`user=gunwale:node-host:${name}`);
const statuses = (...tokens: string[]) => statusesOf(m, name, ...tokens);
const remaining = async () => (await m.call('GET', `${CLUSTERS}/${name}/credentials`)).body.items;
const reconcile = () => m.deployment.requestReconcile(name).then(() => m.settle());

function pass(ms: number): void {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + ms });
}

test.each(['user', 'id', 'all'])("a revocation by %s ends a host's tokens, nodes, renewals and tunnels", async (by) => {
  const { host, node } = await start();
  const unused = (await host.requestToken(name, 2)).body.token;
  const other = (await m.call('POST', `${CLUSTERS}/${name}/nodes`, {})).body.token;
  pass(61_000);
  const renewed = (await renew(m, name, node)).body.token;
  expect(await statuses(node, renewed, unused)).toEqual([200, 200, 200]);
  const value = { user: `gunwale:node-host:${name}`, id: host.credentialId, all: 'true' }[by];
  const response = await revoke(`${by}=${value}`);
  expect(await statuses(node, renewed, unused, other)).toEqual([401, 401, 401, 200]);
  expect([response.body.nodeCredentials, new Set(tunnels.closed).size]).toEqual([3, 2]);
});

test("replacing a host's credential ends only what the old one obtained", async () => {
  const { host, node } = await start();
  const second = await (await MockHost.create(m, name, { clusters: [name] })).startNode(name, 2);
  pass(61_000);
  const renewed = (await renew(m, name, second)).body.token;
  await revoke(`id=${host.credentialId}`);
  expect(await statuses(node, second, renewed)).toEqual([401, 200, 200]);
});

/** Returns the token of a pod on the node. */
async function podToken(node: string): Promise<string> {
  const namespace = `/clusters/${name}/api/v1/namespaces/default`;
  await m.call('POST', `${namespace}/serviceaccounts`, { metadata: { name: 'app' } }, 'admin');
  const spec = { nodeName: 'gunwale-1', serviceAccountName: 'app', containers: [{ name: 'a', image: 'a' }] };
  const { uid } = (await m.call('POST', `${namespace}/pods`, { metadata: { name: 'a' }, spec }, 'admin')).body.metadata;
  const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'a', uid };
  const request = { spec: { boundObjectRef, expirationSeconds: 10 * 86_400 } };
  return (await m.call('POST', `${namespace}/serviceaccounts/app/token`, request, node)).body.status.token;
}

test('the tokens that a node obtained for its pods end with its host', async () => {
  const token = await podToken((await start({ shards: ['leases'] })).node);
  const binding = {
    metadata: { name: 'app' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'app' }],
  };
  await m.change('POST', `/clusters/${name}/apis/rbac.authorization.k8s.io/v1/clusterrolebindings`, binding, 'admin');
  const create = async (group: string, resource: string) => {
    const path = `/clusters/${name}/${group}/v1/namespaces/default/${resource}`;
    return (await m.call('POST', path, { metadata: { generateName: 'a' } }, token)).status;
  };
  const requests = async () => [
    await create('apis/coordination.k8s.io', 'leases'),
    await create('api', 'configmaps'),
    ...(await statuses(token)),
  ];
  expect(await requests()).toEqual([201, 201, 200]);
  await revokeHost();
  expect(await requests()).toEqual([401, 401, 401]);
});

test("a watch that a pod's token has opened ends with its host", async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const token = await podToken((await start()).node);
  const binding = {
    metadata: { name: 'app' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'app' }],
  };
  await m.change('POST', `/clusters/${name}/apis/rbac.authorization.k8s.io/v1/clusterrolebindings`, binding, 'admin');
  const secrets = `/clusters/${name}/api/v1/namespaces/default/secrets`;
  const watch = (await m.fetch('GET', `${secrets}?watch=1`, undefined, token)).body!.getReader();
  const eventOf = async (secret: string): Promise<string> => {
    await m.change('POST', secrets, { metadata: { name: secret } }, 'admin');
    return new TextDecoder().decode((await watch.read()).value);
  };
  expect(await eventOf('before')).toContain('"before"');
  expect((await renew(m, name, token)).status).toBe(403);
  await revokeHost();
  expect(await eventOf('after')).toBe('');
});

test("a node and its pods' tokens expire with the host's credential", async () => {
  const { node } = await start();
  const token = await podToken(node);
  pass(86_000_000);
  const renewed = (await renew(m, name, node)).body.token;
  expect(await statuses(renewed, token)).toEqual([200, 200]);
  pass(500_000);
  expect(await statuses(node, renewed, token)).toEqual([401, 401, 401]);
});

async function revokeWhileCutOff(query: string): Promise<void> {
  vi.spyOn(console, 'error').mockReturnValue();
  const { uid } = (await m.deployment.find(name))!.ref;
  m.deployment.storage.intercept = (shard, method) => {
    if (shard === uid && method === 'propose') throw new UnavailableError('cut off');
  };
  expect(await revoke(query)).toMatchObject(rejected(503, `repeat this request: ${name}`));
  m.deployment.storage.intercept = undefined;
}

test.each(['a repeated request', 'the controller'])('%s finishes a revocation that failed partway', async (by) => {
  const { host, node } = await start();
  await m.settle();
  await revokeWhileCutOff(`id=${host.credentialId}`);
  expect(await statuses(node)).toEqual([200]);
  await (by === 'the controller' ? m.settle() : revoke(`id=${host.credentialId}`));
  expect(await statuses(node)).toEqual([401]);
});

test('a revocation fails until the tunnels are closed', async () => {
  const { node } = await start();
  vi.spyOn(console, 'error').mockReturnValue();
  tunnels.isReachable = false;
  expect([(await revokeHost()).status, ...(await statuses(node))]).toEqual([503, 401]);
  tunnels.isReachable = true;
  expect([(await revokeHost()).status, tunnels.closed.length]).toEqual([200, 2]);
});

test.each(['join', 'renewal'])('a %s that commits during the revocation ends too', async (kind) => {
  const { host, node } = await start();
  const unused = (await host.requestToken(name, 2)).body.token;
  pass(61_000);
  let token = '';
  await beforeWrite(m, name, async () => {
    ({ token } = (await (kind === 'join' ? join(m, name, 'gunwale-2', unused) : renew(m, name, node))).body);
    await withoutParent(m, name, token);
  });
  await revokeHost();
  expect([token, await remaining()]).toEqual([expect.stringMatching(/^gunwale-user-/), []]);
});

test('a join token that is stored after the revocation is withdrawn', async () => {
  const { host } = await start();
  await beforeWrite(m, name, revokeHost);
  expect([(await host.requestToken(name)).status, await remaining()]).toEqual([401, []]);
});

test('a suspended cluster does not keep its nodes, and a clone never has them', async () => {
  const { node } = await start();
  await m.create('clone', { from: name });
  expect(await statusesOf(m, 'clone', node)).toEqual([401]);
  await m.update(name, { suspended: true });
  await revokeHost();
  expect(await remaining()).toEqual([]);
});

test('the controller ends the credentials that a backup brings back, also without spec.nodes', async () => {
  const { node } = await start();
  const keyspace = (await m.deployment.find(name))!.keyspace();
  const { records } = await keyspace.list({
    prefix: CREDENTIALS_PREFIX,
    limit: 0,
    consistency: { type: 'linearizable' },
  });
  await revokeHost();
  await m.update(name, { nodes: 0 });
  await keyspace.propose({ conditions: [], operations: records.map((record) => ({ type: 'put', ...record })) });
  expect(await remaining()).toMatchObject([{ id: idOf(node) }]);
  await reconcile();
  expect(await remaining()).toEqual([]);
});

test('a host loses its nodes in a cluster that passes to an owner whom it does not serve', async () => {
  const { node } = await start();
  await m.change('PATCH', `${CLUSTERS}/${name}`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } });
  expect(await statuses(node)).toEqual([401]);
});

test('a credential of 0.4.0 keeps working, and ends with any credential of its host', async () => {
  const { node } = await start();
  await withoutParent(m, name, node);
  const second = await MockHost.create(m, name, { clusters: [name] });
  await reconcile();
  expect(await statuses(node)).toEqual([200]);
  await revoke(`id=${second.credentialId}`);
  expect(await statuses(node)).toEqual([401]);
});

test('a credential whose host 0.4.0 revoked ends, although the host has a newer one', async () => {
  const { host, node } = await start();
  await withoutParent(m, name, node);
  const operations = [{ type: 'delete', key: credentialKey(host.credentialId) } as const];
  await m.deployment.system.keyspace().propose({ conditions: [], operations });
  m.elapsedMs += 600_000;
  await MockHost.create(m, name, { clusters: [name] });
  await reconcile();
  expect(await statuses(node)).toEqual([401]);
});

test('a revocation that the cached policy lacks gives a host no join token', async () => {
  const { host } = await start();
  await host.sync();
  const { uid } = (await m.get(name)).metadata;
  const operations = [{ type: 'delete', key: credentialKey(host.credentialId) } as const];
  await m.deployment.system.keyspace().propose({ conditions: [], operations });
  const response = await m.call('POST', `${HOST}/token`, { id: 'id', cluster: name, uid, node: 2 }, host.token);
  expect([response.status, (await remaining()).length]).toEqual([401, 1]);
});
