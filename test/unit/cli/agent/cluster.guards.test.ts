import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { kubernetesEndpoint, rootCA } from '../../../../src/apiserver/config/agents.ts';
import { agentSettings } from '../../../../src/apiserver/nodes/certificates.ts';
import { clusterOutbound } from '../../../../src/apiserver/nodes/outbound.ts';
import { Tunnels } from '../../../../src/apiserver/nodes/tunnel.ts';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import type { NodeAgent } from '../../../../src/apiserver/policy/node-agents.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { servingCertificateOf } from '../../../../src/cli/agent/identity.ts';
import { issueCredential, listCredentials, revokeCredentials } from '../../../../src/management/credentials/store.ts';
import { join, listNodes, renew } from '../../../../src/management/nodes/store.ts';
import { rotations } from '../../../../src/management/rotation/keys.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';

const HOUR_MS = 3_600_000;
const AGENT: NodeAgent = { name: 'one', tunnel: 'x', serviceTraffic: true, joinedAt: '' };
const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  .publicKey.export({ type: 'spki', format: 'der' })
  .toString('base64');

async function cluster(settings: Record<string, unknown> = {}, name = 'team') {
  const tenant = await (await memoryDeployment()).create(name, settings);
  await tenant.updateSettings((stored) => ({ ...stored, nodeAgents: true }));
  const disconnected: string[] = [];
  const tunnels = new Tunnels({}, tenant.ref.uid);
  const closed = new Set<string>();
  tunnels.fetch = async ({ name, tunnel }, path) => {
    // A node counts once both of its tunnels are closed.
    const id = tunnel.replace('-applications', '');
    if (path.startsWith('disconnect') && closed.delete(id)) disconnected.push(name);
    else if (path.startsWith('disconnect')) closed.add(id);
    return Response.json({ connected: !disconnected.includes(name), calls: 0 });
  };
  const store = async (now: Date) => ({ config: await tenant.config(), keyspace: tenant.view(), tunnels, now });
  const policy = () => currentPolicy(tenant.ref.uid, tenant.view());
  const credentialsOf = async (node: string) =>
    [...(await policy()).credentials.values()]
      .filter((one) => one.node === node)
      .sort((a, b) => a.revision - b.revision);
  async function joinAs(node: string, now = new Date()) {
    const grant = { serviceTraffic: true, credentialSeconds: 36_000 };
    const times = { issuedAt: now.toISOString(), expiresAt: new Date(now.getTime() + HOUR_MS).toISOString() };
    const { id } = await issueCredential(
      tenant,
      { user: 'join', groups: [], issuedBy: 'test', ...times, join: grant },
      now,
    );
    await join(await store(now), (await policy()).credentials.get(id)!, grant, node);
  }
  return { tenant, tunnels, disconnected, store, policy, credentialsOf, joinAs };
}

const inHours = (hours: number) => new Date(Date.now() + hours * HOUR_MS);

test('a node has at most two credentials, and revoking either revokes both', async () => {
  const { tenant, tunnels, disconnected, store, credentialsOf, joinAs } = await cluster();
  await Promise.all([joinAs('one'), joinAs('two')]);
  for (const hours of [1, 2, 3]) await renew(await store(inHours(hours)), (await credentialsOf('one')).at(-1)!, 'one');
  const [older, newer, ...others] = await credentialsOf('one');
  expect(others).toEqual([]);
  await expect(renew(await store(inHours(3)), older!, 'one')).rejects.toThrow('renewed a moment ago');
  const { items } = await revokeCredentials(tenant, ({ id }) => id === older!.id, inHours(3), tunnels);
  expect(items.map(({ id }) => id)).toEqual([older!.id, newer!.id]);
  expect(disconnected).toEqual(['one']);
  expect((await listCredentials(tenant, inHours(3))).map(({ user }) => user)).toEqual(['system:node:two']);
  await expect(renew(await store(inHours(4)), newer!, 'one')).rejects.toThrow('Unauthorized');
});

test('a node whose credential has expired is listed with its tunnel, and loses it when it is revoked', async () => {
  const { tenant, tunnels, disconnected, policy, joinAs } = await cluster();
  await Promise.all([joinAs('one'), joinAs('two')]);
  const later = inHours(11);
  // This also prunes the expired credentials.
  await revokeCredentials(tenant, ({ user }) => user === 'nobody', later, tunnels);
  const lapsed = { expiresAt: undefined, tunnel: { connected: true } };
  expect((await listNodes(await policy(), tunnels, later)).items).toMatchObject([lapsed, lapsed]);
  await revokeCredentials(tenant, ({ node }) => node === 'two', later, tunnels);
  expect(disconnected).toEqual(['two']);
  await revokeCredentials(tenant, () => true, later, tunnels);
  expect(disconnected).toEqual(['two', 'one', 'two']);
});

