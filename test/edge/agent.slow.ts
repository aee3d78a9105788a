import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import type {
  AgentSettings,
  JoinToken,
  JoinTokenRequest,
  NodeCredential,
  NodeList,
} from '../../src/apiserver/tenants/nodes.ts';
import { AGENT_PATH, PING, TUNNEL_PROTOCOL } from '../../src/protocol/services/tunnel.ts';
import {
  buildCommand,
  gunwale,
  type MockServer,
  mockServer,
  openThroughAgent,
  register,
  startAgent,
  startLink,
  stateFolder,
  type TestAgent,
  throughAgent,
} from '../support/agents.ts';
import { authority } from '../support/authority.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { type ClusterClient, createCluster, type RigCluster, systemOf } from './rig/support/tenants.ts';

const MB = 1 << 20;
/** The most that Linux buffers for one TCP connection by default. A WebSocket crosses five here, and an HTTP response three. */
const HOP_MB = 36;
const PODS = '/api/v1/namespaces/default/pods';
const WHO_AM_I = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
const REVIEW = { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' };

interface TestNode extends TestAgent {
  kubelet: MockServer;
  command: string[];
}

const resources = new AsyncDisposableStack();
let rig: Rig;
let tenant: RigCluster;
/** Between node two and the rig. */
let link: Awaited<ReturnType<typeof startLink>>;
let [one, two, foreign] = [] as unknown as [TestNode, TestNode, TestNode];
/** Bytes that the mock kubelets could write to endless streams, and the streams that have ended. */
const flood = { written: 0, closed: 0 };

const sha = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');
const payload = randomBytes(20 * MB);

const kubeletOf =
  (name: string): RequestListener =>
  (request, response) => {
    if (request.url === '/endless') {
      const write = () => {
        do flood.written += 65_536;
        while (response.write(payload.subarray(0, 65_536)));
      };
      response.on('drain', write).on('close', () => flood.closed++);
      write();
    } else if (request.url === '/quiet') response.on('close', () => flood.closed++).write('quiet');
    else if (request.url === '/echo') request.pipe(response);
    else if (request.url === '/gzip') response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync('packed'));
    else if (request.url === '/empty') response.writeHead(204).end();
    else response.end(`${name} ${request.url}`);
  };

function onSocket(socket: WebSocket, { url }: { url?: string }): void {
  if (url === '/download') {
    for (let at = 0; at < payload.length; at += 32_768) socket.send(payload.subarray(at, at + 32_768));
    socket.close(1000);
  } else if (url === '/flood') {
    const send = (error?: Error) => {
      if (error) return;
      flood.written += 65_536;
      socket.send(payload.subarray(0, 65_536), send);
    };
    send();
  } else if (url === '/stall') socket.pause();
  else socket.on('message', (data, binary) => socket.send(data, { binary }));
}

async function joinNode(cluster: string, client: ClusterClient, name: string, ...flags: string[]): Promise<TestNode> {
  const { stdout, stderr } = await gunwale(rig, 'node', 'token', cluster, ...flags);
  expect(stdout, stderr).toMatch(/^gunwale agent --server \S+ --token \S+ --certificate-authority-data \S+\n$/);
  const command = [...stdout.trim().split(' ').slice(1), '--node-name', name];
  const agent = await startAgent(resources, command);
  const ca = readFileSync(join(agent.dir, 'ca.crt'));
  const kubelet = await mockServer(resources, { ca }, kubeletOf(`${cluster}/${name}`), onSocket);
  await register(client, agent, name, kubelet.port);
  return { ...agent, kubelet, command };
}

const nodeToken = (cluster: string, body: JoinTokenRequest = {}) =>
  systemOf(rig).json<JoinToken>(`${CLUSTERS_PATH}/${cluster}/nodes`, { body });
const joinAs = (token: string, name: string) => rig.fetch(`${AGENT_PATH}/join`, { token, body: { name } });
const listNodes = async () => (await systemOf(rig).json<NodeList>(`${CLUSTERS_PATH}/default/nodes`)).items;
const tunnelOf = async (name: string) => (await listNodes()).find((node) => node.name === name)?.tunnel;
const logOf = async (name: string, client: ClusterClient = rig) => (await client.fetch(`${PODS}/${name}/log`)).text();
const proxy = (name: string, path: string) => `/api/v1/nodes/${name}/proxy${path}`;

