import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { createLocalJWKSet, decodeJwt, decodeProtectedHeader, jwtVerify } from 'jose';
import { expect, test } from 'vitest';
import { tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import { noticesOf, parseFlags } from '../../../../src/local/flags/parse.ts';
import { validateSettings } from '../../../../src/local/settings.ts';
import { foreignAuthority, newKey, pemOf, withFiles } from '../../../support/pki.ts';
import { settingsFor } from '../flags/flagged-app.ts';
import { ACCOUNTS, FlaggedCluster } from './cluster.ts';

const DISCOVERY = '/.well-known/openid-configuration';
const JWKS = '/openid/v1/jwks';
const [A, B] = ['https://a.example', 'https://b.example'];

const idOf = (key: KeyObject): string =>
  createHash('sha256')
    .update(createPublicKey(key).export({ type: 'spki', format: 'der' }))
    .digest('base64url');

test.each([
  ['RSA', 'RS256'],
  ['P-256', 'ES256'],
  ['P-384', 'ES384'],
  ['P-521', 'ES512'],
] as const)('a %s key signs %s tokens that its JWKS verifies', async (kind, alg) => {
  const key = newKey(kind);
  const cluster = await FlaggedCluster.create(
    withFiles({ key: pemOf(key) })(
      `--service-account-issuer=${A} --service-account-jwks-uri=${A}/keys --service-account-signing-key-file=@key --service-account-key-file=@key`,
    ),
  );
  const [token, { body: jwks }] = [await cluster.token(), await cluster.admin(JWKS)];
  const publicJwk = createPublicKey(key).export({ format: 'jwk' });
  expect(jwks).toEqual({ keys: [{ ...publicJwk, use: 'sig', kid: idOf(key), alg }] });
  const { protectedHeader } = await jwtVerify(token, createLocalJWKSet(jwks), { issuer: A, audience: A });
  expect(protectedHeader).toEqual({ alg, kid: idOf(key) });
  expect((await cluster.admin(DISCOVERY)).body).toMatchObject({
    issuer: A,
    jwks_uri: `${A}/keys`,
    id_token_signing_alg_values_supported: [alg],
  });
  expect(await cluster.statuses(token)).toEqual([200]);
});

test('tokens stay valid for as long as their key is listed', async () => {
  const cluster = await FlaggedCluster.create();
  const old = await foreignAuthority('P-384');
  const jwks = JSON.stringify((await cluster.admin(JWKS)).body);
  const at = withFiles({ jwks, old: old.key, cert: old.cert, next: pemOf(newKey('P-256')) });
  const tokens = [await cluster.token()];
  await cluster.configure(at('--service-account-signing-key-file=@old --service-account-key-file=@jwks'));
  tokens.push(await cluster.token());
  expect(await cluster.statuses(...tokens)).toEqual([200, 200]);
  await cluster.configure(at('--service-account-signing-key-file=@next --service-account-key-file=@cert'));
  tokens.push(await cluster.token());
  expect(await cluster.statuses(...tokens)).toEqual([401, 200, 200]);
  await cluster.configure(at('--service-account-key-file=@next'));
  expect(await cluster.statuses(...tokens)).toEqual([200, 401, 200]);
  expect(JSON.stringify((await cluster.tenant.settings())?.settings)).not.toContain('"d"');
  await cluster.configure('--service-account-key-file=');
  expect(await cluster.statuses(...tokens)).toEqual([200, 401, 401]);
});

test("a generated key has kube-apiserver's id", async () => {
  const cluster = await FlaggedCluster.create();
  const { privateJwk } = (await cluster.tenant.config()).serviceAccountKeys[0]!;
  expect(decodeProtectedHeader(await cluster.token()).kid).toBe(
    idOf(createPrivateKey({ key: privateJwk, format: 'jwk' })),
  );
});

test('the first issuer signs, and all are accepted and are the audiences', async () => {
  const cluster = await FlaggedCluster.create();
  const tokens = [await cluster.token()];
  await cluster.configure(`--service-account-issuer=${A}`);
  tokens.push(await cluster.token());
  await cluster.configure(`--service-account-issuer=${B} --service-account-issuer=${A}`);
  tokens.push(await cluster.token());
  expect(decodeJwt(tokens[2]!)).toMatchObject({ iss: B, aud: [B, A] });
  expect(await cluster.statuses(...tokens)).toEqual([401, 200, 200]);
});

test('--api-audiences replaces the issuers as audiences', async () => {
  const cluster = await FlaggedCluster.create(`--service-account-issuer=${A} --api-audiences=x,y`);
  const tokens = [
    await cluster.token(),
    await cluster.token({ audiences: ['y'] }),
    await cluster.token({ audiences: [A] }),
  ];
  expect(decodeJwt(tokens[0]!).aud).toEqual(['x', 'y']);
  expect(await cluster.statuses(...tokens)).toEqual([200, 200, 401]);
  expect((await cluster.review(tokens[1]!)).audiences).toEqual(['y']);
  expect((await cluster.review('admin')).audiences).toEqual(['x', 'y']);
});

test.each(['api', 'http://a.example', `${A}?x`, `${A}#x`])('issuer %s signs, without discovery', async (issuer) => {
  const flag = `--service-account-issuer=${issuer}`;
  const cluster = await FlaggedCluster.create(flag);
  expect(await cluster.statuses(await cluster.token())).toEqual([200]);
  for (const path of [DISCOVERY, JWKS]) {
    const request = new Request(`https://test/clusters/team${path}`, { headers: { authorization: 'Bearer admin' } });
    expect((await cluster.deployment.fetch(request)).status).toBe(404);
  }
  expect(noticesOf(parseFlags([flag]))).toEqual([expect.stringContaining('no discovery document')]);
});

test('a long request is shortened, with a warning', async () => {
  const cluster = await FlaggedCluster.create('--service-account-max-token-expiration=2h');
  const { body, headers } = await cluster.admin(`${ACCOUNTS}/app/token`, { spec: { expirationSeconds: 86_400 } });
  const { exp = 0, iat = 0 } = decodeJwt(body.status.token);
  expect([exp - iat, body.spec.expirationSeconds]).toEqual([7200, 7200]);
  expect(Date.parse(body.status.expirationTimestamp)).toBe(exp * 1000);
  expect(headers.get('warning')).toBe('299 - "requested expiration of 86400 seconds shortened to 7200 seconds"');
});

test.each([
  ['--service-account-max-token-expiration=2h', 365 * 86_400],
  ['--service-account-max-token-expiration=1h', 3600],
  ['--service-account-extend-token-expiration=false', 3607],
])("with %s a pod's token lasts %d s", async (flag, seconds) => {
  const cluster = await FlaggedCluster.create(flag);
  const spec = { serviceAccountName: 'app', containers: [{ name: 'c', image: 'i' }] };
  await cluster.admin('/api/v1/namespaces/default/pods', { metadata: { name: 'p' }, spec });
  const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'p' };
  const { exp = 0, iat = 0 } = decodeJwt(await cluster.token({ expirationSeconds: 3607, boundObjectRef }));
  expect(exp - iat).toBe(seconds);
});

