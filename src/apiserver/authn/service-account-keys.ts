import { importJWK, type JWK, SignJWT } from 'jose';
import type { JsonObject } from '../../machinery/api/object.ts';
import type { Config } from '../config/index.ts';

export interface VerificationKey {
  kid: string;
  alg: string;
  publicKey: CryptoKey;
  publicJwk: JWK;
}

/** One service account key, ready for use. */
export interface ServiceAccountKey extends VerificationKey {
  privateKey: CryptoKey;
}

const curves: Record<string, string> = { 'P-256': 'ES256', 'P-384': 'ES384', 'P-521': 'ES512' };

function algorithm(jwk: JWK): string {
  const alg = jwk.kty === 'RSA' ? 'RS256' : curves[jwk.crv ?? ''];
  if (alg === undefined) throw new TypeError(`service account key: unsupported type ${jwk.kty} ${jwk.crv ?? ''}`);
  return alg;
}

async function loadPublic(kid: string, jwk: JWK): Promise<VerificationKey> {
  const alg = algorithm(jwk);
  const { kty, crv, n, e, x, y } = jwk;
  const publicJwk = { use: 'sig', kty, kid, crv, alg, n, e, x, y } as JWK;
  return { kid, alg, publicKey: (await importJWK(publicJwk, alg)) as CryptoKey, publicJwk };
}

async function load(kid: string, jwk: JWK): Promise<ServiceAccountKey> {
  const key = await loadPublic(kid, jwk);
  return { ...key, privateKey: (await importJWK(jwk, key.alg)) as CryptoKey };
}

/** Caches imported keys by configuration: importing an RSA key costs more than a signature check. */
function importedKeys<Key>(importAll: (config: Config) => Promise<Key>[]): (config: Config) => Promise<Key[]> {
  const cache = new WeakMap<Config, Key[]>();
  return async (config) => {
    const keys = cache.get(config) ?? (await Promise.all(importAll(config)));
    cache.set(config, keys);
    return keys;
  };
}

const privateKeysOf = ({
  serviceAccountSigningKey: given,
  serviceAccountKeys,
}: Config): Config['serviceAccountKeys'] => (given ? [given] : serviceAccountKeys);

/** The private keys: the first signs. */
export const serviceAccountKeys: (config: Config) => Promise<ServiceAccountKey[]> = importedKeys((config) =>
  privateKeysOf(config).map(({ kid, privateJwk }) => load(kid, privateJwk as JWK)),
);

/** Every key that verifies tokens, in the order of the JWKS. */
export const verificationKeys: (config: Config) => Promise<VerificationKey[]> = importedKeys((config) => {
  const listed = config.serviceAccountPublicKeys;
  const unlisted = privateKeysOf(config).filter(({ kid }) => !listed.some((key) => key.kid === kid));
  return [
    ...unlisted.map(({ kid, privateJwk }) => loadPublic(kid, privateJwk as JWK)),
    ...listed.map(({ kid, publicJwk }) => loadPublic(kid, publicJwk as JWK)),
  ];
});

export async function signToken(config: Config, claims: JsonObject): Promise<string> {
  const [key] = await serviceAccountKeys(config);
  if (key === undefined) throw new TypeError('no service account signing key is configured');
  return new SignJWT(claims).setProtectedHeader({ alg: key.alg, kid: key.kid }).sign(key.privateKey);
}