function dial(path: string, token = rig.adminToken, protocols: string[] = []): WebSocket {
  const socket = new WebSocket(rig.url + path, protocols, {
    ca: rig.ca,
    headers: { authorization: `Bearer ${token}` },
  });
  resources.defer(() => socket.on('error', () => undefined).terminate());
  return socket;
}

/** The value once it has stopped changing. */
async function settled(read: () => number): Promise<number> {
  for (let before = -1; ; await sleep(500)) {
    if (read() === before) return before;
    before = read();
  }
}

beforeAll(async () => {
  buildCommand();
  rig = resources.adopt(await startRig({ rtt: 20 }), (started) => started.stop());
  tenant = await createCluster(rig, 'other');
  link = await startLink(resources, rig.url);
  [one, two, foreign] = await Promise.all([
    joinNode('default', rig, 'one'),
    joinNode('default', rig, 'two', '--server', link.url),
    joinNode('other', tenant, 'one'),
  ]);
});
afterAll(() => resources.disposeAsync());

describe('calls to a node', () => {
  test("reach that node's kubelet, with a certificate that only it accepts", async () => {
    expect(await logOf('one')).toBe('default/one /containerLogs/default/one/main');
    expect(await logOf('two')).toBe('default/two /containerLogs/default/two/main');
    expect(await logOf('one', tenant)).toBe('other/one /containerLogs/default/one/main');
    const issuers = [one, two, foreign].map(({ kubelet }) => {
      expect(kubelet.requests).toHaveLength(1);
      return (kubelet.requests[0]!.socket as TLSSocket).getPeerCertificate(true).issuerCertificate.fingerprint256;
    });
    expect(new Set(issuers).size).toBe(3);
  });

  test('carry bodies, encodings and empty responses unchanged', async () => {
    const body = payload.subarray(0, 2 * MB);
    const echoed = await rig.fetch(proxy('one', '/echo'), { body });
    expect(sha(Buffer.from(await echoed.arrayBuffer()))).toBe(sha(body));
    const packed = await rig.fetch(proxy('one', '/gzip'), { headers: { 'accept-encoding': 'gzip' } });
    expect(await text(packed.body!.pipeThrough(new DecompressionStream('gzip')))).toBe('packed');
    expect((await rig.fetch(proxy('one', '/empty'))).status).toBe(204);
    expect((await rig.fetch(proxy('one', '/sized'), { method: 'HEAD' })).status).toBe(200);
    expect((await rig.fetch(proxy('one', '/sized'))).headers.get('content-length')).toBe('18');
    await expect.poll(() => tunnelOf('one')).toMatchObject({ calls: 0 });
  });

  test('end at the kubelet when the client leaves a quiet stream', async () => {
    const { closed } = flood;
    const stop = new AbortController();
    await rig.fetch(proxy('one', '/quiet'), { signal: stop.signal });
    stop.abort();
    await expect.poll(() => flood.closed).toBe(closed + 1);
    await expect.poll(() => tunnelOf('one')).toMatchObject({ calls: 0 });
  });

  test('stalled streams hold bounded data and block no other', async () => {
    flood.written = 0;
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    await rig.fetch(proxy('one', '/endless'), { signal: stop.signal });
    const download = dial(proxy('one', '/flood'));
    onTestFinished(() => download.terminate());
    await once(download, 'open');
    download.pause();
    expect(await settled(() => flood.written)).toBeLessThan(8 * HOP_MB * MB);
    const upload = dial(proxy('one', '/stall'));
    onTestFinished(() => upload.terminate());
    await once(upload, 'open');
    let uploaded = 0;
    const send = (error?: Error) =>
      error || upload.send(payload.subarray(0, MB), (failure) => uploaded++ < 500 && send(failure));
    upload.send(payload.subarray(0, MB), send);
    expect(await settled(() => uploaded)).toBeLessThan(5 * HOP_MB);
    expect(await logOf('one')).toContain('default/one');
  });

  test('a WebSocket delivers all that the kubelet sent before it closed', async () => {
    await expect.poll(() => tunnelOf('one')).toMatchObject({ calls: 0 });
    const socket = dial(proxy('one', '/download'), rig.adminToken, ['first', 'second']);
    const parts: Buffer[] = [];
    socket.on('message', (data: Buffer) => parts.push(data));
    await once(socket, 'open');
    // At once: the whole download can arrive during the next request.
    socket.pause();
    expect(socket.protocol).toBe('first');
    expect(await tunnelOf('one')).toMatchObject({ calls: 0 });
    for (let i = 0; i < 5; i++) await sleep(100).then(() => socket.ping());
    socket.resume();
    expect((await once(socket, 'close'))[0]).toBe(1000);
    expect(sha(Buffer.concat(parts))).toBe(sha(payload));
  });
});

