/** The timeouts and filters of HTTPRoutes, in workerd and through a real agent. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { createBrotliCompress, createGzip, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { JsonObject } from '../../src/machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../src/machinery/meta/gateway.ts';
import { INGRESS_NAMES_PATH, type IngressNames } from '../../src/machinery/meta/ingress.ts';
import { buildCommand, gunwale, mockServer, register, startAgent } from '../support/agents.ts';
import { gatewayPath, ruleOf } from '../support/http-routes.ts';
import { sha256, startPod, Visitor } from '../support/ingress.ts';
import { startRig } from './rig/rig.ts';
import { createCluster, type RigCluster } from './rig/support/tenants.ts';

const resources = new AsyncDisposableStack();
let [visitor, cluster] = [] as unknown as [Visitor, RigCluster];
let pod: Awaited<ReturnType<typeof startPod>>;
let streams = 0;

const drip: RequestListener = (request, response) => {
  const [coding] = /gzip|br/.exec(request.url!) ?? [];
  const packer = coding && (coding === 'br' ? createBrotliCompress() : createGzip());
  if (packer) packer.pipe(response.setHeader('content-encoding', coding));
  const timer = setInterval(() => (packer ? packer.write('x', () => packer.flush()) : response.write('x')), 50);
  streams++;
  response.on('close', () => {
    clearInterval(timer);
    streams--;
  });
};

const packed = gzipSync('packed', { level: 0 });
const handlers: Record<string, RequestListener> = {
  '/drip': drip,
  '/drip-gzip': drip,
  '/drip-br': drip,
  '/sized': (_, response) => response.writeHead(200, { 'content-length': 5 }).end('sized'),
  '/gzip': (_, response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end(packed),
};

beforeAll(async () => {
  buildCommand();
  const rig = resources.adopt(await startRig({ rtt: 0, ingressDomain: 'ingress.localhost' }), (one) => one.stop());
  visitor = new Visitor(rig.ca);
  cluster = await createCluster(rig, 'shop', { settings: { ingress: 'public', gatewayApi: true } });
  const { stdout } = await gunwale(rig, 'node', 'token', 'shop');
  const agent = await startAgent(resources, [...stdout.trim().split(' ').slice(1), '--node-name', 'one']);
  const ca = readFileSync(join(agent.dir, 'ca.crt'));
  await register(cluster, agent, 'one', (await mockServer(resources, { ca }, (_, response) => response.end())).port);
  pod = await startPod(resources, cluster, { name: 'web', node: 'one', handlers });
});
afterAll(() => resources.disposeAsync());

async function serving(more: JsonObject): Promise<string> {
  const [name, spec] = [crypto.randomUUID(), { parentRefs: [{ name: 'gunwale' }], rules: [ruleOf('/', 'web', more)] }];
  const body = { apiVersion: `${GATEWAY_GROUP}/v1`, kind: 'HTTPRoute', metadata: { name }, spec };
  await cluster.json(gatewayPath('httproutes'), { body });
  const query = `kind=HTTPRoute&namespace=default&name=${name}`;
  const { origin } = (await cluster.json<IngressNames>(`${INGRESS_NAMES_PATH}?${query}`)).names[0]!;
  await expect.poll(async () => (await visitor.visit(origin)).status).toBe(200);
  return origin;
}

async function streamOf(url: string, path = '/drip', headers = {}): Promise<IncomingMessage> {
  const [response] = (await once(visitor.open(url + path, { headers }).end(), 'response')) as [IncomingMessage];
  onTestFinished(() => void response.destroy());
  return response.resume();
}

test.each([{ request: '4s' }, { backendRequest: '4s' }, { request: '4s', backendRequest: '4s' }])(
  'the timeouts %j end a response that has begun',
  async (timeouts) => {
    const outcome = finished(await streamOf(await serving({ timeouts }))).catch(() => 'cut off');
    expect(await Promise.race([outcome, sleep(20_000, 'still open')])).toBe('cut off');
    await expect.poll(() => streams).toBe(0);
  },
);

test.each([
  ['gzip', 'gzip', { request: '4s' }],
  ['br', 'br', { backendRequest: '4s' }],
  ['gzip', undefined, { request: '4s' }],
])('a timeout ends a %s response that has begun, for a visitor who accepts %s', async (coding, accepted, timeouts) => {
  const headers = accepted ? { 'accept-encoding': accepted } : {};
  const response = await streamOf(await serving({ timeouts }), `/drip-${coding}`, headers);
  const outcome = await Promise.race([finished(response).catch(() => 'cut off'), sleep(20_000, 'still open')]);
  expect([response.headers['content-encoding'], outcome]).toEqual([accepted, 'cut off']);
  await expect.poll(() => streams).toBe(0);
});

test('a visitor who leaves ends a response before its timeout', async () => {
  (await streamOf(await serving({ timeouts: { request: '1h', backendRequest: '1h' } }))).destroy();
  await expect.poll(() => streams).toBe(0);
});

test('a response with a timeout keeps its length and its encoding', async () => {
  const url = await serving({ timeouts: { request: '100s' } });
  for (const method of ['GET', 'HEAD'])
    expect((await visitor.visit(`${url}/sized`, { method })).headers['content-length']).toBe('5');
  expect((await visitor.visit(`${url}/gzip`, { headers: { 'accept-encoding': 'gzip' } })).bytes).toEqual(packed);
  expect(await visitor.page(`${url}/gzip`)).toBe('200 packed');
});

test('a timeout lets an upload through, and ends one that stalls', async () => {
  const body = randomBytes(4 << 20);
  const uploaded = await visitor.visit(await serving({ timeouts: { request: '100s' } }), { method: 'POST', body });
  expect(uploaded.json().sha256).toBe(sha256(body));
  const stalled = visitor.open(await serving({ timeouts: { request: '2s' } }), { method: 'POST' });
  onTestFinished(() => void stalled.destroy());
  stalled.write(body.subarray(0, 100_000));
  expect((await visitor.responseTo(stalled)).status).toBe(504);
});

test("a WebSocket's handshake is filtered, and the socket outlasts the timeout", async () => {
  const set = [{ name: 'X-Role', value: 'guest' }];
  const filters = [
    { type: 'RequestHeaderModifier', requestHeaderModifier: { set } },
    { type: 'ResponseHeaderModifier', responseHeaderModifier: { set } },
  ];
  const socket = visitor.webSocket(await serving({ filters, timeouts: { request: '2s' } }), [], { 'x-role': 'admin' });
  onTestFinished(() => socket.terminate());
  const [{ headers }] = (await once(socket, 'upgrade')) as [IncomingMessage];
  await sleep(2_500);
  socket.send('hello');
  const [echoed] = await once(socket, 'message');
  expect([headers['x-role'], pod.requests.at(-1)!.headers['x-role'], `${echoed}`]).toEqual(['guest', 'guest', 'hello']);
});

test('a rewritten host is only a header', async () => {
  const hostname = 'localhost';
  const url = await serving({ filters: [{ type: 'URLRewrite', urlRewrite: { hostname } }] });
  expect((await visitor.visit(url)).json().headers.host).toBe(hostname);
});
