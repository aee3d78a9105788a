/** Join tokens, and what the routes of agents accept. */
import { generateKeyPairSync } from 'node:crypto';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { Tunnels } from '../../../../src/apiserver/nodes/tunnel.ts';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import { credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { agentKey } from '../../../../src/apiserver/policy/node-agents.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { replaceTunnel } from '../../../../src/management/nodes/store.ts';
import { AGENT_PATH, TUNNEL_PROTOCOL } from '../../../../src/protocol/services/tunnel.ts';
import { putJson } from '../../../../src/protocol/storage/json-record.ts';
import { type Operation, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { rejected } from '../lifecycle/guards/support.ts';
import { adminToken, CLUSTERS, Management } from '../lifecycle/support.ts';
import { beforeWrite, idOf, join, mockTunnels, renew, statusesOf } from './support.ts';

const NODES = `${CLUSTERS}/a/nodes`;
const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  .publicKey.export({ type: 'spki', format: 'der' })
  .toString('base64');

let m: Management;
let tenant: Tenant;
let tunnels: ReturnType<typeof mockTunnels>;

beforeAll(async () => {
  m = await Management.start();
  tunnels = mockTunnels(m);
  await m.create('a', { settings: adminToken('admin') });
  tenant = (await m.deployment.find('a'))!;
});
afterEach(() => {
  m.deployment.storage.intercept = undefined;
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const joinToken = async (request: object = {}): Promise<string> => (await m.call('POST', NODES, request)).body.token;
const joined = async (name: string, request?: object): Promise<string> =>
  (await join(m, 'a', name, await joinToken(request))).body.token;
const revoke = (token: string) => m.call('DELETE', `${CLUSTERS}/a/credentials?id=${idOf(token)}`);
const write = (operations: Operation[]) => tenant.keyspace().propose({ conditions: [], operations });
const agentOf = async (name: string) => (await currentPolicy(tenant.ref.uid, tenant.view())).agents.get(name)!;
const closed = (tunnel: string) => tunnels.closed.filter((name) => name.includes(tunnel)).length;
const settings = (token: string) => m.call('POST', `/clusters/a${AGENT_PATH}/settings`, { publicKey }, token);

test('a request for a join token is checked', async () => {
  expect(await m.call('POST', `${CLUSTERS}/system/nodes`, {})).toMatchObject(rejected(400, 'takes no nodes'));
  expect(await m.call('POST', NODES, { credentialSeconds: 1e9 })).toMatchObject(rejected(400, '3650 days'));
  expect(await m.call('POST', NODES, { groups: ['system:masters'] })).toMatchObject(rejected(400, 'unknown field'));
  expect(await m.call('DELETE', `${NODES}?node=a&node=b`)).toMatchObject(rejected(400, 'select one node'));
  expect((await m.call('PUT', `${NODES}?node=absent`, { serviceTraffic: true })).status).toBe(404);
});

test('a token joins only under a valid name that it may have', async () => {
  const [bound, free] = [await joinToken({ node: 'bound' }), await joinToken()];
  await joined('taken');
  await m.call('POST', '/clusters/a/api/v1/nodes', { metadata: { name: 'machine' } }, 'admin');
  expect(await join(m, 'a', 'other', bound)).toMatchObject(rejected(403, 'the token is for node "bound"'));
  for (const name of ['taken', 'machine'])
    expect(await join(m, 'a', name, free)).toMatchObject(rejected(409, 'the name is taken'));
  expect(await join(m, 'a', '../a', free)).toMatchObject(rejected(400, 'must be a node name'));
  expect(await join(m, 'a', 'simulated-0', free)).toMatchObject(rejected(400, 'reserved'));
  expect((await join(m, 'a', 'bound', bound)).status).toBe(201);
});

test('a token joins one node, however many ask at once', async () => {
  const token = await joinToken();
  const responses = await Promise.all(['once-1', 'once-2'].map((name) => join(m, 'a', name, token)));
  expect(responses.map(({ status }) => status).sort()).toEqual([201, 401]);
});

test("joining again ends the node's earlier credential and tunnels", async () => {
  const first = await joined('again');
  const { tunnel } = await agentOf('again');
  const tokens = [first, await joined('again', { node: 'again' })];
  expect([await statusesOf(m, 'a', ...tokens), closed(tunnel)]).toEqual([[401, 200], 2]);
});

test('each route takes only its own kind of credential', async () => {
  const [token, node] = [await joinToken(), await joined('kinds')];
  expect(await join(m, 'a', 'b', node)).toMatchObject(rejected(403, 'not a join token'));
  for (const other of [token, 'admin'])
    for (const response of [await renew(m, 'a', other), await settings(other)])
      expect(response).toMatchObject(rejected(403, "not the credential of a node's agent"));
  expect((await m.call('GET', '/clusters/a/api/v1/nodes', undefined, token)).status).toBe(403);
  expect((await m.call('POST', '/clusters/a/gunwale/console/links', {}, node)).status).toBe(403);
});

test('only a node that is marked for Service traffic gets a certificate of the front proxy', async () => {
  const nodes = [await joined('plain'), await joined('marked', { serviceTraffic: true })];
  const bodies = await Promise.all(nodes.map(async (node) => (await settings(node)).body));
  expect(bodies.map(({ proxyCertificate }) => typeof proxyCertificate)).toEqual(['undefined', 'string']);
});

test('a revocation that the cached policy lacks opens no tunnel and signs nothing', async () => {
  const fetch = vi.spyOn(Tunnels.prototype, 'fetch');
  const headers = { upgrade: 'websocket', connection: 'upgrade', 'sec-websocket-protocol': TUNNEL_PROTOCOL };
  const connect = (token: string) => m.call('GET', `/clusters/a${AGENT_PATH}/tunnel`, undefined, token, headers);
  const live = await joined('live');
  expect(await connect(live)).toMatchObject(rejected(400, 'no call of this node waits'));
  for (const [name, request] of Object.entries({ connect, settings })) {
    const node = await joined(name);
    await statusesOf(m, 'a', node);
    await write([{ type: 'delete', key: credentialKey(idOf(node)) }]);
    fetch.mockClear();
    const sign = vi.spyOn(crypto.subtle, 'sign');
    expect([(await request(node)).status, fetch.mock.calls, sign.mock.calls]).toEqual([401, [], []]);
    sign.mockRestore();
  }
});

/** Returns the status of a request for certificates whose body arrives only after `meanwhile`. */
async function settingsAfter(token: string, meanwhile: () => unknown): Promise<number> {
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    await meanwhile();
    controller.enqueue(new TextEncoder().encode(JSON.stringify({ publicKey })));
    controller.close();
  };
  const body = new ReadableStream({ pull }, { highWaterMark: 0 });
  const init = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body, duplex: 'half' };
  return (await m.deployment.fetch(new Request(`https://test/clusters/a${AGENT_PATH}/settings`, init))).status;
}

test('a node that holds its body back gets no certificates after its revocation or expiry', async () => {
  const [revoked, expired] = [await joined('revoked'), await joined('expired', { credentialSeconds: 3_600 })];
  expect(await settingsAfter(revoked, () => undefined)).toBe(200);
  expect(await settingsAfter(revoked, () => revoke(revoked))).toBe(401);
  expect(await settingsAfter(expired, () => vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_601_000 }))).toBe(
    401,
  );
});

