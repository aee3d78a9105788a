import { base64url } from 'jose';
import { describe, expect, it } from 'vitest';
import { parseConfig } from '../../../src/apiserver/config/index.ts';
import { decodeTarget, encodeTarget, TARGET_HEADER } from '../../../src/apiserver/outbound/egress-protocol.ts';
import { peekRequestInfo } from '../../../src/apiserver/request/info.ts';
import { generateRootKey, operatorToken } from '../../../src/apiserver/tenants/root-key.ts';
import { settingsSourceOf } from '../../../src/deployment/environment.ts';
import { cpuLimitOf } from '../../../src/deployment/isolates/cpu-limit.ts';
import { forwardEgress } from '../../../src/deployment/isolates/egress.ts';
import { grantOf, replaceOperatorToken } from '../../../src/deployment/isolates/grant.ts';
import { restrictClientHeaders } from '../../../src/deployment/isolates/response-headers.ts';

it.each([
  ['GET', '/clusters/a/api/v1/namespaces/b/pods/c', 10_000],
  ['GET', '/clusters/a/api/v1/namespaces/b/pods/c?watch=1', 10_000],
  ['POST', '/clusters/a/api/v1/namespaces/b/pods?watch=1', 10_000],
  ['DELETE', '/api/v1/namespaces/b/pods/c', 10_000],
  ['GET', '/openapi/v2', 10_000],
  ['GET', '/api/v1/watch', 10_000],
  ['GET', '/clusters/a/api/v1/pods?watch=1', undefined],
  ['GET', '/api/v1/pods', undefined],
  ['GET', '/api/v1/namespaces/b/pods/c/log', undefined],
  ['DELETE', '/api/v1/namespaces/b/pods', undefined],
])('limits the CPU time of %s %s to %s', (method, path, limit) => {
  expect(cpuLimitOf(method, peekRequestInfo({ method, url: `https://host${path}` }))).toBe(limit);
});

describe('a grant', () => {
  const ring = [generateRootKey(), generateRootKey()];
  const text = JSON.stringify({
    tenant: { uid: 'own', name: 'default', replicas: [1] },
    staticTokens: 'hidden,a,1',
    securePort: 7,
  });
  const configured = settingsSourceOf(text);

  it('has GUNWALE_CONFIG for its cluster, and only what is inherited for others', async () => {
    expect((await grantOf('own', undefined, configured)).settings).toBe(text);
    const other = await grantOf('c--1', ring[0], configured);
    expect(parseConfig(other.settings!)).toMatchObject({ securePort: 7, staticTokens: '' });
  });

  it('changes with the root key', async () => {
    const grants = await Promise.all([ring[0], ring[0], ring.join()].map((key) => grantOf('own', key, configured)));
    expect(new Set(grants.map(({ digest }) => digest)).size).toBe(2);
  });

  it.each(ring)('stands for the operator token in both headers (%#)', async (key) => {
    const headersOf = (token: string) => ({
      authorization: `bearer ${token}`,
      'sec-websocket-protocol': `v5.channel.k8s.io, base64url.bearer.authorization.k8s.io.${base64url.encode(token)}`,
    });
    const grant = await grantOf('own', ring.join(), configured);
    const replaced = async (token: string) => {
      const headers = new Headers(headersOf(token));
      await replaceOperatorToken(headers, ring.join(), grant);
      return Object.fromEntries(headers);
    };
    expect(await replaced(await operatorToken(key))).toEqual(headersOf(grant.secrets!.operatorTokens[0]!));
    const wrong = await operatorToken(generateRootKey());
    expect(await replaced(wrong)).toEqual(headersOf(wrong));
  });
});

describe('the gateway to the egress service', () => {
  async function send(target: Parameters<typeof encodeTarget>[0]) {
    const sent: Headers[] = [];
    const fetch = async (_: unknown, { headers }: RequestInit) => {
      sent.push(new Headers(headers));
      return new Response();
    };
    const request = new Request('http://egress/', {
      headers: { [TARGET_HEADER]: encodeTarget(target), 'x-egress-key': 'x' },
    });
    await forwardEgress({ EGRESS: { fetch } as Fetcher, EGRESS_KEY: 'key' }, 'c--1', request);
    return sent[0]!;
  }

  it("adds the key and the cluster's own uid, and always a policy", async () => {
    const headers = await send({ url: 'https://a/', tenant: 'c--2' });
    expect([headers.get('x-egress-guarded-key'), headers.get('x-egress-key')]).toEqual(['key', null]);
    const policy = { tenant: 'c--1', allow: [] };
    expect(decodeTarget(headers.get(TARGET_HEADER)!)).toMatchObject({ url: 'https://a/', tenant: 'c--1', policy });
  });

  it('closes no streams', () => expect(send({ close: 'c--2' })).rejects.toThrow('may not close'));
});

describe("the headers of an isolate's response", () => {
  function restricted(sent: HeadersInit, headers: HeadersInit = {}, url = 'https://host/clusters/a/api'): Headers {
    const result = new Headers(sent);
    restrictClientHeaders(result, new Request(url, { headers }), 'a');
    return result;
  }

  it.each<[HeadersInit, boolean]>([
    [{ 'x-forwarded-for': '127.0.0.1', authorization: 'Bearer t' }, false],
    [{ 'x-forwarded-for': '127.0.0.1', authorization: 'Basic YTpi' }, true],
    [{ 'x-forwarded-for': '127.0.0.1' }, true],
    [{ authorization: 'Bearer t' }, true],
  ])('for a request with %o are sandboxed: %s', (request, isSandboxed) => {
    const headers = restricted({ 'set-cookie': 'a=b' }, request);
    expect([headers.has('content-security-policy'), !headers.has('set-cookie')]).toEqual([isSandboxed, isSandboxed]);
  });

  it('can allow an origin, but no header with which it could pose as kubectl proxy', () => {
    const origin = 'https://page.test';
    const sent = { 'access-control-allow-origin': origin, 'access-control-allow-headers': 'x-forwarded-for' };
    const headers = restricted(sent, { origin });
    expect(headers.get('access-control-allow-origin')).toBe(origin);
    expect(headers.get('access-control-allow-headers')).not.toMatch(/forwarded/i);
  });

  it("keep HSTS on the cluster's own host", () => {
    const [name, value] = ['strict-transport-security', 'max-age=1'];
    expect(restricted({ [name]: value }, {}, 'https://a.host/api').get(name)).toBe(value);
  });

  it('set no cookie through a wrapped upgrade', () => {
    const name = 'x-gunwale-upgrade-response';
    expect(restricted({ [name]: btoa('A: b\nSet-Cookie : c=d\r\n') }).get(name)).toBe(btoa('A: b\r\n'));
  });
});
