/** The record that holds a cluster's settings and keys: a JWE under a key derived from the root key. */
import { CompactEncrypt, compactDecrypt, decodeProtectedHeader } from 'jose';
import type { TenantUid } from '../api/identity.ts';
import { type Config, parseConfig } from '../config/index.ts';
import { ShardAbsentError } from '../protocol/keyspace.ts';
import type { Placement } from '../protocol/placement.ts';
import { serviceUnavailable } from '../status/status.ts';
import type { KeyPair, SigningKey } from './pki.ts';
import { deriveKey, operatorToken, randomSecret } from './root-key.ts';

/** Not derived from the root key, so that a wrong key finds the existing cluster instead of creating another. */
export const DEFAULT_TENANT = 'default' as TenantUid;

const HEADER = { alg: 'A256KW', enc: 'A256GCM', version: 1 };

export interface StoredSettings {
  placement: Placement;
  /** What the operator set: top-level fields of {@link Config}, before defaults. */
  settings: Record<string, unknown>;
  adminToken: string;
  keys: { ca: KeyPair; frontProxyCA: KeyPair; frontProxy: KeyPair; serviceAccount: SigningKey[] };
}

export function tenantAt({ replicas }: Placement): Config['tenant'] {
  const ids = Array.from({ length: replicas }, (_, index) => index + 1);
  return { uid: DEFAULT_TENANT, name: 'default', replicas: ids, together: false, shards: [] };
}

/** For `catch`: a read of a cluster that does not exist gives undefined. */
export function ifAbsent(error: unknown): undefined {
  if (!(error instanceof ShardAbsentError)) throw error;
}

export const generateAdminToken = (): string => `gunwale-admin-${randomSecret()}`;

/** The record of a new cluster. */
export async function generateSettings(placement: Placement): Promise<StoredSettings> {
  const pki = await import('./pki.ts');
  const frontProxyCA = await pki.makeAuthority('gunwale-front-proxy-ca');
  const keys = {
    ca: await pki.makeAuthority(),
    frontProxyCA,
    // A deployment has no restart at which to renew it.
    frontProxy: await pki.makeFrontProxyClient(frontProxyCA, pki.CA_LIFETIME_MS),
    serviceAccount: [await pki.makeServiceAccountKey()],
  };
  return { placement, settings: {}, adminToken: generateAdminToken(), keys };
}

/** A value that is not text is left for the schema to reject. */
const append = (given: unknown, generated: string): unknown =>
  typeof given === 'string' ? `${given}\n${generated}` : (given ?? generated);

/** The operator's settings combined with the generated keys. Throws an Error that names an invalid field. */
export async function configOf(
  { placement, settings, adminToken, keys }: StoredSettings,
  rootKey: string,
): Promise<Config> {
  const tokens =
    `${adminToken},kubernetes-admin,,system:masters\n` +
    `${await operatorToken(rootKey)},gunwale:operator,,system:masters\n`;
  return parseConfig(
    JSON.stringify({
      edgeClientCertificates: false,
      serviceAccountKeys: keys.serviceAccount,
      frontProxyCA: keys.frontProxyCA.cert,
      proxyClient: { certificate: keys.frontProxy.cert, key: keys.frontProxy.key },
      ...settings,
      clusterSigning: { certificate: keys.ca.cert, key: keys.ca.key, ...(settings.clusterSigning as object) },
      clientCA: append(settings.clientCA, keys.ca.cert),
      staticTokens: append(settings.staticTokens, tokens),
      tenant: tenantAt(placement),
    }),
  );
}

const wrappingKey = (rootKey: string): Promise<Uint8Array> => deriveKey(rootKey, `settings/${DEFAULT_TENANT}`);

export async function encryptSettings(stored: StoredSettings, rootKey: string): Promise<Uint8Array> {
  const encoder = new TextEncoder();
  const jwe = new CompactEncrypt(encoder.encode(JSON.stringify(stored))).setProtectedHeader(HEADER);
  return encoder.encode(await jwe.encrypt(await wrappingKey(rootKey)));
}

/** Throws 503 for a wrong root key or a newer format. */
export async function decryptSettings(value: Uint8Array, rootKey: string): Promise<StoredSettings> {
  const decoder = new TextDecoder();
  const jwe = decoder.decode(value);
  if (decodeProtectedHeader(jwe).version !== HEADER.version)
    throw serviceUnavailable('The settings were stored by a newer version of Gunwale: deploy that version again.');
  const options = { keyManagementAlgorithms: [HEADER.alg] };
  const { plaintext } = await compactDecrypt(jwe, await wrappingKey(rootKey), options).catch(() => {
    throw serviceUnavailable(
      'GUNWALE_ROOT_KEY is not the root key that this cluster was created with: upload the original one with "wrangler secret put GUNWALE_ROOT_KEY".',
    );
  });
  return JSON.parse(decoder.decode(plaintext)) as StoredSettings;
}
