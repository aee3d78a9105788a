import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { type RequestOptions, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { clusterKeys } from '../../../../src/local/pki/certificates.ts';
import { type Front, type FrontOptions, startFront } from '../../../../src/local/tls-proxy/front.ts';

const HOST = 'app.ingress.localhost';
const folder = mkdtempSync(join(tmpdir(), 'front-'));
const path = join(folder, 'api.sock');
const keys = await clusterKeys(join(folder, 'pki'), ['localhost', '*.ingress.localhost']);
const identity = { ca: keys.ca.cert, ...keys.admin };

let seen: IncomingMessage[] = [];

const upstream = createServer((incoming, response) => {
  seen.push(incoming);
  if (incoming.url === '/duplex') return void incoming.pipe(response.writeHead(200)).flushHeaders();
  if (incoming.url === '/early') return void response.writeHead(403).end('private', () => incoming.socket.destroy());
  response.setHeader('set-cookie', ['a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT', 'b=2']).end('application');
}).on('upgrade', (incoming, socket) => {
  seen.push(incoming);
  socket.end('HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n');
});
await once(upstream.listen(path), 'listening');

beforeEach(() => {
  seen = [];
});
afterAll(() => {
  upstream.close().closeAllConnections();
  rmSync(folder, { recursive: true });
});

async function openFront(more: Partial<FrontOptions> = {}): Promise<Front> {
  const wiring = { tls: keys.server, upstream: { path }, cfBlobHeader: 'cf-blob' };
  const front = await startFront({ port: 0, host: '127.0.0.1', ...wiring, ...more });
  onTestFinished(front.close);
  return front;
}

const open = ({ port }: Front, { headers, ...options }: RequestOptions) =>
  request({ host: '127.0.0.1', port, agent: false, ...identity, headers: { host: HOST, ...headers }, ...options }).on(
    'error',
    () => undefined,
  );

async function send(front: Front, options: RequestOptions, body?: Buffer) {
  const [response] = (await once(open(front, options).end(body), 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

test('the paths of assets go to the Worker, each as a request of its own', async () => {
  const front = await openFront();
  const paths = ['/console/', '/client/gunwale.cjs', '/client/gunwale.cjs.sha256', '/api'];
  for (const path of paths) expect((await send(front, { path })).body).toBe('application');
  expect(seen.map(({ url }) => url)).toEqual(paths);
});

test('the method and the headers are unchanged, and the visitor has only an address', async () => {
  const headers = { 'x-list': 'a, b', 'cf-connecting-ip': '192.0.2.1' };
  // The connection is one for the API, so it has a certificate.
  await send(await openFront(), { method: 'MKCOL', headers, servername: 'localhost' });
  expect(seen).toMatchObject([
    { method: 'MKCOL', headers: { host: HOST, 'x-list': 'a, b', 'cf-connecting-ip': '127.0.0.1' } },
  ]);
  expect(JSON.parse(String(seen[0]!.headers['cf-blob']))).toEqual({
    tlsClientAuth: expect.objectContaining({ certPresented: '0' }),
  });
});

test('Set-Cookie lines stay apart in both versions of HTTP', async () => {
  const front = await openFront();
  const session = connect(`https://127.0.0.1:${front.port}`, { ca: keys.ca.cert, servername: HOST });
  const [headers] = await once(session.request({ ':authority': HOST.toUpperCase() }), 'response');
  session.destroy();
  const cookies = ['a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT', 'b=2'];
  expect([headers['set-cookie'], (await send(front, {})).headers['set-cookie']]).toEqual([cookies, cookies]);
});

test.each([
  [HOST, false],
  ['localhost', true],
])('whether a handshake for %s takes a client certificate: %s', async (servername, isTaken) => {
  const front = await openFront();
  const outgoing = open(front, { path: '/duplex', method: 'POST', servername });
  outgoing.flushHeaders();
  await once(outgoing, 'response');
  const sockets = [...front.connections.open].map(({ socket }) => socket as TLSSocket);
  expect(sockets.map((socket) => socket.getPeerX509Certificate() !== undefined)).toEqual([isTaken]);
});

test('a body is streamed both ways, and a shutdown does not wait for it', async () => {
  const front = await openFront();
  const outgoing = open(front, { path: '/duplex', method: 'POST' });
  outgoing.flushHeaders();
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  outgoing.write('first');
  expect(String(await once(response, 'data'))).toBe('first');
  expect(front.connections.trackRequests()()).toBe(true);
});

test('a response that precedes the end of a large upload arrives', async () => {
  const front = await openFront();
  const options = { path: '/early', method: 'POST', headers: { connection: 'keep-alive' } };
  for (let i = 0; i < 5; i++)
    expect(await send(front, options, Buffer.alloc(8 << 20))).toMatchObject({ status: 403, body: 'private' });
});

test('an upgrade is not wrapped', async () => {
  await send(await openFront(), { method: 'POST', headers: { connection: 'Upgrade', upgrade: 'SPDY/3.1' } });
  expect(seen).toMatchObject([{ method: 'POST', headers: { upgrade: 'SPDY/3.1' } }]);
});

test('a shutdown rejects only requests for the API', async () => {
  const front = await openFront();
  front.connections.rejection = { status: 503, reason: 'ServiceUnavailable', message: 'shutting down' };
  expect((await send(front, {})).status).toBe(200);
  expect((await send(front, { headers: { host: 'localhost' } })).status).toBe(503);
});

test("a port of one cluster does not serve its API on an application's host", async () => {
  await send(await openFront({ fixedHost: 'team.localhost' }), {});
  expect(seen.map(({ headers }) => headers.host)).toEqual([HOST]);
});
