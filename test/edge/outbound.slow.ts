/** Calls to peers under Cloudflare's limit of six connections, and on the deployment's own zone. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { COMPATIBILITY_FLAGS } from '../../src/protocol/compatibility.ts';
import { DIAL_MS } from '../../src/protocol/groups/address.ts';
import { listen } from '../e2e/cli/run.ts';
import { authority } from '../support/authority.ts';
import { type Backend, startBackend } from './isolation/backend.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';

const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
const ZONE_HOST = 'hook.localhost';
/** Of the tests' network namespace: a node may not have a loopback address. */
const NODE_ADDRESS = '198.18.0.1';
const SIX = [1, 2, 3, 4, 5, 6];
const hanging = new Set<ServerResponse>();
const reviewed: string[] = [];

const peer = createServer(async (incoming, response) => {
  const body = await text(incoming);
  const path = incoming.url!.split('?')[0]!;
  if (path.startsWith('/hang')) {
    hanging.add(response.on('close', () => hanging.delete(response)));
    if (path === '/hang-body') response.write('first');
  } else if (path === '/gzip') response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync('text'));
  else if (path === '/bad') response.writeHead(502, { 'content-length': 3 }).end('bad');
  else {
    const { request, ...review } = JSON.parse(body);
    reviewed.push(request.name);
    response.end(JSON.stringify({ ...review, response: { uid: request.uid, allowed: true } }));
  }
});
const sockets = new WebSocketServer({ server: peer, path: '/socket' }).on('connection', (socket) => socket.send('hi'));

let rig: Rig;
let port: number;

function webhook(url: string, fields: object, caBundle?: string): object {
  const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }];
  const name = `${new URL(url).pathname.slice(1)}.example.com`;
  return {
    name,
    rules,
    clientConfig: { url, caBundle },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    ...fields,
  };
}

async function setWebhooks(webhooks: object[]): Promise<void> {
  await statusOf(rig, `${CONFIGURATIONS}/hooks`, { method: 'DELETE' });
  await rig.json(CONFIGURATIONS, { body: named('hooks', { webhooks }) });
}

const create = (name: string): Promise<Response> => rig.fetch(`${CORE}/configmaps`, { body: named(name) });
const inNamespace = (name: string): object => ({ namespaceSelector: { matchLabels: { kind: name } } });
const addNamespace = (name: string, kind: string): Promise<unknown> =>
  rig.json('/api/v1/namespaces', { body: { metadata: { name, labels: { kind } } } });
const rootCa = (namespace: string): Promise<number> =>
  statusOf(rig, `/api/v1/namespaces/${namespace}/configmaps/kube-root-ca.crt`);

beforeAll(async () => {
  port = await listen(peer);
});
afterAll(() => {
  sockets.close();
  peer.close().closeAllConnections();
});

