/** Workers and egress services of each release, with and without a proxy between them. Ports are fixed, as the namespace is empty. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { type OutboundRequest, outboundOf } from '../../../src/apiserver/outbound/index.ts';
import { type Egress, openEgress } from '../../../src/egress/index.ts';
import { PING_MS } from '../../../src/egress/replies.ts';
import { FIRST_RELEASE, RELEASE_0_1_0, releaseFolder } from '../../support/release.ts';
import { type Page, startProxy, type TunnelProxy } from './proxy.ts';

const [host, PEER, CLOSED] = ['127.0.0.1', 7100, 7101];
const PORTS = { current: 7102, [FIRST_RELEASE]: 7103, [RELEASE_0_1_0]: 7104 } as const;
const RELEASES = [FIRST_RELEASE, RELEASE_0_1_0] as const;
type Version = keyof typeof PORTS;

const REFUSED = { url: `http://${host}:${CLOSED}/` };
const services: Egress[] = [];
const proxies = {} as Record<Version, TunnelProxy>;
const seen: IncomingMessage[] = [];
const peer = createServer((request, response) => {
  seen.push(request);
  const name = request.url!.slice(1);
  if (name === 'echo') request.pipe(response);
  else if (name === 'gzip' || name === 'br')
    response.writeHead(200, { 'content-encoding': name }).end((name === 'br' ? brotliCompressSync : gzipSync)('text'));
  else if (name !== 'held')
    response.writeHead(Number(name), { 'x-peer': 'yes', 'x-egress-refused': 'key' }).end(`peer ${name}`);
});

const at = (path: string | number): { url: string } => ({ url: `http://${host}:${PEER}/${path}` });
const direct = (version: Version): string => `http://${host}:${PORTS[version]}/`;
const send = (service: string, request: Partial<OutboundRequest>, create = outboundOf): Promise<Response> =>
  create({ EGRESS_URL: service, EGRESS_KEY: 'key' })({ method: 'GET', ...at(200), ...request });
const call = (request: Partial<OutboundRequest> = {}): Promise<Response> => send(proxies.current.url, request);
const summary = async (response: Response): Promise<string> => `${response.status} ${await response.text()}`;
const held = async (): Promise<ServerResponse> => (await once(peer, 'request'))[1];

beforeAll(async () => {
  await once(peer.listen(PEER, host), 'listening');
  for (const version of ['current', ...RELEASES] as const) {
    const module =
      version === 'current' ? { openEgress } : await import(join(releaseFolder(version), 'src/local/egress.ts'));
    services.push(await module.openEgress({ host, port: PORTS[version] }, 'key'));
    proxies[version] = await startProxy(PORTS[version]);
  }
});
afterEach(() => {
  vi.useRealTimers();
  seen.length = 0;
  for (const proxy of Object.values(proxies)) proxy.intercept = undefined;
});
afterAll(() => {
  for (const server of [...services, ...Object.values(proxies)]) server.close();
  peer.close().closeAllConnections();
});

describe('behind a proxy that replaces 502 and 504', () => {
  it.each([200, 204, 302, 304, 403, 424, 502, 504])("the peer's %i arrives, also for HEAD", async (status) => {
    for (const method of ['GET', 'HEAD']) {
      const response = await call({ ...at(status), method });
      const hasBody = method === 'GET' && status !== 204 && status !== 304;
      expect(await summary(response)).toBe(`${status} ${hasBody ? `peer ${status}` : ''}`);
      expect([...response.headers.keys()].filter((name) => name.startsWith('x-'))).toEqual(['x-peer']);
    }
    expect(seen).toHaveLength(2);
  });

  it.each(['GET', 'HEAD', 'POST'])("the service's errors arrive for %s", async (method) => {
    await expect(call({ ...REFUSED, method })).rejects.toThrow('connection refused');
    const guarded = outboundOf({ EGRESS_URL: proxies.current.url, EGRESS_KEY: 'key' }, { tenant: 'a', allow: [] });
    await expect(guarded({ ...at(200), method })).rejects.toThrow('spec.egress.allow');
  });

  it('large and compressed bodies arrive whole', async () => {
    const body = Array.from({ length: 200_000 }, (_, i) => i).join();
    expect((await (await call({ ...at('echo'), method: 'POST', body })).text()) === body).toBe(true);
    for (const encoding of ['gzip', 'br']) expect(await summary(await call(at(encoding)))).toBe('200 text');
  });

  it("the proxy is told not to cache, and the peer gets only the caller's cache headers", async () => {
    const asked: unknown[] = [];
    proxies.current.intercept = ({ headers }) => void asked.push(headers['cache-control']);
    await call();
    await call({ headers: { 'cache-control': 'max-age=1' } });
    expect(asked[0]).toBe('no-cache');
    expect(seen.map(({ headers }) => [headers['cache-control'], headers.pragma])).toEqual([
      [undefined, undefined],
      ['max-age=1', undefined],
    ]);
  });

  it("the service sends bytes while the peer is silent, before and after the peer's headers", async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    async function pinged(): Promise<void> {
      const before = proxies.current.latest.body.length;
      vi.advanceTimersByTime(PING_MS);
      while (proxies.current.latest.body.length === before) await new Promise((resolve) => setTimeout(resolve, 1));
    }
    const previous = proxies.current.latest;
    const pending = call(at('held'));
    const response = await held();
    while (proxies.current.latest === previous) await new Promise((resolve) => setTimeout(resolve, 1));
    await pinged();
    response.flushHeaders();
    const received = await pending;
    await pinged();
    response.end('at last');
    expect(await summary(received)).toBe('200 at last');
  });

  it.each([
    ['the peer', (response: ServerResponse) => response.destroy(), 'unexpected EOF'],
    ['the proxy', () => proxies.current.cut(), 'ended early'],
  ])('a body that %s cuts short is an error', async (_, cut, error) => {
    const pending = call(at('held'));
    const response = await held();
    response.write('start');
    const reader = (await pending).body!.getReader();
    expect(Buffer.from((await reader.read()).value).toString()).toBe('start');
    cut(response);
    await expect(reader.read()).rejects.toThrow(error);
  });

  it("cancelling a body closes the peer's connection", async () => {
    const pending = call(at('held'));
    const response = await held();
    response.flushHeaders();
    await Promise.all([once(response, 'close'), (await pending).body!.cancel()]);
  });

  it('a cached response to another call is an error', async () => {
    await (await call()).text();
    proxies.current.intercept = () => proxies.current.latest;
    await expect(call()).rejects.toThrow('a cache sent the response to another call');
  });
});

const PAGES: [Page, string][] = [
  [{ status: 302, headers: { location: 'https://team.example/login' } }, 'Cloudflare Access login'],
  [{ status: 403 }, 'the WAF) rejected the request with 403'],
  [{ status: 530 }, 'responded with 530; the service or its tunnel may be down'],
  [{ status: 200, body: '{"status":{"allowed":true}}' }, 'another server at its URL responded with 200'],
];

it.each(PAGES)("a proxy's own %j is an error", async (page, cause) => {
  for (const proxy of Object.values(proxies)) {
    proxy.intercept = () => page;
    await expect(send(proxy.url, {})).rejects.toThrow(cause);
  }
  proxies.current.intercept = ({ headers }) => ('x-egress-target' in headers ? page : undefined);
  await expect(call()).rejects.toThrow(cause);
  expect(seen).toHaveLength(0);
});

describe.each(RELEASES)('release %s', (release) => {
  it('its service works, and calls the peer once', async () => {
    const ok = { ...at('echo'), method: 'POST', body: 'sent' };
    for (const url of [direct(release), proxies[release].url])
      expect(await summary(await send(url, ok))).toBe('200 sent');
    expect(seen).toHaveLength(2);
    expect(await summary(await send(direct(release), at(502)))).toBe('502 peer 502');
    await expect(send(direct(release), REFUSED)).rejects.toThrow('connection refused');
  });

  it("its service's errors, which a proxy replaces, are not taken for the peer's", async () => {
    await expect(send(proxies[release].url, REFUSED)).rejects.toThrow('the operator must update the service');
  });

  it('its Worker works with the current service, and gets its errors through a proxy', async () => {
    const released = (await import(join(releaseFolder(release), 'src/outbound/index.ts'))).outboundOf;
    for (const status of [200, 502])
      expect(await summary(await send(direct('current'), at(status), released))).toBe(`${status} peer ${status}`);
    await expect(send(proxies.current.url, REFUSED, released)).rejects.toThrow('connection refused');
  });
});
