/** A malformed limit in a token must not read as no limit, and a peer's response has a limit on size. */
import { CompactSign, exportJWK, generateKeyPair } from 'jose';
import { beforeEach, describe, expect, test } from 'vitest';
import { authenticate } from '../../../../src/apiserver/authn/index.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import type { UserInfo } from '../../../../src/machinery/api/identity.ts';
import { type MemoryKeyspace, memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { makeDeps, now, store } from './support.ts';

const ISSUER = 'https://id.example';
const SECONDS = now.getTime() / 1000;
const UNAUTHORIZED = { status: { code: 401 } };
const MIB = 1 << 20;

const keys = await generateKeyPair('ES256', { extractable: true });
let keyspace: MemoryKeyspace;
beforeEach(() => {
  keyspace = memoryKeyspace();
});

const sign = (claims: object): Promise<string> =>
  new CompactSign(Buffer.from(JSON.stringify(claims))).setProtectedHeader({ alg: 'ES256' }).sign(keys.privateKey);

async function userOf(token: string, settings: object, outbound?: Outbound): Promise<UserInfo> {
  const tenant = { uid: crypto.randomUUID(), name: 'default', replicas: [1] };
  const deps = makeDeps(parseConfig(JSON.stringify({ tenant, ...settings })), keyspace, now, outbound && { outbound });
  const request = new Request('https://server', { headers: { authorization: `Bearer ${token}` } });
  return (await authenticate(request, deps)).user;
}

describe('an ID token', () => {
  const claimMappings = { username: { claim: 'sub', prefix: '' }, groups: { claim: 'groups', prefix: '' } };
  const authentication = { jwt: [{ issuer: { url: ISSUER, audiences: ['cluster'] }, claimMappings }] };
  const idToken = (claims: object): Promise<string> =>
    sign({ iss: ISSUER, aud: 'cluster', sub: 'ann', exp: SECONDS + 60, ...claims });

  /** `documents` replace or add to those of the provider. */
  async function userWith(claims: object, documents: Record<string, string> = {}): Promise<UserInfo> {
    const served: Record<string, string> = {
      '/.well-known/openid-configuration': JSON.stringify({ issuer: ISSUER, jwks_uri: `${ISSUER}/keys` }),
      '/keys': JSON.stringify({ keys: [await exportJWK(keys.publicKey)] }),
      ...documents,
    };
    const provider: Outbound = async ({ url }) => new Response(served[new URL(url).pathname]);
    return userOf(await idToken(claims), { authentication }, provider);
  }

  test('is accepted with times in either form', async () => {
    expect((await userWith({ exp: `${SECONDS + 60}`, nbf: SECONDS })).name).toBe('ann');
  });

  test.each<[string, object]>([
    ['a start in a list', { nbf: [SECONDS - 60] }],
    ['a start that is no number', { nbf: '' }],
    ['an expiry that overflows in Go', { exp: 1e19 }],
    ['an audience that is no string', { aud: ['cluster', 1] }],
    ['an earlier expiry in capitals', { EXP: SECONDS - 60 }],
  ])('with %s gets 401', async (_, claims) => {
    await expect(userWith(claims)).rejects.toMatchObject(UNAUTHORIZED);
  });

  test('is not verified with a key set over 1 MiB', async () => {
    const set = JSON.stringify({ keys: [await exportJWK(keys.publicKey)] });
    await expect(userWith({}, { '/keys': set.padEnd(MIB + 1) })).rejects.toMatchObject(UNAUTHORIZED);
    expect((await userWith({}, { '/keys': set.padEnd(MIB) })).name).toBe('ann');
  });

  test('gets no distributed claim from a token over 1 MiB', async () => {
    const claims = { _claim_names: { groups: 'a' }, _claim_sources: { a: { endpoint: `${ISSUER}/groups` } } };
    const padded = async (length: number): Promise<UserInfo> =>
      userWith(claims, { '/groups': await idToken({ groups: ['dev'], padding: 'a'.repeat(length) }) });
    expect((await padded(1)).groups).toContain('dev');
    await expect(padded(MIB)).rejects.toMatchObject(UNAUTHORIZED);
  });
});

test("a token webhook's response over 1 MiB is a failed call", async () => {
  const tokenWebhook = { version: 'v1', connection: { server: 'https://tokens.example/' } };
  const status = { authenticated: true, user: { username: 'ann' } };
  const review = JSON.stringify({ apiVersion: 'authentication.k8s.io/v1', kind: 'TokenReview', status });
  const headers = { 'content-type': 'application/json' };
  const padded = (length: number): Promise<UserInfo> =>
    userOf('token', { authentication: { tokenWebhook } }, async () => new Response(review.padEnd(length), { headers }));
  expect((await padded(MIB)).name).toBe('ann');
  await expect(padded(MIB + 1)).rejects.toMatchObject(UNAUTHORIZED);
});

describe('a service account token', () => {
  const reference = (name: string): object => ({ name, uid: name });
  beforeEach(() =>
    store(keyspace, {
      '/registry/serviceaccounts/default/app': { metadata: reference('app') },
      '/registry/secrets/default/secret': { metadata: reference('secret') },
      '/registry/pods/default/pod': { metadata: reference('pod') },
    }),
  );

  async function userWith(claims: object, bound: object, kubernetesVersion = '1.36'): Promise<UserInfo> {
    const serviceAccountKeys = [{ kid: 'a', privateJwk: await exportJWK(keys.privateKey) }];
    const account = { namespace: 'default', serviceaccount: reference('app'), ...bound };
    const token = await sign({ iss: ISSUER, aud: ISSUER, 'kubernetes.io': account, ...claims });
    return userOf(token, { serviceAccountIssuer: ISSUER, serviceAccountKeys, kubernetesVersion });
  }

  test.each(['1.36', '1.37'])('is accepted on %s while all its objects exist', async (version) => {
    const bound = { secret: reference('secret'), pod: reference('pod') };
    expect((await userWith({ exp: SECONDS + 60 }, bound, version)).name).toBe('system:serviceaccount:default:app');
  });

  test.each<[string, object, object]>([
    ['an expiry that is no number', { exp: `${SECONDS - 3600}` }, {}],
    ['a binding that is no object', {}, { pod: [reference('gone')] }],
    ['a deleted pod beside its Secret', {}, { secret: reference('secret'), pod: reference('gone') }],
  ])('with %s gets 401', async (_, claims, bound) => {
    await expect(userWith(claims, bound)).rejects.toMatchObject(UNAUTHORIZED);
  });

  test('that is bound to a webhook gets 401 on 1.37', async () => {
    const bound = { validatingwebhookconfiguration: reference('webhook') };
    await expect(userWith({}, bound, '1.37')).rejects.toMatchObject(UNAUTHORIZED);
  });
});

describe('a bootstrap token', () => {
  async function userWith(fields: Record<string, string>): Promise<UserInfo> {
    const own = { 'token-id': 'abcdef', 'token-secret': 'a'.repeat(16), 'usage-bootstrap-authentication': 'true' };
    const data = Object.fromEntries(Object.entries({ ...own, ...fields }).map(([key, value]) => [key, btoa(value)]));
    const secret = { metadata: {}, type: 'bootstrap.kubernetes.io/token', data };
    await store(keyspace, { '/registry/secrets/kube-system/bootstrap-token-abcdef': secret });
    return userOf(`abcdef.${own['token-secret']}`, { bootstrapTokenAuth: true });
  }

  test('is accepted before its expiration', async () => {
    const fields = { expiration: '2099-01-01T00:00:00Z', 'auth-extra-groups': 'system:bootstrappers:a' };
    expect((await userWith(fields)).groups).toContain('system:bootstrappers:a');
  });

  test.each<[string, Record<string, string>]>([
    ['an expiration that is not RFC 3339', { expiration: '2099-01-01' }],
    ['a group outside system:bootstrappers', { 'auth-extra-groups': 'system:masters' }],
  ])('with %s gets 401', async (_, fields) => {
    await expect(userWith(fields)).rejects.toMatchObject(UNAUTHORIZED);
  });
});