test("clusters with one key and issuer reject each other's tokens", async () => {
  const flags = withFiles({ key: pemOf(newKey('P-256')) })(
    `--service-account-issuer=${A} --service-account-signing-key-file=@key`,
  );
  const a = await FlaggedCluster.create(flags, 'a');
  const b = await FlaggedCluster.create(flags, 'b', a.deployment);
  const tokens = [await a.token(), await b.token()];
  expect([await a.statuses(...tokens), await b.statuses(...tokens)]).toEqual([
    [200, 401],
    [401, 200],
  ]);
});

test.each([
  ['default', '--external-hostname=k8s.example', 'k8s.example:6443', ''],
  ['default', '--external-hostname=fd00::1', '[fd00::1]:6443', ''],
  ['team', '--external-hostname=[fd00::1]:443', '[fd00::1]:443', '/clusters/team'],
])('cluster %s with %s names itself %s', async (name, flag, address, prefix) => {
  const cluster = await FlaggedCluster.create(flag, name);
  expect((await cluster.admin('/api')).body.serverAddressByClientCIDRs[0].serverAddress).toBe(address);
  expect((await cluster.admin(DISCOVERY)).body.jwks_uri).toBe(`https://${address}${prefix}${JWKS}`);
});

test('/api names the advertised address in the cluster that it leads to', async () => {
  const addressIn = async (name: string): Promise<string> => {
    const cluster = await FlaggedCluster.create('--advertise-address=192.0.2.1', name);
    return (await cluster.admin('/api')).body.serverAddressByClientCIDRs[0].serverAddress;
  };
  expect(await addressIn('default')).toBe('192.0.2.1:6443');
  expect(await addressIn('team')).not.toContain('192.0.2.1');
});

test.each([
  ['--service-account-issuer=', 'must not be empty'],
  ['--service-account-issuer=a --service-account-issuer=a', '"a" is already specified'],
  ['--service-account-issuer=http://[::1', 'is not a valid URL'],
  ['--service-account-jwks-uri=http://a.example', 'must be an https URL'],
  ['--service-account-max-token-expiration=59m', 'between 1 hour and 2^32 seconds'],
  ['--service-account-max-token-expiration=1193047h', 'between 1 hour and 2^32 seconds'],
  ['--service-account-signing-endpoint=/run/signer', 'is not supported: a Worker cannot call'],
  ['--service-account-signing-key-file=@small', '@small holds an RSA key of 1024 bits'],
  ['--service-account-signing-key-file=@edwards', '@edwards holds a key of type ed25519'],
  ['--service-account-key-file=@text', '@text holds no PEM key or certificate'],
  ['--service-account-key-file=@jwks', '@jwks is wrong: keys[0] is not a public key'],
  ['--service-account-key-file=@missing', '@missing cannot be read'],
  [`--service-account-issuer=${A} --service-account-issuer=${B} --oidc-issuer-url=${B} --oidc-client-id=c`, 'overlap'],
  ['--external-hostname=https://k8s.example', 'must be a host name or IP address'],
])('%s is refused', (flags, message) => {
  const at = withFiles({
    small: flags.includes('small') ? pemOf(generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey) : '',
    edwards: pemOf(generateKeyPairSync('ed25519').privateKey),
    text: 'text',
    jwks: '{"keys":[{"kty":"oct","k":"AA"}]}',
  });
  expect(() => validateSettings(settingsFor(at(flags)))).toThrow(at(message));
});

test.each([
  [{ serviceAccountSigningKey: 'SECRET' }, 'serviceAccountSigningKey: must be an object'],
  [{ serviceAccountSigningKey: { kid: 'k', privateJwk: 'SECRET' } }, 'must be a JWK'],
  [{ serviceAccountSigningKey: { kid: 'k', privateJwk: { kty: 'EC', d: 'SECRET' } } }, 'is not a private key'],
  [{ serviceAccountPublicKeys: ['SECRET'] }, 'serviceAccountPublicKeys.0: must be an object'],
  [{ serviceAccountMaxTokenSeconds: 60 }, 'between 1 hour'],
])('the setting %j is rejected without being quoted', (settings, message) => {
  expect(tenantSettingsError(settings)).toContain(message);
  expect(tenantSettingsError(settings)).not.toContain('SECRET');
});
