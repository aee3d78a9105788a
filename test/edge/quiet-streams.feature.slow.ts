/** Streams under an edge that holds headers, ends silent responses and replaces Accept-Encoding. */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliCompressSync, brotliDecompressSync, createGunzip, gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { PADDING_MS } from '../../src/protocol/edge.ts';
import { mockServer } from '../support/agents.ts';
import { authority } from '../support/authority.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';

const IDLE_MS = PADDING_MS + 8_000;
const MAPS = `${CORE}/configmaps`;
const AGGREGATED = '/apis/mock.example.com/v1';
const PROTOBUF = 'application/vnd.kubernetes.protobuf';
/** Of the tests' network namespace: a node may not have a loopback address. */
const NODE_ADDRESS = '198.18.0.1';
const COMPRESS = { br: brotliCompressSync, gzip: gzipSync };
const DECOMPRESS: Record<string, (bytes: Buffer) => Buffer> = { br: brotliDecompressSync, gzip: gunzipSync };

const resources = new AsyncDisposableStack();
/** The backend's quiet responses. */
const quiet: ServerResponse[] = [];
let rig: Rig;
let version: string;

interface Stream {
  headers: Headers;
  /** The decoded body so far, with `END` or `CUT` after it. */
  body(): string;
}

/** Resolves when the headers have arrived. */
async function open(path: string, headers: Record<string, string> = {}): Promise<Stream> {
  const response = await rig.fetch(path, { headers });
  expect(response.status).toBe(200);
  const raw = Readable.fromWeb(response.body as never);
  const decoded = response.headers.get('content-encoding') === 'gzip' ? raw.pipe(createGunzip()) : raw;
  let body = '';
  decoded.on('data', (chunk: Buffer) => (body += chunk.toString('latin1'))).on('end', () => (body += 'END'));
  for (const stream of new Set([raw, decoded])) stream.on('error', () => (body += 'CUT'));
  return { headers: response.headers, body: () => body };
}

const watchOf = (name: string, query = ''): string =>
  `${MAPS}?watch=true&resourceVersion=${version}&fieldSelector=metadata.name%3D${name}${query}`;

const served = (path: string): Promise<void> =>
  vi.waitFor(async () => expect(await statusOf(rig, path)).toBe(200), { timeout: 20_000, interval: 200 });

beforeAll(async () => {
  const ca = await authority('backend');
  const tls = { ...(await ca.issue(['mock.default.svc'])), requestCert: false };
  const backend = await mockServer(resources, tls, ({ url, headers }, response) => {
    const { pathname, searchParams } = new URL(url!, 'https://mock');
    const wanted = pathname.split('/').at(-1)!;
    const accepted = headers['accept-encoding'] ?? '';
    const coding = wanted === 'negotiated' ? ['br', 'gzip'].find((each) => accepted.includes(each)) : wanted;
    const type = { 'content-type': 'application/json' };
    if (searchParams.has('watch') || searchParams.has('follow')) quiet.push(response.writeHead(200, type));
    else if (pathname === AGGREGATED)
      response.writeHead(200, type).write(JSON.stringify({ kind: 'APIResourceList', resources: [] }));
    else if (coding === 'br' || coding === 'gzip')
      response.writeHead(200, { 'content-encoding': coding, etag: '"1"' }).write(COMPRESS[coding](`saw ${accepted}`));
    else response.write(`saw ${accepted}`);
    if (quiet.includes(response)) response.flushHeaders();
    else response.end();
  });
  const settings = { serviceRoutes: { 'default/mock': `127.0.0.1:${backend.port}` } };
  rig = resources.adopt(await startRig({ idleTimeoutMs: IDLE_MS, settings }), (started) => started.stop());
  const service = { namespace: 'default', name: 'mock' };
  const spec = { group: 'mock.example.com', version: 'v1', groupPriorityMinimum: 100, versionPriority: 1, service };
  await rig.json(`${CORE}/services`, { body: named('mock', { spec: { type: 'ExternalName', externalName: 'mock' } }) });
  await rig.json('/apis/apiregistration.k8s.io/v1/apiservices', {
    body: named('v1.mock.example.com', { spec: { ...spec, caBundle: btoa(ca.certificate) } }),
  });
  // The kubelet is the same server, at the node's address.
  const kubelet = createServer((socket) => backend.server.emit('connection', socket));
  await once(kubelet.listen(0, NODE_ADDRESS), 'listening');
  resources.defer(() => void kubelet.close());
  const Port = (kubelet.address() as { port: number }).port;
  const status = {
    addresses: [{ type: 'InternalIP', address: NODE_ADDRESS }],
    daemonEndpoints: { kubeletEndpoint: { Port } },
  };
  await rig.json('/api/v1/nodes', { body: named('node', { status }) });
  await served(`${CORE}/serviceaccounts/default`);
  await rig.json(`${CORE}/pods`, {
    body: named('pod', { spec: { nodeName: 'node', containers: [{ name: 'c', image: 'i' }] } }),
  });
  await served(AGGREGATED);
  version = (await rig.json<{ metadata: { resourceVersion: string } }>(MAPS)).metadata.resourceVersion;
});
afterAll(() => resources.disposeAsync());

const GZIP = { 'accept-encoding': 'gzip' };

