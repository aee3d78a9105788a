/** The egress service against a mock on loopback. The namespace is empty, so ports are fixed. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import {
  encodeTarget,
  FAILURE_HEADER,
  GUARDED_KEY_HEADER,
  TARGET_HEADER,
} from '../../../src/apiserver/outbound/egress-protocol.ts';
import { type OutboundRequest, outboundOf } from '../../../src/apiserver/outbound/index.ts';
import { type Egress, openEgress } from '../../../src/egress/index.ts';
import { releaseFolder } from '../../support/release.ts';

const [host, PEER, CURRENT, RELEASED] = ['127.0.0.1', 7000, 7001, 7002];
const url = `http://${host}:${PEER}/`;
const services: Egress[] = [];
let seen: IncomingMessage[] = [];
const peer = createServer((incoming, response) => {
  seen.push(incoming);
  if (incoming.url === '/redirect') response.writeHead(307, { location: url });
  if (incoming.url !== '/slow') response.end('reached');
});

const through = (port: number, key = 'key') => ({ EGRESS_URL: `http://${host}:${port}/`, EGRESS_KEY: key });
async function call(
  allow: string[] | undefined,
  sent: Partial<OutboundRequest> = {},
  env: object = through(CURRENT),
  tenant = 'a',
): Promise<string> {
  return (await outboundOf(env, allow && { tenant, allow })({ method: 'GET', url, ...sent })).text();
}

async function upgrade(port: number, allow: string[]): Promise<IncomingMessage> {
  const target = encodeTarget({ url, policy: { tenant: 'a', allow } });
  const headers = { connection: 'upgrade', upgrade: 'websocket', [GUARDED_KEY_HEADER]: 'key', [TARGET_HEADER]: target };
  return (await once(request({ host, port, headers, agent: false }).end(), 'response'))[0].resume();
}

beforeAll(async () => {
  await once(peer.listen(PEER, host), 'listening');
  const released = await import(join(releaseFolder(), 'src/local/egress.ts'));
  services.push(
    await openEgress({ host, port: CURRENT }, 'key'),
    await released.openEgress({ host, port: RELEASED }, 'key'),
  );
});
beforeEach(() => {
  seen = [];
});
afterAll(() => {
  for (const service of services) service.close();
  peer.close().closeAllConnections();
});

it.each(['127.0.0.1', 'localhost', '127.1', '2130706433', ''])(
  'denies "%s" even while a connection to it is open',
  async (name) => {
    const sent = { url: 'http://allowed.example/', dial: { host: name, port: PEER } };
    expect([await call(undefined, sent), await call([host], sent)]).toEqual(['reached', 'reached']);
    await expect(call(['allowed.example', `${host}:${CURRENT}`], sent)).rejects.toThrow('spec.egress.allow');
    expect(seen).toHaveLength(2);
  },
);

it.each([
  ['the service', through(CURRENT)],
  ['local fetch', { GUNWALE_LOCAL_FETCH: '1' }],
])('%s allows a name, and follows no redirect', async (_, env) => {
  const sent = { url: `http://localhost:${PEER}/redirect` };
  await expect(call([], sent, env)).rejects.toThrow('spec.egress.allow');
  await call(['localhost'], sent, env);
  expect(seen.map((one) => one.url)).toEqual(['/redirect']);
});

it('guards WebSockets', async () => {
  expect((await upgrade(CURRENT, [])).headers[FAILURE_HEADER]).toContain('spec.egress.allow');
  expect(seen).toHaveLength(0);
  expect((await upgrade(CURRENT, [host])).statusCode).toBe(200);
});

it("ignores a client's target header, and keeps the key from the peer", async () => {
  const headers = { 'X-Egress-Target': `${encodeTarget({ url })}=` };
  await expect(call([], { headers })).rejects.toThrow('spec.egress.allow');
  await call([host], { headers });
  expect(Object.keys(seen[0]!.headers).join()).not.toContain('egress');
});

it('keeps connections per tenant, and evicts a pool without ending its calls', async () => {
  const slow = call([host], { url: `${url}slow` });
  const [, response] = (await once(peer, 'request')) as [IncomingMessage, ServerResponse];
  for (let i = 0; i < 260; i++) await call([host], {}, undefined, `tenant-${i}`);
  await call([host], {}, undefined, 'tenant-200');
  expect(new Set(seen.map(({ socket }) => socket)).size).toBe(261);
  response.end('late');
  expect(await slow).toBe('late');
});

it('fails closed with the released service, which goes on serving default', async () => {
  await expect(call([host], {}, through(RELEASED))).rejects.toThrow('the egress service is too old');
  await expect(upgrade(RELEASED, [host])).rejects.toThrow('socket hang up');
  await expect(call([host], {}, through(CURRENT, 'wrong'))).rejects.toThrow('refused the key');
  expect(seen).toHaveLength(0);
  expect(await call(undefined, {}, through(RELEASED))).toBe('reached');
});
