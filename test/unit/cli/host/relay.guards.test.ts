/** What a node can have its host do. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { PassThrough, Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { Relay } from '../../../../src/cli/container-node/relay.ts';
import { type RelayOptions, serveRelay } from '../../../../src/cli/host/host-relay.ts';
import { MAX_LISTENERS } from '../../../../src/cli/host/listeners.ts';

const LOOPBACK = '127.0.0.1';
const LOCAL = { loadBalancers: { clusterUid: 'uid', warn() {} } };
const portOf = (server: Server): number => (server.address() as AddressInfo).port;

async function serving(payload: Buffer | string) {
  const server = createServer((socket) => socket.on('error', () => {}).end(payload));
  await once(server.listen(0, LOOPBACK), 'listening');
  onTestFinished(() => void server.close());
  return { host: LOOPBACK, port: portOf(server) };
}

/** The node answers each visit with its head. */
function start(options: Partial<RelayOptions>) {
  const [input, output] = [new PassThrough(), new PassThrough()];
  serveRelay(output, input, { server: { host: LOOPBACK, port: 1 }, ...options });
  const node = new Relay<object>(input, output, (stream, head) => {
    void stream.sendBody(Readable.from([Buffer.from(JSON.stringify(head))]));
  });
  onTestFinished(() => void output.end());
  const listen = (fields: object) =>
    node.open({ type: 'listen', service: 'default/web', address: LOOPBACK, ...fields });
  return { node, output, listen };
}

test('the relay delivers every byte before a close, beside a connection that does not read', async () => {
  const payload = randomBytes(3 << 20);
  const { node, output } = start({ server: await serving(payload) });
  const port = portOf(await node.listen({ host: LOOPBACK, port: 0 }, { type: 'server' }));
  const stalled = connect(port, LOOPBACK).on('error', () => {});
  const received = await Promise.all([1, 2, 3].map(() => buffer(connect(port, LOOPBACK))));
  expect(received.map((bytes) => bytes.equals(payload))).toEqual([true, true, true]);
  stalled.destroy();
  output.end();
  await node.ended;
});

test('a node reaches only the endpoints that its host has chosen', async () => {
  const { node } = start({ server: await serving('server'), forwards: [await serving('registry')] });
  const read = (head: object) => text(node.open(head).body).catch(({ message }) => message);
  expect(await read({ type: 'forward', index: 0 })).toBe('registry');
  for (const index of [1, 'length']) expect(await read({ type: 'forward', index })).toContain('no such endpoint');
  expect(await read(await serving('other'))).toBe('server');
});

test('a shared host opens no port', async () => {
  expect(await start({}).listen({ ports: [{ port: 1 }] }).head).toEqual({
    refusal: expect.stringContaining('shared host'),
  });
});

test('a host listens only on loopback', async () => {
  const { listen } = start(LOCAL);
  expect(await listen({ address: '0.0.0.0', ports: [] }).head).toEqual({
    refusal: expect.stringContaining('loopback'),
  });
});

test("a cluster's ports are bounded", async () => {
  const { port } = await serving('');
  const ports = Array(MAX_LISTENERS + 1).fill({ port });
  expect(await start(LOCAL).listen({ ports }).head).toEqual({ refusal: expect.stringContaining('at most') });
});

test('a port that is taken moves to another, which closes with its Service', async () => {
  const { port } = await serving('');
  const stream = start(LOCAL).listen({ ports: [{ port, nodePort: port }] });
  const { ports } = (await stream.head) as { ports: { listening: number }[] };
  expect(ports).toMatchObject([{ port, obstacle: 'that port is in use on the host' }]);
  const visit = () => text(connect(ports[0]!.listening, LOOPBACK)).catch(({ code }) => code);
  expect(JSON.parse(await visit())).toEqual({ type: 'visit', service: 'default/web', port });
  stream.reset('deleted');
  await expect.poll(visit).toBe('ECONNREFUSED');
});