test('a join removes the records of nodes that have neither a credential nor a Node', async () => {
  const { tenant, policy, disconnected, joinAs } = await cluster();
  await Promise.all([joinAs('gone'), joinAs('kept')]);
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify({ metadata: { name: 'kept' } });
  expect((await tenant.api(new Request('https://test/api/v1/nodes', { method: 'POST', headers, body }))).status).toBe(
    201,
  );
  await joinAs('new', inHours(11));
  expect([...(await policy()).agents.keys()]).toEqual(['kept', 'new']);
  expect(disconnected).toEqual(['gone']);
  await expect(joinAs('kept', inHours(11))).rejects.toThrow('the name is taken');
});

test('without an agent or an egress service, a call to a kubelet gets 503 with the name of the node', async () => {
  const { tenant } = await cluster();
  const outbound = clusterOutbound({}, await tenant.config(), () => tenant.view());
  const call = outbound({
    url: 'https://bare:10250/',
    method: 'GET',
    insecure: true,
    via: { node: 'bare', isKubelet: true },
  });
  await expect(call).rejects.toMatchObject({
    status: { code: 503, message: expect.stringContaining('node "bare" cannot be reached: it has no agent') },
  });
});

test('a client key from the settings never goes to an agent', async () => {
  const { tenant, joinAs } = await cluster();
  await joinAs('one');
  const sent: string[] = [];
  const fetch = async (url: string, init: RequestInit) => {
    sent.push(url, atob(new Headers(init.headers).get('x-egress-target')!));
    return new Response();
  };
  const env = { TUNNEL: { getByName: () => ({ fetch }) } } as unknown as Bindings;
  const config = await tenant.config();
  const call = (identity: typeof config.proxyClient) =>
    clusterOutbound(env, config, () => tenant.view())({
      url: 'https://hook.default.svc/',
      method: 'GET',
      via: 'service',
      identity,
    });
  await expect(call({ certificate: 'a', key: 'b' })).rejects.toThrow(
    'a client key from the settings is never sent to a node',
  );
  await call(config.proxyClient);
  expect(sent).toEqual(['http://tunnel/call?identity=front-proxy', '{"url":"https://hook.default.svc/"}']);
});

test.each([
  ['team', {}, '240.0.0.1'],
  ['team', { serviceClusterIPRange: 'fd00:10::/112' }, 'fd67:756e:7761::1'],
  ['team', { advertiseAddress: '192.0.2.7' }, '192.0.2.7'],
  ['default', { advertiseAddress: '192.0.2.7' }, '192.0.2.7'],
  ['default', {}, '240.0.0.1'],
])('the kubernetes Service of %s with %j leads to %s', async (name, settings, address) => {
  expect(kubernetesEndpoint(await (await cluster(settings, name)).tenant.config())).toEqual({ address, port: 6443 });
});

test("an agent's certificate names only the kubernetes Service, and outlasts the first phase of a CA rotation", async () => {
  const { tenant } = await cluster();
  const settingsOf = async (of: Tenant) => agentSettings(await of.config(), AGENT, publicKey);
  const first = (await settingsOf(tenant)).servingCertificate;
  const { subjectAltName, keyUsage } = new X509Certificate(first);
  expect(subjectAltName!.split(', ').filter((name) => !name.startsWith('DNS:kubernetes'))).toEqual([
    'IP Address:10.0.0.1',
    'IP Address:240.0.0.1',
  ]);
  expect(keyUsage).toEqual(['1.3.6.1.5.5.7.3.1']);
  await tenant.updateSettings(async (stored) => ({ ...stored, keys: await rotations.ca.begin(stored.keys) }));
  expect(rootCA(await tenant.config()).match(/BEGIN/g)).toHaveLength(2);
  expect(servingCertificateOf(first, await settingsOf(tenant))).toBe(first);
  await tenant.updateSettings((stored) => ({ ...stored, keys: rotations.ca.finish(stored.keys) }));
  const last = await settingsOf(tenant);
  expect(servingCertificateOf(first, last)).toBe(last.servingCertificate);
  await expect(agentSettings(await tenant.config(), AGENT, 'AAAA')).rejects.toThrow(
    'publicKey: must be a P-256 public key',
  );
});