test('quiet watches and logs begin at once, and outlast the idle limit', { timeout: 120_000 }, async () => {
  const [gzip, plain, protobuf, fallback] = await Promise.all([
    open(watchOf('late'), GZIP),
    open(watchOf('late')),
    open(watchOf('late'), { ...GZIP, accept: PROTOBUF }),
    open(watchOf('late'), { accept: `${PROTOBUF},application/json` }),
  ]);
  const [aggregated, plainAggregated, log] = await Promise.all([
    open(`${AGGREGATED}/things?watch=true`, GZIP),
    open(`${AGGREGATED}/things?watch=true`),
    open(`${CORE}/pods/pod/log?follow=true`, GZIP),
  ]);
  const unpadded = open('/api/v1/nodes/node/proxy/logs?follow=true').then(
    () => 'arrived',
    () => 'cut',
  );
  await sleep(IDLE_MS + 2_000);
  expect(await unpadded, 'the edge of this test ends silent responses').toBe('cut');
  const streams = [gzip, protobuf, aggregated, log, plain, fallback, plainAggregated];
  expect(streams.map((stream) => stream.body())).toEqual(['', '', '', '', '  ', '  ', '  ']);

  // Larger than one gzip block.
  await rig.json(MAPS, { body: named('late', { data: { value: 'x'.repeat(200_000) } }) });
  for (const response of quiet.splice(0)) response.end('{"line":1}\n');
  for (const stream of [gzip, plain, fallback]) {
    await expect.poll(() => stream.body().endsWith('\n')).toBe(true);
    expect(JSON.parse(stream.body()).object.data.value).toHaveLength(200_000);
  }
  await expect.poll(() => Buffer.from(protobuf.body(), 'latin1').readUInt32BE() + 4 - protobuf.body().length).toBe(0);
  await expect
    .poll(() => [aggregated, log, plainAggregated].map((stream) => stream.body()))
    .toEqual(['{"line":1}\nEND', '{"line":1}\nEND', '  {"line":1}\nEND']);
});

test('a watch that times out ends with nothing that its client would stumble over', async () => {
  const [gzip, bookmarked] = await Promise.all([
    open(`${CORE}/secrets?watch=true&timeoutSeconds=2`, GZIP),
    open(watchOf('never', '&timeoutSeconds=3&allowWatchBookmarks=true')),
  ]);
  await expect.poll(gzip.body, { timeout: 10_000 }).toBe('END');
  await expect.poll(bookmarked.body, { timeout: 10_000 }).toMatch(/^ \{"type":"BOOKMARK".*\nEND$/);
});

test('a watch has no padding before its initial events, and begins without any too', async () => {
  const [full, empty] = await Promise.all([open('/api/v1/nodes?watch=true'), open(`${CORE}/secrets?watch=true`)]);
  await expect.poll(() => [full.body()[0], empty.body()]).toEqual(['{', ' ']);
});

test.each([
  ['resumes', () => `resourceVersion=${version}`],
  ['has no initial events', () => ''],
  ['skips its initial events', () => 'sendInitialEvents=false&resourceVersionMatch=NotOlderThan'],
])("an informer's protobuf watch that %s is not compressed, and begins with a bookmark", async (_, query) => {
  const path = `${CORE}/secrets?watch=true&allowWatchBookmarks=true&${query()}`;
  const { headers, body } = await open(path, { ...GZIP, accept: `${PROTOBUF},application/json` });
  expect([headers.get('content-type'), headers.get('content-encoding')]).toEqual([`${PROTOBUF};stream=watch`, null]);
  await expect.poll(body).toContain('BOOKMARK');
});

test.each(['true', '1'])('a watch with sendInitialEvents=%s is not padded with gzip', async (value) => {
  const query = `watch=true&sendInitialEvents=${value}&resourceVersionMatch=NotOlderThan`;
  const { headers } = await open(`${CORE}/secrets?${query}`, GZIP);
  expect([headers.get('content-type'), headers.get('content-encoding')]).toEqual(['application/json', null]);
});

test('a streamed list in protobuf alone, without bookmarks, is padded with gzip', async () => {
  const query = 'watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan';
  const { headers } = await open(`${CORE}/secrets?${query}`, { ...GZIP, accept: PROTOBUF });
  expect([headers.get('content-type'), headers.get('content-encoding')]).toEqual([`${PROTOBUF};stream=watch`, 'gzip']);
});

test('a request that has not passed the edge gets no padding', async () => {
  await rig.configure({ heldBytes: 0 });
  const response = await rig.fetch(watchOf('never', '&timeoutSeconds=1'), { cf: { colo: null } });
  await rig.configure({ heldBytes: 1 });
  expect([response.status, await text(response.body as never)]).toEqual([200, '']);
});

describe.each([
  ['an aggregated API', `${AGGREGATED}/things`],
  ['a proxy', '/api/v1/nodes/node/proxy'],
])('through %s', (_, path) => {
  test.each([
    [undefined, 'negotiated', null],
    ['gzip', 'negotiated', 'gzip'],
    ['gzip, br', 'negotiated', 'br'],
    [undefined, 'gzip', null],
    ['gzip', 'br', null],
    ['gzip;q=0, *', 'gzip', null],
    ['*', 'br', 'br'],
  ])('a client that accepts %s, of a backend whose encoding is %s, gets %s', async (accepted, backend, coding) => {
    const response = await rig.fetch(`${path}/${backend}`, {
      headers: accepted ? { 'accept-encoding': accepted } : {},
    });
    const bytes = Buffer.from(await response.arrayBuffer());
    expect(response.headers.get('content-encoding')).toBe(coding);
    expect(String(coding ? DECOMPRESS[coding]!(bytes) : bytes)).toBe(`saw ${accepted ?? 'identity'}`);
  });
});
