/** What an isolate has cached about one credential in one cluster says nothing about any other. */
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { expect, it } from 'vitest';
import { authenticate } from '../../../../src/apiserver/authn/index.ts';
import { generateToken, tokenHash } from '../../../../src/apiserver/authn/issued-token-format.ts';
import { signToken } from '../../../../src/apiserver/authn/service-account-keys.ts';
import { webhookToken } from '../../../../src/apiserver/authn/token-webhook.ts';
import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { CachingKeyspace, RecentRecords } from '../../../../src/keyspace/layers/recent-records.ts';
import { wrap } from '../../../../src/keyspace/shared/view.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';
import { testApp } from '../../../support/app.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';
import { authority, issue, requestWith } from './certificates.ts';
import { makeDeps, store } from './support.ts';

const ISSUER = 'https://kubernetes.default.svc';
const REJECTED = 401;

type Deps = ReturnType<typeof makeDeps>;

/** All have the same signing key id, as clusters may whose keys are given. */
async function cluster(settings: object = {}, outbound?: Outbound) {
  const { privateKey } = await generateKeyPair('ES256', { extractable: true });
  const serviceAccountKeys = [{ kid: 'key', privateJwk: await exportJWK(privateKey) }];
  const tenant = { uid: crypto.randomUUID() as TenantUid, name: 'default', replicas: [1] };
  const config = parseConfig(JSON.stringify({ tenant, serviceAccountKeys, ...settings }));
  const keyspace = memoryKeyspace();
  const deps = makeDeps(config, keyspace, undefined, {
    tenant: tenant.uid,
    untrusted: true,
    ...(outbound && { outbound }),
  });
  return { ...deps, put: (key: string, object: object) => store(keyspace, { [key]: object }) };
}

/** The user's name, or the status code. */
async function who(deps: Deps, credential: string | Request): Promise<string | number> {
  const headers = { authorization: `Bearer ${credential}` };
  const request = typeof credential === 'string' ? new Request('https://test/api', { headers }) : credential;
  try {
    return (await authenticate(request, deps)).user.name;
  } catch (error) {
    if (error instanceof StatusError) return error.status.code;
    throw error;
  }
}

it('a verified certificate names only its own user, and only in its cluster', async () => {
  const [ca, otherCA] = [await authority('ECDSA', 'ca'), await authority('ECDSA', 'ca')];
  const own = await cluster({ clientCA: ca.certificate.toString('pem') });
  const other = await cluster({ clientCA: otherCA.certificate.toString('pem') });
  const [ann, bob] = [requestWith(await issue(ca, 'CN=ann')), requestWith(await issue(ca, 'CN=bob'))];
  expect([await who(own, ann), await who(own, bob), await who(other, ann)]).toEqual(['ann', 'bob', REJECTED]);
});

it('a static token holds only in its cluster', async () => {
  const [own, other] = [await cluster({ staticTokens: 'a,ann,1' }), await cluster({ staticTokens: 'b,bob,2' })];
  expect([await who(own, 'a'), await who(other, 'a'), await who(other, 'b')]).toEqual(['ann', REJECTED, 'bob']);
});

const ACCOUNT_KEY = '/registry/serviceaccounts/web/app';
const ACCOUNT = 'system:serviceaccount:web:app';
const account = (uid: string): object => ({ metadata: { namespace: 'web', name: 'app', uid } });
const accountToken = (config: Config, uid: string): Promise<string> =>
  signToken(config, { iss: ISSUER, 'kubernetes.io': { namespace: 'web', serviceaccount: { name: 'app', uid } } });

it("a service account's verified token does not hold in a clone, which has the same account", async () => {
  const [own, clone] = [await cluster(), await cluster()];
  for (const { put } of [own, clone]) await put(ACCOUNT_KEY, account('1'));
  const token = await accountToken(own.config, '1');
  expect([await who(own, token), await who(clone, token)]).toEqual([ACCOUNT, REJECTED]);
  expect(await who(clone, await accountToken(clone.config, '1'))).toBe(ACCOUNT);
});

it("a service account's verified token does not vouch for its claims under another signature", async () => {
  const own = await cluster();
  await own.put(ACCOUNT_KEY, account('1'));
  const token = await accountToken(own.config, '1');
  const forged = token.replace(/[^.]+$/, 'A'.repeat(86));
  expect([await who(own, token), await who(own, forged)]).toEqual([ACCOUNT, REJECTED]);
});

