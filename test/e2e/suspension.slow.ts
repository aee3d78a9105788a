/** Suspension and deletion end every kind of stream, to a node with an agent and to one without. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import type { Duplex, Readable } from 'node:stream';
import { afterAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { Client } from '../../src/cli/shared/client.ts';
import { gunwale, type MockServer, mockServer, register, startAgent } from '../support/agents.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { acceptSpdy } from '../support/mock-kubelet.ts';

const CORE = '/api/v1/namespaces/default';
const POLL = { timeout: 30_000, interval: 100 };
const CLOSE_FRAME = Buffer.of(0x88, 2);
const SPDY = { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'opaque' };
const WEBSOCKET = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': btoa('sixteen bytes...'),
};

const resources = new AsyncDisposableStack();
afterAll(() => resources.disposeAsync());

/** Names of the streams that have not ended, at the client and at the kubelet. */
const open = new Set<string>();

function track(name: string, stream: Readable | ServerResponse): void {
  open.add(name);
  for (const event of ['end', 'close', 'error']) stream.on(event, () => open.delete(name));
  if ('resume' in stream) stream.resume();
}

async function kubeletWith(ca?: Buffer): Promise<MockServer> {
  const name = ({ url }: IncomingMessage): string => `kubelet ${url} ${crypto.randomUUID()}`;
  const kubelet = await mockServer(resources, ca ? { ca } : { requestCert: false }, (incoming, response) => {
    track(name(incoming), response);
    response.write('output\n');
  });
  const [upgradeWebSocket] = kubelet.server.listeners('upgrade');
  kubelet.server.removeAllListeners('upgrade').on('upgrade', (incoming: IncomingMessage, socket: Duplex, head) => {
    track(name(incoming), socket);
    if (incoming.headers.upgrade === 'websocket') upgradeWebSocket!(incoming, socket, head);
    else acceptSpdy(socket, 'opaque');
  });
  return kubelet;
}

test('suspension and deletion end the streams of a cluster, and its agent returns in between', async () => {
  const server = await startLocalCluster([]);
  resources.defer(() => server.stop().then(server.remove));
  const deployment = { operatorKubeconfig: join(server.folder, 'data/operator.kubeconfig') };
  async function run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await gunwale(deployment, ...args);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  }
  await run('cluster', 'create', 'a', '--allow-egress', '127.0.0.1');
  const { clusters, users } = parse(await run('cluster', 'kubeconfig', 'a'));
  const url: string = clusters[0].cluster.server;
  const authority = atob(clusters[0].cluster['certificate-authority-data']);
  const authorization = `Bearer ${users[0].user.token}`;
  const admin = new Client({ server: url, authority, authorization });

  const joinCommand = await run('node', 'token', 'a', '--node', 'agent');
  const agent = await startAgent(resources, joinCommand.trim().split(' ').slice(1));
  const behindAgent = await kubeletWith(readFileSync(join(agent.dir, 'ca.crt')));
  await register({ json: (path, { body }) => admin.json('POST', path, body) }, agent, 'agent', behindAgent.port);
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: (await kubeletWith()).port } },
  };
  await admin.json('POST', '/api/v1/nodes', { metadata: { name: 'direct' }, status });
  const spec = { nodeName: 'direct', containers: [{ name: 'main', image: 'none' }] };
  await admin.json('POST', `${CORE}/pods`, { metadata: { name: 'direct' }, spec });

  async function start(path: string, upgrade?: object): Promise<void> {
    const outgoing = request(url + path, { ca: authority, agent: false, headers: { authorization, ...upgrade } }).end();
    const [response, socket] = await Promise.race([once(outgoing, 'upgrade'), once(outgoing, 'response')]);
    expect([path, response.statusCode]).toEqual([path, upgrade ? 101 : 200]);
    track(`client ${path}`, socket ?? response);
    // A watch over WebSocket closes in order, and waits for the client's part.
    if (path.includes('watch')) socket?.on('data', (bytes: Buffer) => bytes.includes(CLOSE_FRAME) && socket.destroy());
  }
  async function startAll(): Promise<void> {
    await start(`${CORE}/pods?watch=1`);
    await start(`${CORE}/secrets?watch=1`, WEBSOCKET);
    for (const pod of ['agent', 'direct']) {
      await start(`${CORE}/pods/${pod}/log?follow=true`);
      await start(`${CORE}/pods/${pod}/exec?command=cat&stdin=true`, SPDY);
      await start(`${CORE}/pods/${pod}/attach?stdout=true`, WEBSOCKET);
      await start(`${CORE}/pods/${pod}/portforward?ports=80`, SPDY);
    }
    expect(open.size).toBe(18);
  }

  await startAll();
  await run('cluster', 'create', 'b');
  await run('cluster', 'delete', 'b');
  expect(open.size).toBe(18);
  expect(await run('cluster', 'suspend', 'a')).toBe('Cluster a is suspended.\n');
  await expect.poll(() => [...open], POLL).toEqual([]);
  await expect(admin.text('GET', `${CORE}/pods`)).rejects.toThrow('cluster "a" is suspended');
  await expect.poll(agent.output, POLL).toContain('The tunnel is down (the cluster is suspended)');
  expect(await run('cluster', 'list')).toMatch(/^a +True +Suspended /m);

  expect(await run('cluster', 'resume', 'a')).toBe('Cluster a is resumed.\n');
  await expect.poll(agent.output, POLL).toContain('The tunnel is up');
  await startAll();
  await run('cluster', 'delete', 'a');
  await expect.poll(() => [...open], POLL).toEqual([]);
  await expect.poll(agent.output, POLL).toContain('The tunnel is down (the cluster was deleted)');
});