describe('through the egress service', () => {
  let backend: Backend;
  /** Accepts connections and never completes a TLS handshake. */
  const stalled = new Set<Socket>();
  const silent = createTcpServer((socket) => stalled.add(socket.resume().on('close', () => stalled.delete(socket))));
  let silentPort: number;
  const hooks = (hang: object, healthy: object): object[] => [
    ...SIX.map((i) =>
      webhook(`https://127.0.0.1:${silentPort}/hang-${i}`, { failurePolicy: 'Ignore', timeoutSeconds: 30, ...hang }),
    ),
    webhook(`${backend.url}/healthy`, { timeoutSeconds: 5, ...healthy }, btoa(backend.ca)),
  ];
  const release = (): void => stalled.forEach((socket) => void socket.destroy());

  beforeAll(async () => {
    backend = await startBackend();
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    silentPort = (silent.address() as AddressInfo).port;
    rig = await startRig();
  });
  afterAll(async () => {
    release();
    await rig?.stop();
    backend?.close();
    silent.close();
  });

  test("a node's responses, streams and WebSockets pass", async () => {
    const tls = createSecureServer(await (await authority('node')).issue([NODE_ADDRESS]));
    for (const event of ['request', 'upgrade']) tls.on(event, (...args) => peer.emit(event, ...args));
    await once(tls.listen(0, NODE_ADDRESS), 'listening');
    const addresses = [{ type: 'InternalIP', address: NODE_ADDRESS }];
    const daemonEndpoints = { kubeletEndpoint: { Port: (tls.address() as AddressInfo).port } };
    await rig.json('/api/v1/nodes', { body: named('n', { status: { addresses, daemonEndpoints } }) });
    const proxy = '/api/v1/nodes/n/proxy';
    const bad = await rig.fetch(`${proxy}/bad`);
    expect([bad.status, await bad.text(), bad.headers.get('content-length')]).toEqual([502, 'bad', '3']);
    const head = await rig.fetch(`${proxy}/bad`, { method: 'HEAD' });
    expect([head.status, head.headers.get('x-egress-status')]).toEqual([502, null]);
    const zipped = await rig.fetch(`${proxy}/gzip`, { headers: { 'accept-encoding': 'gzip' } });
    const bytes = Buffer.from(await zipped.arrayBuffer());
    expect(String(bytes[0] === 0x1f ? gunzipSync(bytes) : bytes)).toBe('text');
    const reader = (await rig.fetch(`${proxy}/hang-body`)).body!.getReader();
    expect(String(Buffer.from((await reader.read()).value))).toBe('first');
    await reader.cancel();
    await expect.poll(() => hanging.size, { timeout: 10_000 }).toBe(0);
    const open = (path: string): WebSocket =>
      new WebSocket(rig.url.replace('https', 'wss') + proxy + path, {
        ca: rig.ca,
        headers: { authorization: `Bearer ${rig.adminToken}` },
      });
    const socket = open('/socket');
    expect(String((await once(socket, 'message'))[0])).toBe('hi');
    socket.terminate();
    await expect(once(open('/other'), 'open')).rejects.toThrow('400');
    tls.close().closeAllConnections();
  });

  test('a webhook is called while six others of the request hang', async () => {
    await setWebhooks(hooks({}, {}));
    const created = create('first');
    await expect.poll(() => [stalled.size, backend.calls.length], { timeout: 10_000 }).toEqual([6, 1]);
    release();
    expect((await created).status).toBe(201);
  });

  test("the controllers call a webhook while twelve of other items' hang", async () => {
    await setWebhooks(hooks(inNamespace('slow'), inNamespace('fast')));
    for (const name of ['slow-1', 'slow-2']) await addNamespace(name, 'slow');
    await expect.poll(() => stalled.size, { timeout: 10_000 }).toBe(12);
    await addNamespace('fast', 'fast');
    await expect.poll(() => rootCa('fast'), { timeout: 10_000 }).toBe(200);
    expect(stalled.size).toBe(12);
    await setWebhooks([]);
    release();
  });

  test.each([
    ['unreachable', { faults: [{ kind: 'retryable' as const, to: 'default/main/3' }] }],
    ['slow', { faults: [], rtt: { 'wnam-weur': 20_000, 'enam-weur': 20_000 } }],
  ])('if calls to objects are connections, a replica that is %s stops nothing', async (name, rules) => {
    await rig.configure({ objectCallsConnect: true, ...rules });
    const writes = Array.from({ length: 12 }, (_, i) =>
      statusOf(rig, `${CORE}/secrets`, { body: named(`${name}-${i}`), isolate: i % 2 }),
    );
    expect(await Promise.all(writes)).toEqual(Array(12).fill(201));
    expect(await statusOf(rig, `${CORE}/secrets`, { isolate: 0 })).toBe(200);
    await rig.json('/api/v1/namespaces', { body: named(name), isolate: 0 });
    const account = `/api/v1/namespaces/${name}/serviceaccounts/default`;
    await expect.poll(() => statusOf(rig, account, { isolate: 0 }), { timeout: 20_000 }).toBe(200);
    // Longer than a dial may take, so that earlier calls to the replica have piled up.
    for (let i = 0; i < 40; i++) {
      expect(await statusOf(rig, `${CORE}/secrets`, { body: named(`${name}-later-${i}`), isolate: i % 2 })).toBe(201);
      await sleep(DIAL_MS / 10);
    }
  });
});

describe('with fetch, to Workers on the same zone', () => {
  const hooks = (count: number, hang: object, healthy: object): object[] => [
    ...SIX.slice(0, count).map((i) =>
      webhook(`https://${ZONE_HOST}/hang-${i}`, { failurePolicy: 'Ignore', timeoutSeconds: 3, ...hang }),
    ),
    webhook(`https://${ZONE_HOST}/healthy`, { timeoutSeconds: 2, ...healthy }),
  ];

  beforeAll(async () => {
    rig = await startRig({ bindings: {} });
    const placement = JSON.stringify({ replicas: 1, locations: ['wnam'] });
    await rig.redeploy({ bindings: { GUNWALE_PLACEMENT: placement, GUNWALE_ROOT_KEY: rig.rootKey } });
    await rig.provision({}, true);
    await rig.configure({ zoneWorkers: { [ZONE_HOST]: `http://127.0.0.1:${port}` } });
  });
  afterAll(() => rig?.stop());

  test("a webhook's timeout does not run while it waits behind six that hang", async () => {
    await setWebhooks(hooks(6, {}, {}));
    expect((await create('second')).status).toBe(201);
    expect(reviewed).toEqual(['second']);
  });

  test('the controllers call a webhook while many items wait for one that hangs', async () => {
    await setWebhooks(hooks(1, { timeoutSeconds: 30, ...inNamespace('slow') }, inNamespace('fast')));
    for (const i of [...SIX, 7, 8]) await addNamespace(`slow-${i}`, 'slow');
    await expect.poll(() => hanging.size, { timeout: 10_000 }).toBeGreaterThanOrEqual(4);
    await addNamespace('fast', 'fast');
    await expect.poll(() => rootCa('fast'), { timeout: 10_000 }).toBe(200);
    expect(await rootCa('slow-1')).toBe(404);
  });

  test("the webhook is out of reach without the flag, which clusters' own isolates also have", async () => {
    const bundle = await buildBundle();
    expect(COMPATIBILITY_FLAGS).toEqual(bundle.compatibilityFlags);
    await setWebhooks(hooks(0, {}, {}));
    const compatibilityFlags = COMPATIBILITY_FLAGS.filter((flag) => flag !== 'global_fetch_strictly_public');
    await rig.redeploy({ bundle: { ...bundle, compatibilityFlags } });
    await rig.ready();
    expect(await (await create('third')).text()).toMatch(/failed calling webhook.*could not find/);
  });
});