describe('the API on a node', () => {
  const rootCA = async (client: ClusterClient) =>
    (await client.json<{ data: Record<string, string> }>('/api/v1/namespaces/default/configmaps/kube-root-ca.crt'))
      .data['ca.crt']!;
  const userOf = async (agent: TestAgent, options: Parameters<typeof throughAgent>[2]) => {
    const { status, body } = await throughAgent(agent, WHO_AM_I, { ...options, body: REVIEW });
    return status === 201 ? JSON.parse(body).status.userInfo.username : JSON.parse(body).message;
  };

  test('is the endpoint of the kubernetes Service, under the published CAs of its own cluster', async () => {
    for (const client of [rig, tenant])
      await expect
        .poll(() => client.json('/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'))
        .toMatchObject({ endpoints: [{ addresses: ['240.0.0.1'] }], ports: [{ port: 6443 }] });
    await expect
      .poll(async () => (await throughAgent(one, '/version', { rootCA: await rootCA(rig) })).status)
      .toBe(200);
    await expect
      .poll(async () => (await throughAgent(foreign, '/version', { rootCA: await rootCA(tenant) })).status)
      .toBe(200);
    await expect(throughAgent(one, '/version', { rootCA: await rootCA(tenant) })).rejects.toThrow('unable to verify');
    await expect(throughAgent({ ...one, dir: two.dir }, '/version')).rejects.toThrow();
  });

  test('gives a pod nothing but what its own token allows', async () => {
    const pod = { rootCA: await rootCA(rig) };
    const { status } = await rig.json<{ status: { token: string } }>(
      '/api/v1/namespaces/default/serviceaccounts/default/token',
      { body: { spec: {} } },
    );
    expect(await userOf(one, { ...pod, token: status.token })).toBe('system:serviceaccount:default:default');
    for (const options of [pod, {}, { headers: { 'x-remote-user': 'admin', 'x-remote-group': 'system:masters' } }])
      expect(await userOf(one, options)).toContain('User "system:anonymous" cannot create');
    for (const token of [undefined, status.token])
      for (const route of ['settings', 'credential', 'join'])
        expect((await throughAgent(one, `${AGENT_PATH}/${route}`, { ...pod, token, body: {} })).status).toBe(403);
    expect((await throughAgent(one, '/clusters/other/version', pod)).status).toBe(404);
    expect((await throughAgent(foreign, '/../../version')).status).toBe(404);
  });

  test('an agent cannot act as another node, user or tenant', async () => {
    const token = one.token();
    expect(await userOf(one, { token })).toBe('system:node:one');
    expect(await userOf(one, { token, headers: { 'impersonate-user': 'system:node:two' } })).toContain(
      'cannot impersonate',
    );
    const patch = { token, method: 'PATCH', body: { metadata: { labels: { a: 'b' } } } };
    expect((await rig.fetch('/api/v1/nodes/one', patch)).status).toBe(200);
    expect((await rig.fetch('/api/v1/nodes/two', patch)).status).toBe(403);
    for (const path of [`${PODS}/two/log`, proxy('two', '/'), '/api/v1/namespaces/kube-system/secrets'])
      expect((await rig.fetch(path, { token })).status).toBe(403);
    expect((await joinAs(token, 'three')).status).toBe(403);
    for (const path of ['/api/v1/nodes/one', `${AGENT_PATH}/tunnel`]) {
      expect((await tenant.fetch(path, { token })).status).toBe(401);
      expect((await rig.fetch(path, { token: foreign.token() })).status).toBe(401);
    }
    expect((await systemOf(rig).fetch(`${CLUSTERS_PATH}/default/nodes`, { token })).status).toBe(401);
  });
});

