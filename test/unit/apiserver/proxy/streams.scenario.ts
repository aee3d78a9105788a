/** The egress service and the wrapping of upgrades, between clients and a mock kubelet. The test plays the Worker. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import {
  BRIDGED_HEADER,
  type Bridge,
  encodeTarget,
  KEY_HEADER,
  TARGET_HEADER,
} from '../../../../src/apiserver/outbound/egress-protocol.ts';
import { WRAPPED_RESPONSE_HEADER } from '../../../../src/apiserver/request/wrapped-upgrade.ts';
import { openEgress } from '../../../../src/egress/index.ts';
import { splice } from '../../../../src/egress/streams/relay.ts';
import { wrapUpgrade } from '../../../../src/egress/streams/wrap.ts';
import { listen } from '../../../e2e/cli/run.ts';
import { acceptSpdy, mockKubelet, SPDY_PING, SpdyCommand } from '../../../support/mock-kubelet.ts';
import { CHUNK, digest, FILE, fill, MAX_IN_FLIGHT } from '../../../support/transfers.ts';

const V5 = 'v5.channel.k8s.io';
const EXEC = '/exec/default/p/c?input=1&output=1&error=1';

const folder = mkdtempSync(join(tmpdir(), 'streams-'));
const socketPath = join(folder, 'egress');
const egress = await openEgress(socketPath, 'key');
const kubelet = await mockKubelet();
const webSockets = new WebSocketServer({ noServer: true, autoPong: false });
afterAll(() => {
  egress.close();
  kubelet.close();
  rmSync(folder, { recursive: true });
});

const eventually = (holds: () => boolean): Promise<unknown> => vi.waitUntil(holds, { timeout: 60_000, interval: 5 });

const egressHeaders = (path: string, bridge?: Bridge): Record<string, string> => ({
  [KEY_HEADER]: 'key',
  [TARGET_HEADER]: encodeTarget({ url: `https://127.0.0.1:${kubelet.port}${path}`, insecure: true, bridge }),
});

class Client {
  readonly socket: WebSocket;
  readonly messages: Buffer[] = [];
  readonly opened: Promise<unknown>;
  readonly closeCode: Promise<number>;
  protocol = '';
  texts = 0;
  pongs = 0;

  constructor(path: string, protocols: string[], bridge?: Bridge) {
    // The library refuses the name of the tunnel's subprotocol, so it is not told of any.
    const offer = protocols.length > 0 ? { 'sec-websocket-protocol': protocols.join() } : {};
    this.socket = new WebSocket(`ws+unix:${socketPath}`, { headers: { ...egressHeaders(path, bridge), ...offer } });
    this.socket.on('upgrade', ({ headers }) => {
      this.protocol = headers['sec-websocket-protocol'] ?? '';
      delete headers['sec-websocket-protocol'];
    });
    this.socket.on('message', (data: Buffer, isBinary) => {
      this.messages.push(data);
      if (!isBinary) this.texts++;
    });
    this.socket.on('pong', () => this.pongs++).on('error', () => undefined);
    this.opened = new Promise((resolve) => this.socket.on('open', resolve));
    this.closeCode = new Promise((resolve) => this.socket.on('close', resolve));
    onTestFinished(() => this.socket.terminate());
  }

  channel(id: number): Buffer {
    return Buffer.concat(this.messages.filter(([first]) => first === id).map((message) => message.subarray(1)));
  }

  status(): unknown {
    return JSON.parse(this.channel(3).toString());
  }
}

async function translated(path = EXEC): Promise<[Client, SpdyCommand, Duplex, IncomingMessage]> {
  const client = new Client(path, [V5], { type: 'remote-command' });
  const [incoming, socket] = await kubelet.nextUpgrade();
  const command = new SpdyCommand(socket);
  await client.opened;
  expect(client.protocol).toBe(V5);
  return [client, command, socket, incoming];
}

async function acceptWebSocket(): Promise<[WebSocket, Duplex]> {
  const [incoming, socket, head] = await kubelet.nextUpgrade();
  return new Promise((resolve) => webSockets.handleUpgrade(incoming, socket, head, (ws) => resolve([ws, socket])));
}

describe('exec translated to SPDY', () => {
  test('stdin arrives whole, and output follows its end', async () => {
    const [client, command, , incoming] = await translated();
    expect([incoming.method, incoming.url, incoming.headers['sec-websocket-key']]).toEqual(['POST', EXEC, undefined]);
    expect([...command.streams.keys()]).toEqual(['error', 'stdin', 'stdout', 'stderr']);
    client.socket.send(Buffer.of(0), { fin: false });
    client.socket.send(FILE);
    client.socket.send(Buffer.of(255, 0));
    await eventually(() => command.ended.has('stdin'));
    expect(digest(command.input('stdin'))).toBe(digest(FILE));
    command.send('stdout', 'out');
    command.send('stderr', 'err');
    command.finish({ status: 'Success' });
    expect(await client.closeCode).toBe(1000);
    expect(client.messages.map(String)).toEqual([
      '\x01',
      '\x01out',
      '\x02err',
      '\x03{"metadata":{},"status":"Success"}',
    ]);
  });

  test('a terminal has a resize stream and no stderr', async () => {
    const [client, command] = await translated(`${EXEC}&tty=1`);
    expect([...command.streams.keys()]).toEqual(['error', 'stdin', 'stdout', 'resize']);
    client.socket.send(Buffer.from('\x04{"Width":80,"Height":24}'));
    await eventually(() => command.input('resize').length > 0);
    expect(command.input('resize').toString()).toBe('{"Width":80,"Height":24}');
  });

  const exit = {
    status: 'Failure',
    reason: 'NonZeroExitCode',
    details: { causes: [{ reason: 'ExitCode', message: '7' }] },
  };
  test.each([
    [exit, { ...exit, message: 'command terminated with non-zero exit code: command terminated with exit code 7' }],
    [
      { status: 'Failure', message: 'no shell' },
      { code: 500, message: 'Internal error occurred: no shell' },
    ],
    [undefined, { code: 500, message: expect.stringContaining('closed before the command ended') }],
  ])('the status %j', async (reported, told) => {
    const [client, command, socket] = await translated();
    if (reported === undefined) socket.destroy();
    else command.finish(reported);
    await client.closeCode;
    expect(client.status()).toMatchObject(told);
  });

  test('a stalled reader stops the kubelet, keeps its pings from it, and then gets everything', async () => {
    const [client, command, socket] = await translated();
    client.socket.ping();
    await eventually(() => command.pings + client.pongs > 0);
    const pings = command.pings;
    client.socket.pause();
    const written = await fill(socket, () => command.send('stdout', CHUNK));
    expect(written).toBeLessThan(MAX_IN_FLIGHT);
    client.socket.ping();
    client.socket.send(Buffer.of(255, 0));
    await eventually(() => command.ended.has('stdin'));
    command.finish({ status: 'Success' });
    client.socket.resume();
    expect([await client.closeCode, client.channel(1).length]).toEqual([1000, written]);
    expect([command.pings - pings, client.pongs]).toEqual([0, 2]);
  });

  test('a client that goes away ends the command', async () => {
    const [client, , socket] = await translated();
    client.socket.terminate();
    await once(socket, 'end');
    expect(socket.readableEnded).toBe(true);
  });

  test('a kubelet that refuses SPDY gets the WebSocket', async () => {
    const client = new Client(EXEC, [V5], { type: 'remote-command' });
    (await kubelet.nextUpgrade())[1].end('HTTP/1.1 405 Method Not Allowed\r\ncontent-length: 0\r\n\r\n');
    (await acceptWebSocket())[0].close(1000);
    expect(await client.closeCode).toBe(1000);
  });

  test('any other refusal is passed on', async () => {
    const client = new Client(EXEC, [V5], { type: 'remote-command' });
    (await kubelet.nextUpgrade())[1].end('HTTP/1.1 404 Not Found\r\ncontent-type: text/plain\r\n\r\nno pod');
    const [, answer] = (await once(client.socket, 'unexpected-response')) as [unknown, IncomingMessage];
    expect([answer.statusCode, answer.headers['content-type'], await text(answer)]).toEqual([
      404,
      'text/plain',
      'no pod',
    ]);
  });
});

test('a tunnel for port forwarding becomes SPDY', async () => {
  const client = new Client('/portForward/default/p', ['SPDY/3.1+portforward.k8s.io'], { type: 'port-forward' });
  const [incoming, socket] = await kubelet.nextUpgrade();
  expect(incoming.headers).toMatchObject({ upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'portforward.k8s.io' });
  acceptSpdy(socket, 'portforward.k8s.io');
  socket.pipe(socket);
  await client.opened;
  client.socket.send(FILE);
  await eventually(() => client.messages.reduce((sum, { length }) => sum + length, 0) === FILE.length);
  socket.end();
  expect([client.protocol, await client.closeCode]).toEqual(['SPDY/3.1+portforward.k8s.io', 1000]);
  expect(digest(Buffer.concat(client.messages))).toBe(digest(FILE));
});

test('exec over WebSocket: a slow reader that pings gets all that a closed kubelet sent', async () => {
  const client = new Client(EXEC, [V5]);
  const [command, socket] = await acceptWebSocket();
  let pings = 0;
  command.on('ping', () => pings++);
  await client.opened;
  client.socket.ping();
  await eventually(() => pings === 1);
  for (let at = 0; at < FILE.length; at += 1e6)
    command.send(Buffer.concat([Buffer.of(1), FILE.subarray(at, at + 1e6)]));
  command.close(1000);
  socket.end(() => socket.destroy());
  client.socket.on('message', () => {
    client.socket.pause();
    client.socket.ping();
    setTimeout(() => client.socket.resume(), 20);
  });
  expect([await client.closeCode, digest(client.channel(1))]).toEqual([1000, digest(FILE)]);
  expect(pings).toBe(1);
  expect(client.pongs).toBeGreaterThan(0);
});

test('the heads of a streamed request and its response do not wait for their bodies', async () => {
  const outgoing = request({ socketPath, method: 'POST', headers: egressHeaders('/quiet') });
  onTestFinished(() => void outgoing.on('error', () => undefined).destroy());
  outgoing.flushHeaders();
  const [, response] = (await once(kubelet.server, 'request')) as [IncomingMessage, ServerResponse];
  response.writeHead(202).flushHeaders();
  expect((await once(outgoing, 'response'))[0].statusCode).toBe(202);
});

describe('a log over WebSocket', () => {
  async function log(subprotocol: string): Promise<[Client, ServerResponse]> {
    const path = '/containerLogs/default/p/c?follow=true';
    const client = new Client('/', subprotocol ? [subprotocol] : [], { type: 'log', path, subprotocol });
    const [incoming, response] = (await once(kubelet.server, 'request')) as [IncomingMessage, ServerResponse];
    expect([incoming.url, incoming.headers.upgrade]).toEqual([path, undefined]);
    response.flushHeaders();
    await client.opened;
    expect(client.protocol).toBe(subprotocol);
    return [client, response];
  }

  test.each([
    ['', ['', 'line\n'], 0],
    ['binary.k8s.io', ['', 'line\n'], 0],
    ['base64.binary.k8s.io', ['', 'bGluZQo='], 2],
  ])('with the subprotocol "%s"', async (subprotocol, messages, texts) => {
    const [client, response] = await log(subprotocol);
    response.end('line\n');
    expect([await client.closeCode, client.messages.map(String), client.texts]).toEqual([1000, messages, texts]);
  });

  test('a stalled reader stops the kubelet, and then gets everything', async () => {
    const [client, response] = await log('');
    client.socket.pause();
    const written = await fill(response, () => response.write(CHUNK));
    expect(written).toBeLessThan(MAX_IN_FLIGHT);
    response.end();
    client.socket.resume();
    expect([await client.closeCode, Buffer.concat(client.messages).length]).toEqual([1000, written]);
  });

  test('a client that closes cancels the request', async () => {
    const [client, response] = await log('');
    client.socket.close();
    await once(response, 'close');
    expect(response.writableEnded).toBe(false);
  });
});

describe('a wrapped upgrade', () => {
  async function wrapped(protocol: string): Promise<[client: Duplex, kubelet: Duplex]> {
    const proxy = createServer().on('upgrade', (incoming, socket, early) =>
      wrapUpgrade(incoming, socket, early, (headers) => {
        const target = egressHeaders('/', { type: 'upgrade', path: EXEC, method: 'POST', protocol: 'SPDY/3.1' });
        return request({ socketPath, headers: { ...headers, ...target } }).on('upgrade', (answer) => {
          answer.headers[WRAPPED_RESPONSE_HEADER] = answer.headers[BRIDGED_HEADER];
        });
      }),
    );
    const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1' };
    const outgoing = request({ host: '127.0.0.1', port: await listen(proxy), method: 'POST', headers }).end();
    const [incoming, socket] = await kubelet.nextUpgrade();
    expect([incoming.method, incoming.url, incoming.headers.upgrade]).toEqual(['POST', EXEC, 'SPDY/3.1']);
    acceptSpdy(socket, protocol);
    const [answer, client] = (await once(outgoing, 'upgrade')) as [IncomingMessage, Duplex];
    expect(answer.headers).toEqual({ ...headers, 'x-stream-protocol-version': protocol });
    client.allowHalfOpen = true;
    onTestFinished(() => void [client.destroy(), proxy.close()]);
    return [client, socket];
  }

  test.each([
    ['client', 0],
    ['kubelet', 1],
  ])('keeps half-close if the %s ends first', async (_, index) => {
    const ends = await wrapped('other');
    const [first, second] = [ends[index]!, ends[1 - index]!];
    const chunks: Buffer[] = [];
    first.end(FILE);
    await once(
      second.on('data', (bytes) => chunks.push(bytes)),
      'end',
    );
    second.end(Buffer.concat(chunks));
    expect(digest(await buffer(first))).toBe(digest(FILE));
  });

  test.each([0, 1])('stops a writer whose reader has stalled (%i)', async (index) => {
    const writer = (await wrapped('other'))[index]!;
    expect(await fill(writer, () => writer.write(CHUNK))).toBeLessThan(MAX_IN_FLIGHT);
  });

  test("answers a command's ping between two frames of output", async () => {
    const [client, socket] = await wrapped('v4.channel.k8s.io');
    const frame = Buffer.of(0x80, 3, 0, 2, 0, 0, 0, 6, 0, 0, 0, 1, 8, 9);
    const chunks: Buffer[] = [];
    vi.useFakeTimers({ toFake: ['Date'] });
    onTestFinished(() => void vi.useRealTimers());
    socket.write(frame.subarray(0, -1));
    await once(
      client.on('data', (bytes) => chunks.push(bytes)),
      'data',
    );
    for (const byte of SPDY_PING) client.write(Buffer.of(byte));
    client.end();
    await once(
      socket.on('data', (bytes) => chunks.push(bytes)),
      'end',
    );
    socket.end(frame.subarray(-1));
    await once(client, 'end');
    expect(Buffer.concat(chunks)).toEqual(Buffer.concat([frame, SPDY_PING]));
  });
});

test('input that was not yet read survives failed writes to its sender', async () => {
  const server = createTcpServer({ allowHalfOpen: true });
  await listen(server);
  const pair = async (): Promise<[Socket, Socket]> => {
    const outer = connect((server.address() as AddressInfo).port, '127.0.0.1');
    return [outer, (await once(server, 'connection'))[0]];
  };
  const [[client, clientSide], [peer, peerSide]] = [await pair(), await pair()];
  onTestFinished(() => void [client.destroy(), server.close()]);
  const sent = CHUNK.subarray(0, 30_000);
  splice(clientSide, peerSide);
  // Leaves the input in the kernel, as a slow client does.
  const { _handle: handle } = peerSide as unknown as { _handle: { readStop(): void; readStart(): void } };
  await sleep(0);
  handle.readStop();
  await new Promise((resolve) => peer.write(sent, resolve));
  await once(peer.resetAndDestroy(), 'close');
  client.write('ping');
  await once(clientSide, 'data');
  await sleep(0);
  expect(peerSide.destroyed).toBe(false);
  handle.readStart();
  expect(digest(await buffer(client))).toBe(digest(sent));
});
