/** Issued credentials across isolates and regions, with a loopback mock as the kubelet and as an aggregated API server. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { CredentialRequest, NewCredential, Revocation } from '../../src/apiserver/tenants/credentials.ts';
import { gunwale, listen, outputOf } from '../e2e/cli/run.ts';
import { authority } from '../support/authority.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, callsDuring, named, statusOf } from './rig/support/api.ts';
import { createCluster, systemOf } from './rig/support/tenants.ts';

const MAPS = `${CORE}/configmaps`;
const EXEC = `${CORE}/pods/app/exec?command=cat&stdin=true&stdout=true`;
const LOG = `${CORE}/pods/app/log?follow=true`;
const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
const PROXY = '/apis/mock.example/v1';
const ISOLATES = [0, 1, 2];

let rig: Rig;
let kubelet: Server;
let commands: WebSocketServer;

beforeAll(async () => {
  kubelet = createServer(await (await authority('kubelet')).issue(['127.0.0.1']), ({ url }, response) => {
    if (url!.includes('silent')) return;
    if (url!.includes('previous')) {
      response.writeHead(400).write('µ'.repeat(50_000));
      return;
    }
    if (url!.includes('gzip')) {
      const packed = gzipSync('line\n');
      response.writeHead(200, { 'content-encoding': 'gzip', 'content-length': packed.length }).end(packed);
      return;
    }
    if (url!.includes('sized')) response.setHeader('content-length', url!.includes('follow') ? 1000 : 5);
    response.write('line\n');
    if (!url!.includes('follow')) response.end();
  });
  commands = new WebSocketServer({ server: kubelet });
  commands.on('connection', (socket) => socket.on('message', (data) => socket.send(data)));
  const port = await listen(kubelet);
  rig = await startRig({ settings: { controlLoops: 'none', serviceRoutes: { 'default/mock': `127.0.0.1:${port}` } } });
  const service = { namespace: 'default', name: 'mock' };
  const spec = { group: 'mock.example', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1, service };
  const body = named('v1.mock.example', { spec: { ...spec, insecureSkipTLSVerify: true } });
  await rig.json(API_SERVICES, { body });
  // Its status is policy, so a later change would add a call to some request.
  const described = async () => JSON.stringify(await rig.json(`${API_SERVICES}/v1.mock.example`));
  await vi.waitFor(async () => expect(await described()).toContain('all checks passed'), 60_000);
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  await rig.json('/api/v1/nodes', { body: named('node', { status }) });
  await rig.json(`${CORE}/serviceaccounts`, { body: named('default') });
  await rig.json(`${CORE}/pods`, {
    body: named('app', { spec: { nodeName: 'node', containers: [{ name: 'c', image: 'app' }] } }),
  });
});
afterAll(async () => {
  await rig?.stop();
  kubelet?.close().closeAllConnections();
});

const issue = (body: CredentialRequest = {}) =>
  systemOf(rig).json<NewCredential>(`${CLUSTERS_PATH}/default/kubeconfig`, { body, isolate: 0 });
const revoke = (id: string) =>
  systemOf(rig).json<Revocation>(`${CLUSTERS_PATH}/default/credentials?id=${id}`, { method: 'DELETE', isolate: 0 });
const everywhere = (token: string, path: string) =>
  Promise.all(ISOLATES.map((isolate) => statusOf(rig, path, { token, isolate })));

async function openSocket(token: string, path: string, protocols: string[] = []): Promise<WebSocket> {
  const socket = new WebSocket(rig.url + path, protocols, {
    ca: rig.ca,
    headers: { authorization: `Bearer ${token}` },
  });
  await once(socket, 'open');
  return socket;
}
const exec = (token: string) => openSocket(token, EXEC, ['v5.channel.k8s.io']);

/** Opens every kind of revocable stream. The set holds the names of those that have not ended. */
async function openStreams(token: string): Promise<Set<string>> {
  const open = new Set<string>();
  const track = (name: string, ended: Promise<unknown>): void => {
    open.add(name);
    void Promise.allSettled([ended]).then(() => open.delete(name));
  };
  const read = async (name: string, path: string, headers = {}): Promise<void> => {
    const response = await rig.fetch(path, { token, headers, isolate: 1 });
    expect(response.status).toBe(200);
    track(name, response.text());
  };
  track('response without headers yet', rig.fetch(`${PROXY}/silent`, { token, isolate: 1 }));
  await Promise.all([
    read('watch', `${MAPS}?watch=1`),
    read('impersonated watch', `${MAPS}?watch=1`, { 'impersonate-user': 'ann', 'impersonate-group': 'system:masters' }),
    read('log', LOG),
    read('response with a length', `${PROXY}/sized?follow`),
    openSocket(token, `${MAPS}?watch=1`).then((socket) => track('WebSocket watch', once(socket, 'close'))),
  ]);
  return open;
}

test('a warm request makes one call', async () => {
  const options = { token: (await issue()).token, isolate: 1 };
  await rig.json(MAPS, { ...options, body: named('first') });
  expect(await callsDuring(rig, () => rig.json(`${MAPS}/first`, options))).toHaveLength(1);
  const calls = await callsDuring(rig, () => rig.json(MAPS, { ...options, body: named('second') }));
  // Without latency, any follower may seem nearest. It is then asked for the outcome, beside the proposal.
  expect(calls.filter((call) => !call.startsWith('outcome'))).toHaveLength(1);
});