describe('joining', () => {
  test('a token joins one node, takes no name that is in use, and has no other rights', async () => {
    const { token } = await nodeToken('default');
    expect((await rig.fetch('/api/v1/nodes', { token })).status).toBe(403);
    expect((await rig.fetch(`${AGENT_PATH}/tunnel`, { token })).status).toBe(403);
    expect(await (await joinAs(token, 'two')).text()).toContain('the name is taken');
    expect(await (await joinAs(token, 'Not a name')).text()).toContain('name: must be a node name');
    const statuses = await Promise.all(['a', 'b', 'c'].map(async (name) => (await joinAs(token, name)).status));
    expect(statuses.sort()).toEqual([201, 401, 401]);
    expect(await (await joinAs((await nodeToken('default', { node: 'x' })).token, 'y')).text()).toContain(
      'the token is for node',
    );
  });

  test('the command explains an expired token, a cut command and a wrong cluster', async () => {
    const { token } = await nodeToken('default', { expirationSeconds: 1 });
    await sleep(1000);
    const flags = ['--node-name', 'late', '--server', rig.url, '--token', token, '--certificate-authority-data'];
    const agent = (...args: string[]) => gunwale(rig, 'agent', '--state-dir', stateFolder(resources), ...args);
    const data = btoa(rig.ca);
    const results = await Promise.all([
      agent(...flags, data),
      agent(...flags, data.slice(0, 200)),
      agent(),
      gunwale(rig, 'node', 'token', 'worker-1'),
    ]);
    expect(results.map(({ code, stderr }) => [code, /^gunwale: .{39}/m.exec(stderr)?.[0]])).toEqual([
      [1, 'gunwale: The join token has expired, was used by'],
      [1, 'gunwale: --certificate-authority-data must be PE'],
      [1, 'gunwale: This node has not joined a cluster: run'],
      [1, 'gunwale: There is no cluster worker-1. To join a'],
    ]);
  });

  test('a credential renews itself, and keeps its tunnel', async () => {
    const { token } = await nodeToken('default', { credentialSeconds: 9 });
    const agent = await startAgent(resources, [
      'agent',
      '--node-name',
      'brief',
      '--server',
      rig.url,
      '--token',
      token,
      '--certificate-authority-data',
      btoa(rig.ca),
    ]);
    const [first, tunnel] = [agent.token(), await tunnelOf('brief')];
    await expect.poll(async () => (await rig.fetch('/api', { token: first })).status).toBe(401);
    expect((await rig.fetch('/api', { token: agent.token() })).status).toBe(200);
    expect(await tunnelOf('brief')).toEqual({ ...tunnel, connected: true });
    expect(agent.output()).toContain('Renewed the credential');
    expect(agent.output()).not.toContain('gunwale-user-');
    await agent.stop();
  });
});

