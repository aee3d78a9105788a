/** Deleting a cluster ends its calls in progress, and those of no other cluster. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parseConfig } from '../../../src/apiserver/config/index.ts';
import { clusterOutbound } from '../../../src/apiserver/nodes/outbound.ts';
import {
  decodeTarget,
  encodeTarget,
  KEY_HEADER,
  TARGET_HEADER,
} from '../../../src/apiserver/outbound/egress-protocol.ts';
import { type Egress, serveEgress } from '../../../src/egress/index.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { viewOf } from '../../support/view.ts';

const HOST = '127.0.0.1';
const KEY = 'key';

/** Responds, and then stays silent. */
const peer = createServer((_, response) => response.write('a')).on('upgrade', (_, socket) => {
  socket.resume().on('end', () => socket.end());
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
});
const portOf = (server: typeof peer): number => (server.address() as AddressInfo).port;

let egress: Egress;
let service: typeof peer;
/** The service's ends of its connections from the Worker. */
const accepted: Socket[] = [];

beforeAll(async () => {
  await once(peer.listen(0, HOST), 'listening');
  egress = await serveEgress(KEY, async (handler, options) => {
    service = createServer(options, handler).on('connection', (socket) => accepted.push(socket));
    await once(service.listen(0, HOST), 'listening');
    return service;
  });
});

afterAll(() => {
  egress.close();
  peer.close().closeAllConnections();
});

function send(target: Parameters<typeof encodeTarget>[0], more: object = {}): Promise<IncomingMessage> {
  const headers = { [KEY_HEADER]: KEY, [TARGET_HEADER]: encodeTarget(target), ...more };
  return new Promise((resolve, reject) => {
    const sent = request({ host: HOST, port: portOf(service), agent: false, headers });
    sent.on('response', (response) => resolve(response.resume().on('error', () => response.destroy())));
    sent.on('upgrade', (response, socket) => {
      socket.resume().on('error', () => socket.destroy());
      resolve(response);
    });
    sent.on('error', reject).end();
  });
}

test.each([
  ['responses', {}, 200],
  ['upgraded connections', { connection: 'Upgrade', upgrade: 'websocket' }, 101],
])("the egress service closes one cluster's %s", async (_, headers, status) => {
  const url = `http://${HOST}:${portOf(peer)}/`;
  accepted.length = 0;
  for (const tenant of ['a', 'b']) expect((await send({ url, tenant }, headers)).statusCode).toBe(status);
  expect((await send({ close: 'a' })).statusCode).toBe(204);
  expect(accepted.slice(0, 2).map(({ writable }) => writable)).toEqual([false, true]);
});

test("a cluster's calls name it to the egress service", async () => {
  const fetch = vi.fn(async (_url: string, _init: RequestInit) => new Response());
  const config = parseConfig(JSON.stringify({ tenant: { uid: 'a', name: 'default', replicas: [1] } }));
  const outbound = clusterOutbound({ EGRESS: { fetch } } as unknown as Bindings, config, () =>
    viewOf(memoryKeyspace()),
  );
  await outbound({ url: 'https://hook.example/', method: 'GET' });
  const headers = new Headers(fetch.mock.lastCall![1].headers);
  expect(decodeTarget(headers.get(TARGET_HEADER)!)).toMatchObject({ tenant: 'a' });
});