test("an agent's request returns the memory of its body", async () => {
  const [node, reserve] = [await joined('memory'), vi.spyOn(isolateMemory, 'reserve')];
  const before = isolateMemory.usage.reserved;
  const body = { publicKey, padding: 'a'.repeat(8_000) };
  const { status } = await m.call('POST', `/clusters/a${AGENT_PATH}/settings`, body, node);
  expect([status, reserve.mock.calls.length, isolateMemory.usage.reserved]).toEqual([200, 1, before]);
});

test('a renewal that loses the race with a revocation gets nothing', async () => {
  const node = await joined('late');
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 61_000 });
  await beforeWrite(m, 'a', () => revoke(node));
  expect((await renew(m, 'a', node)).status).toBe(401);
});

test('a node that joins during the revocation of its token ends too, with its tunnels', async () => {
  const token = await joinToken();
  let node = '';
  await beforeWrite(m, 'a', async () => (node = (await join(m, 'a', 'racing', token)).body.token));
  await revoke(token);
  expect([node.length > 0, await statusesOf(m, 'a', node), closed((await agentOf('racing')).tunnel)]).toEqual([
    true,
    [401],
    2,
  ]);
});

test('revoking a node ends its join tokens too', async () => {
  const tokens = [await joined('ended'), await joinToken({ node: 'ended' }), await joinToken()];
  await m.call('DELETE', `${NODES}?node=ended`);
  expect(await statusesOf(m, 'a', ...tokens)).toEqual([401, 401, 200]);
});

test('a revocation that fails after its write still closes the tunnels', async () => {
  const node = await joined('partway');
  const { tunnel } = await agentOf('partway');
  let hasWritten = false;
  m.deployment.storage.intercept = (uid, method) => {
    if (uid === tenant.ref.uid && hasWritten) throw new UnavailableError('cut off');
    hasWritten ||= uid === tenant.ref.uid && method === 'propose';
  };
  expect([(await revoke(node)).status, closed(tunnel)]).toEqual([500, 2]);
});

test("a node's Tunnel object is replaced once a minute at most, and only the current one", async () => {
  await joined('moving');
  const first = await agentOf('moving');
  const base = { config: await tenant.config(), keyspace: tenant.view(), tunnels: new Tunnels({}, 'a') };
  const at = (seconds: number) => ({ ...base, now: new Date(Date.parse(first.joinedAt) + seconds * 1000) });
  const second = await replaceTunnel(at(0), first);
  await expect(replaceTunnel(at(59), second)).rejects.toThrow('cannot be reached');
  await expect(replaceTunnel(at(60), first)).rejects.toThrow('cannot be reached');
  expect((await replaceTunnel(at(60), second)).replaced?.tunnel).toBe(second.tunnel);
});

test('a cluster has at most 1,000 agents', async () => {
  await m.create('full');
  const { token } = (await m.call('POST', `${CLUSTERS}/full/nodes`, {})).body;
  const operations = Array.from({ length: 1_000 }, (_, i) => [
    putJson(agentKey(`n${i}`), { name: `n${i}`, tunnel: 'x' }),
    putJson(credentialKey(`${i}`), { id: `${i}`, node: `n${i}`, groups: [], expiresAt: '2999-01-01' }),
  ]).flat();
  await (await m.deployment.find('full'))!.keyspace().propose({ conditions: [], operations });
  expect(await join(m, 'full', 'extra', token)).toMatchObject(rejected(403, 'maximum of 1000 agents'));
});