describe('what an agent receives', () => {
  test("only its own node's calls, without a key, and no stream of another node", async () => {
    const { token } = await (await joinAs((await nodeToken('default')).token, 'mock')).json<NodeCredential>();
    // It claims the kubelet of node two.
    await register(rig, { ...two, token: () => token }, 'mock', two.kubelet.port);
    const tunnel = dial(`${AGENT_PATH}/tunnel`, token, [TUNNEL_PROTOCOL]);
    const frames: Buffer[] = [];
    tunnel.on('message', (frame: Buffer) => frame[0] === 0 && frames.push(frame));
    await once(tunnel, 'open');
    await Promise.all([logOf('one'), logOf('two'), logOf('one', tenant)]);
    const served = two.kubelet.requests.length;
    const caller = dial(proxy('mock', '/'));
    const refused = once(caller, 'unexpected-response');
    await expect.poll(() => frames.length).toBe(1);
    const head = JSON.parse(String(frames[0]!.subarray(5)));
    const headers = Object.fromEntries(head.headers);
    expect(JSON.parse(atob(headers['x-egress-target']))).toEqual({
      url: `https://mock.invalid:${two.kubelet.port}/`,
      insecure: true,
    });
    expect(
      Object.keys(headers).filter((name) => /authorization|key$/.test(name) && name !== 'sec-websocket-key'),
    ).toEqual([]);
    const [, stolen] = await once(
      dial(`${AGENT_PATH}/stream?ticket=${head.ticket}`, two.token()),
      'unexpected-response',
    );
    expect(await text(stolen)).toContain('no call of this node waits for that ticket');
    tunnel.send(Buffer.of(99, 0, 0, 0, 0));
    expect((await once(tunnel, 'close'))[0]).toBe(1008);
    expect(await text((await refused)[1])).toContain('its agent broke the protocol');
    expect(two.kubelet.requests).toHaveLength(served);
  });

  test('Service traffic and a front proxy certificate only while it is marked', async () => {
    const ca = await authority('service');
    const { data } = await tenant.json<{ data: Record<string, string> }>(
      '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication',
    );
    const tls = {
      ...(await ca.issue(['pod.default.svc'])),
      ca: data['requestheader-client-ca-file'],
      rejectUnauthorized: false,
    };
    const pod = await mockServer(resources, tls, async (request, response) => {
      const socket = request.socket as TLSSocket;
      const body = request.url!.startsWith('/hook')
        ? { ...JSON.parse(await text(request)), request: undefined }
        : { proxy: socket.authorized && socket.getPeerCertificate().subject, user: request.headers['x-remote-user'] };
      response.setHeader('content-type', 'application/json').end(JSON.stringify(body));
    });
    const service = { namespace: 'default', name: 'pod', port: pod.port };
    await tenant.json('/api/v1/namespaces/default/services', {
      body: { metadata: { name: 'pod' }, spec: { type: 'ExternalName', externalName: 'localhost' } },
    });
    const webhook = {
      name: 'hook.example.com',
      clientConfig: { service: { ...service, path: '/hook' }, caBundle: btoa(ca.certificate) },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    };
    await tenant.json('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
      body: { metadata: { name: 'hook' }, webhooks: [webhook] },
    });
    const create = async () =>
      (await tenant.fetch('/api/v1/namespaces/default/secrets', { body: { metadata: { generateName: 's' } } })).text();
    const { publicKey } = (await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
      'sign',
    ])) as CryptoKeyPair;
    const body = {
      publicKey: Buffer.from((await crypto.subtle.exportKey('spki', publicKey)) as ArrayBuffer).toString('base64'),
    };
    const settings = () => tenant.json<AgentSettings>(`${AGENT_PATH}/settings`, { token: foreign.token(), body });
    expect(await create()).toContain('no node is marked for Service traffic');
    expect(await settings()).not.toHaveProperty('proxyCertificate');
    expect(pod.requests).toHaveLength(0);

    // Marked, and never connected: calls must pass it by.
    const { token } = await nodeToken('other', { serviceTraffic: true });
    await tenant.json(`${AGENT_PATH}/join`, { token, body: { name: 'absent' } });
    expect(await create()).toContain('no agent is connected on the nodes marked for Service traffic: \\"absent\\"');
    expect((await gunwale(rig, 'node', 'update', 'other', 'one', '--service-traffic')).code).toBe(0);
    for (let i = 0; i < 8; i++) expect(await create()).toContain('webhook response was absent');
    expect(pod.requests).toHaveLength(8);
    expect(JSON.stringify(await settings())).not.toContain('PRIVATE KEY');

    const spec = {
      group: 'mock.example.com',
      version: 'v1',
      service,
      caBundle: btoa(ca.certificate),
      groupPriorityMinimum: 1,
      versionPriority: 1,
    };
    await tenant.json('/apis/apiregistration.k8s.io/v1/apiservices', {
      body: { metadata: { name: 'v1.mock.example.com' }, spec },
    });
    await expect
      .poll(() => tenant.json('/apis/mock.example.com/v1/things', { body: {} }))
      .toEqual({ proxy: { O: 'gunwale:agents', OU: 'one', CN: 'front-proxy-client' }, user: 'kubernetes-admin' });
    await tenant.json('/apis/apiregistration.k8s.io/v1/apiservices/v1.mock.example.com', { method: 'DELETE' });
    await systemOf(rig).json(`${CLUSTERS_PATH}/other/nodes?node=one`, {
      method: 'PUT',
      body: { serviceTraffic: false },
    });
    expect(await create()).toContain('no agent is connected');
  });
});