test('revocation ends the streams of that credential only', async () => {
  const [first, second] = await Promise.all([issue(), issue()]);
  const [ending, staying] = await Promise.all([openStreams(first.token), openStreams(second.token)]);
  await revoke(first.id);
  await expect.poll(() => [...ending]).toEqual([]);
  await issue();
  expect(staying.size).toBe(6);
  await revoke(second.id);
  await expect.poll(() => [...staying]).toEqual([]);
});

test('expiry ends streams', async () => {
  // On a loaded machine the token may expire before the streams are open.
  let open: Set<string> | undefined;
  for (const expirationSeconds of [2, 10])
    open ??= await openStreams((await issue({ expirationSeconds })).token).catch(() => undefined);
  open ??= await openStreams((await issue({ expirationSeconds: 40 })).token);
  await expect.poll(() => [...open]).toEqual([]);
});

test('proxied streams keep their data and their end', async () => {
  const { token } = await issue();
  expect(await (await rig.fetch(`${CORE}/pods/app/log`, { token })).text()).toBe('line\n');
  for (const method of ['GET', 'HEAD']) {
    const sized = await rig.fetch(`${PROXY}/sized`, { token, method, headers: { 'accept-encoding': 'identity' } });
    expect([sized.headers.get('content-length'), await sized.text()]).toEqual(['5', method === 'GET' ? 'line\n' : '']);
  }
  const packed = await rig.fetch(`${PROXY}/gzip`, { token, headers: { 'accept-encoding': 'gzip' } });
  expect(packed.headers.get('content-encoding')).toBe('gzip');
  expect(String(gunzipSync(await packed.arrayBuffer()))).toBe('line\n');
  const socket = await exec(token);
  socket.send(Buffer.of(0, 255));
  expect(await once(socket, 'message')).toEqual([Buffer.of(0, 255), true]);
  for (const command of commands.clients) command.close(1000, 'done');
  expect((await once(socket, 'close')).map(String)).toEqual(['1000', 'done']);
});

test('the commands issue, list, rotate and revoke', async () => {
  await createCluster(rig, 'team');
  const cli = (...args: string[]) => gunwale(['cluster', ...args, '--kubeconfig', rig.operatorKubeconfig], rig.data);
  const user = 'a: "b" &all=true #';
  const { users, clusters } = JSON.parse(await outputOf(cli('kubeconfig', 'team', '--user', user, '--group', 'dev')));
  expect(clusters[0].cluster.server).toBe(`${rig.url}/clusters/team`);
  await outputOf(cli('rotate', 'team'));
  expect(await everywhere(users[0].user.token, '/clusters/team/api')).toEqual([200, 200, 200]);
  const { items } = JSON.parse(await outputOf(cli('credentials', 'team', '-o', 'json')));
  expect(items).toMatchObject([{ user: 'kubernetes-admin' }, { user, groups: ['dev'] }]);
  expect((await cli('revoke', 'team', '--user', user).ended).stderr).toContain('Revoked 1 credential ');
  expect(await everywhere(users[0].user.token, '/clusters/team/api')).toEqual([401, 401, 401]);
});

test("a kubelet's refusal that streams without end is cut short", async () => {
  const response = await rig.fetch(`${CORE}/pods/app/log?previous=true`, { token: (await issue()).token });
  expect(await response.json()).toMatchObject({ code: 400, message: 'µ'.repeat(1024) });
});

test.each([undefined, 'eu'] as const)(
  'a kubeconfig Secret follows a revocation in jurisdiction %s',
  async (jurisdiction) => {
    const name = `gitops-${jurisdiction}`;
    const { object } = await createCluster(rig, name, { jurisdiction, kubeconfigSecret: { namespace: 'default' } });
    const read = async () => {
      const { data } = await systemOf(rig).json<{ data: { value: string } }>(`${CORE}/secrets/${name}-kubeconfig`);
      return JSON.parse(atob(data.value));
    };
    const statusWith = async ({ users }: { users: { user: { token: string } }[] }) =>
      (await rig.fetch(`/clusters/${name}${MAPS}`, { token: users[0]!.user.token })).status;
    const first = await read();
    expect(first.clusters[0].cluster).toEqual({
      server: object.status!.url,
      'certificate-authority-data': btoa(rig.ca),
    });
    expect(object.status!.url).toMatch(/^https:\/\/[^/]+\/clusters\/gitops-/);
    expect(await statusWith(first)).toBe(200);
    await systemOf(rig).json(`${CLUSTERS_PATH}/${name}/credentials?user=gunwale:gitops`, { method: 'DELETE' });
    await vi.waitFor(async () => expect(await statusWith(await read())).toBe(200), 30_000);
    expect(await statusWith(first)).toBe(401);
  },
);

test.each([LOG, `${MAPS}?watch=1`, `${PROXY}/things?watch=1&follow`])(
  'the stream %s forbids transformation',
  async (path) => {
    const { status, headers, body } = await rig.fetch(path);
    expect(status).toBe(200);
    await body!.cancel();
    expect(headers.get('cache-control')).toBe('no-cache, private, no-transform');
  },
);