it("a deleted service account's token does not lock out the next account of that name", async () => {
  const own = await cluster();
  await own.put(ACCOUNT_KEY, account('2'));
  expect(await who(own, await accountToken(own.config, '1'))).toBe(REJECTED);
  expect(await who(own, await accountToken(own.config, '2'))).toBe(ACCOUNT);
});

it.each([
  ['read', 'GET', undefined, 200],
  ['write', 'POST', { metadata: { generateName: 'a-' } }, 201],
])('a cached service account does not authenticate a %s after its deletion', async (_, method, body, success) => {
  const { config } = await cluster({ authorization: { authorizers: [{ type: 'AlwaysAllow', name: 'alwaysallow' }] } });
  const storage = memoryKeyspace();
  const view = viewOf(storage);
  const records = wrap(view.records, new CachingKeyspace(view.records, new RecentRecords(), () => 0));
  const keyspace = () => ({ ...view, records });
  const { call } = await testApp([], undefined, {}, { config, keyspace, loopback: undefined });
  await store(storage, { [ACCOUNT_KEY]: account('1') });
  const headers = { authorization: `Bearer ${await accountToken(config, '1')}` };
  const status = async (): Promise<number> => (await call(method, '/api/v1/nodes', body, headers)).status;
  expect(await status()).toBe(success);
  // As another isolate would, past this one's cache.
  await storage.propose({ conditions: [], operations: [{ type: 'delete', key: ACCOUNT_KEY }] });
  const revision = storage.latestRevision();
  expect([await status(), storage.latestRevision()]).toEqual([REJECTED, revision]);
});

it('an issued token that has been verified does not vouch for another secret under its id', async () => {
  const own = await cluster();
  const { id, token } = await generateToken(own.config);
  const hash = await tokenHash(own.tenant, token);
  await own.put(credentialKey(id), { id, user: 'ann', groups: [], expiresAt: '2100-01-01T00:00:00Z', hash });
  const guessed = token.replace(/[0-9a-f]{64}/, '0'.repeat(64));
  expect([await who(own, token), await who(own, guessed), await who(own, token)]).toEqual(['ann', REJECTED, 'ann']);
});

it("a token webhook's result holds for one token, one list of audiences and one cluster", async () => {
  const outbound: Outbound = async ({ url, body }) => {
    const { spec, ...review } = JSON.parse(body as string);
    const username = `${new URL(url).hostname} ${spec.token} ${spec.audiences}`;
    return Response.json({ ...review, status: { authenticated: true, user: { username }, audiences: ['x', 'y'] } });
  };
  const withWebhook = (host: string): Promise<Deps> => {
    const tokenWebhook = { version: 'v1', cacheMilliseconds: 60_000, connection: { server: `https://${host}/` } };
    return cluster({ authentication: { tokenWebhook } }, outbound);
  };
  const clusters = { 'a.test': await withWebhook('a.test'), 'b.test': await withWebhook('b.test') };
  for (const [host, token, audience] of [
    ['a.test', 'one', 'x'],
    ['a.test', 'two', 'x'],
    ['a.test', 'one', 'y'],
    ['b.test', 'one', 'x'],
  ] as const)
    expect((await webhookToken(token, [audience], clusters[host]))?.user.name).toBe(`${host} ${token} ${audience}`);
});

it('two clusters with one OpenID provider each keep their own audience', async () => {
  const url = 'https://provider.test';
  const { privateKey, publicKey } = await generateKeyPair('ES256');
  const documents = { issuer: url, jwks_uri: `${url}/keys`, keys: [await exportJWK(publicKey)] };
  const withAudience = (audience: string): Promise<Deps> => {
    const jwt = [{ issuer: { url, audiences: [audience] }, claimMappings: { username: { claim: 'sub', prefix: '' } } }];
    return cluster({ authentication: { jwt } }, async () => Response.json(documents));
  };
  const [own, other] = [await withAudience('own'), await withAudience('other')];
  const token = await new SignJWT({ iss: url, aud: 'own', sub: 'ann', exp: 4e9 })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(privateKey);
  expect([await who(own, token), await who(other, token)]).toEqual(['ann', REJECTED]);
});