describe('faults', () => {
  test('an idle tunnel hibernates through its heartbeats, a quiet stream lasts, and both ends notice a partition', async () => {
    const quiet = dial(proxy('one', '/echo'));
    await once(quiet, 'open');
    await rig.resetCounts();
    await logOf('one');
    // With isolated clusters, the trace also has the heartbeats of other tunnels.
    const busy = (await rig.trace({ kind: 'fetch', to: /tunnel/ }))[0]!.to;
    const [before, busyStarts] = [await tunnelOf('one'), await rig.startsOf(busy)];
    await logOf('one', tenant);
    const [name] = rig
      .objects()
      .filter((object) => object.name.startsWith(`${tenant.uid}/tunnel/`))
      .map((object) => object.name);
    const starts = await rig.startsOf(name!);
    const watch = await openThroughAgent(two, '/api/v1/nodes?watch=1&fieldSelector=metadata.name=two', {
      token: two.token(),
    });
    expect(watch.statusCode).toBe(200);
    const watchEnded = expect(text(watch)).rejects.toThrow('aborted');
    link.partition();
    expect(await logOf('two')).toContain('node \\"two\\" cannot be reached: its agent does not respond');
    expect(await logOf('two')).toContain('its agent is not connected');
    await rig.resetCounts();
    await sleep(22_000);
    // The rig relays the socket of a cluster's isolate, and so also records the heartbeats that the runtime responds to.
    const received = await rig.trace({ to: /tunnel/ });
    expect(received.filter(({ kind, bytes }) => kind !== 'message' || bytes !== PING.length)).toEqual([]);
    expect(await rig.startsOf(name!)).toBe(starts);
    expect(await logOf('one', tenant)).toContain('other/one');
    expect(await rig.startsOf(name!)).toBe(starts + 1);
    expect(await tunnelOf('one')).toEqual(before);
    // A revocation can end a stream only while its object is in memory.
    expect(await rig.startsOf(busy)).toBe(busyStarts);
    quiet.send('still here');
    expect(String((await once(quiet, 'message'))[0])).toBe('still here');
    await expect.poll(two.output).toContain('The tunnel is down (the server does not respond)');
    link.heal();
    await watchEnded;
    await expect.poll(() => logOf('two')).toContain('default/two');
  });

  test('agents reconnect after a restart of the objects and after a deploy', async () => {
    for (const fault of [() => rig.restart(), () => rig.redeploy()]) {
      const before = await tunnelOf('one');
      await fault();
      for (const name of ['one', 'two']) await expect.poll(() => logOf(name)).toContain(`default/${name}`);
      expect((await tunnelOf('one'))?.connectedAt).not.toBe(before?.connectedAt);
    }
    expect((await rig.usage()).maxDepth).toBeLessThanOrEqual(8);
  });

  test('without an agent a call gets 503 with the name of the node, and the same command starts it again', async () => {
    await one.stop();
    await expect.poll(() => tunnelOf('one')).toMatchObject({ connected: false });
    for (const path of [`${PODS}/one/log`, proxy('one', '/')]) {
      const response = await rig.fetch(path);
      expect([response.status, (await response.json<{ message: string }>()).message]).toEqual([
        503,
        'node "one" cannot be reached: its agent is not connected',
      ]);
    }
    const [, refusal] = await once(
      dial(`${PODS}/one/exec?command=sh&stdout=1`, rig.adminToken, ['v5.channel.k8s.io']),
      'unexpected-response',
    );
    expect(refusal.statusCode).toBe(503);
    await startAgent(resources, one.command, one.dir);
    expect(await logOf('one')).toContain('default/one');
  });

  test('revoking a node ends its streams, its tunnel and its agent, and a token for its name brings it back', async () => {
    const socket = dial(proxy('two', '/echo'));
    await once(socket, 'open');
    const closed = once(socket, 'close');
    expect((await gunwale(rig, 'node', 'revoke', 'default', 'two')).code).toBe(0);
    await closed;
    expect(await two.exited).toBe(1);
    expect(two.output()).toContain('The credential of node two was revoked or has expired');
    expect((await rig.fetch('/api', { token: two.token() })).status).toBe(401);
    expect(await logOf('two')).toContain('the credential of its agent was revoked or has expired');
    expect((await gunwale(rig, 'node', 'list', 'default')).stdout).toMatch(
      /^one +Connected +no .*\ntwo +NoCredential /m,
    );
    const { token } = await nodeToken('default', { node: 'two' });
    await startAgent(resources, ['agent', '--token', token], two.dir);
    expect(await logOf('two')).toContain('default/two');
  });
});
