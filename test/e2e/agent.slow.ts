/** An agent against `npm start`. test/edge/agent.slow.ts has the rest, and test/node/ the real kubelet. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';
import type { AgentSettings } from '../../src/apiserver/tenants/nodes.ts';
import { Client } from '../../src/cli/shared/client.ts';
import { connectionOf } from '../../src/local/kubeconfig/webhook.ts';
import { AGENT_PATH } from '../../src/protocol/services/tunnel.ts';
import { gunwale, mockServer, register, startAgent, throughAgent } from '../support/agents.ts';
import { startLocalCluster } from '../support/local-cluster.ts';

const resources = new AsyncDisposableStack();
afterAll(() => resources.disposeAsync());

test('joins, carries SPDY in both directions, and returns after a restart of the server', async () => {
  let cluster = await startLocalCluster([]);
  resources.defer(() => cluster.stop().then(cluster.remove));
  const { kubeconfig, port } = cluster.run();
  const deployment = { operatorKubeconfig: join(cluster.folder, 'data/operator.kubeconfig') };
  const admin = new Client(connectionOf('kubeconfig', kubeconfig));
  const { stdout, stderr } = await gunwale(
    deployment,
    'node',
    'token',
    'default',
    '--node',
    'one',
    '--service-traffic',
  );
  expect(stderr).toContain('only this machine reaches that URL');
  const agent = await startAgent(resources, stdout.trim().split(' ').slice(1));
  const ca = readFileSync(join(agent.dir, 'ca.crt'));
  const kubelet = await mockServer(resources, { ca }, (_, response) => response.end('a log'));
  kubelet.server.removeAllListeners('upgrade').on('upgrade', async ({ method, headers }, socket) => {
    socket.allowHalfOpen = true;
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\nupgrade: ${headers.upgrade}\r\n\r\n`);
    let received = '';
    socket.on('data', (bytes) => (received += bytes)).on('end', () => socket.end(`${method} ${received}`));
  });
  await register({ json: (path, { body }) => admin.json('POST', path, body) }, agent, 'one', kubelet.port);
  const log = () => admin.text('GET', '/api/v1/namespaces/default/pods/one/log');
  expect(await log()).toBe('a log');
  await expect
    .poll(() => admin.json('GET', '/api/v1/namespaces/default/endpoints/kubernetes'), { timeout: 60_000 })
    .toMatchObject({ subsets: [{ addresses: [{ ip: '240.0.0.1' }] }] });

  const token = (await gunwale(deployment, 'cluster', 'kubeconfig', 'default')).stdout.match(/gunwale-user-[\w-]+/)![0];
  const headers = { authorization: `Bearer ${token}`, connection: 'Upgrade', upgrade: 'SPDY/3.1' };
  const exec = `${agent.url}/api/v1/namespaces/default/pods/one/exec?command=cat&stdin=1&stdout=1`;
  const options = { method: 'POST', headers, ca, servername: 'gunwale-agent', agent: false };
  const [response, socket] = await once(request(exec, options).end(), 'upgrade');
  expect(response.headers.upgrade).toBe('SPDY/3.1');
  expect(await text(socket.end('half-closed'))).toBe('POST half-closed');

  // This server takes client certificates, and must take neither of an agent's.
  const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const body = { publicKey: keys.publicKey.export({ type: 'spki', format: 'der' }).toString('base64') };
  const settings: AgentSettings = JSON.parse(
    (await throughAgent(agent, `${AGENT_PATH}/settings`, { token: agent.token(), body })).body,
  );
  for (const certificate of [settings.servingCertificate, settings.proxyCertificate!]) {
    const identity = { certificate, key: String(keys.privateKey.export({ type: 'pkcs8', format: 'pem' })) };
    await expect(admin.withCredentials({ identity }).text('GET', '/api')).rejects.toThrow('401');
  }

  expect(await cluster.stop()).toBe(0);
  expect(await throughAgent(agent, '/version')).toMatchObject({
    status: 503,
    body: expect.stringContaining('cannot reach the cluster'),
  });
  cluster = await startLocalCluster(['--port', String(port)], cluster.folder);
  await expect.poll(log, { timeout: 60_000, interval: 200 }).toBe('a log');
  expect(await agent.stop()).toBe(0);
});
