/**
 * The deployment's one secret, `GUNWALE_ROOT_KEY`, and what is derived from it. Runs in Node.js and in the Worker.
 * During a rotation the secret is a key ring: keys separated by commas. The first encrypts, and all are accepted.
 */
import { Buffer } from 'node:buffer';
import { base64url } from 'jose';

const KEY_BYTES = 32;

/** 256 random bits as base64url. */
export function randomSecret(): string {
  return base64url.encode(crypto.getRandomValues(new Uint8Array(KEY_BYTES)));
}

export const generateRootKey = (): string => randomSecret();

export function isRootKey(text: string): boolean {
  return /^[\w-]{43}$/.test(text);
}

export const rootKeysOf = (ring: string): string[] => ring.split(',').map((key) => key.trim());

export const isRootKeyRing = (text: string): boolean => rootKeysOf(text).every(isRootKey);

/** The result for the first key that `attempt` does not reject; undefined if it rejects all. */
export async function withAnyRootKey<T>(ring: string, attempt: (key: string) => Promise<T>): Promise<T | undefined> {
  for (const key of rootKeysOf(ring)) {
    const result = await attempt(key).catch(() => undefined);
    if (result !== undefined) return result;
  }
  return undefined;
}

/** HKDF-SHA256 of a ring's first key, with the purpose as `info`. Purposes are part of the stored format. */
export async function deriveKey(rootKey: string, purpose: string): Promise<Uint8Array> {
  const first = base64url.decode(rootKeysOf(rootKey)[0]!);
  const material = await crypto.subtle.importKey('raw', first, 'HKDF', false, ['deriveBits']);
  const info = new TextEncoder().encode(`gunwale/v1/${purpose}`);
  const algorithm = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info };
  return new Uint8Array(await crypto.subtle.deriveBits(algorithm, material, KEY_BYTES * 8));
}

export const OPERATOR_PREFIX = 'gunwale-operator-';

/** Bearer token of the deployment's operator, who may create and configure clusters. */
export async function operatorToken(rootKey: string): Promise<string> {
  return OPERATOR_PREFIX + base64url.encode(await deriveKey(rootKey, 'operator-token'));
}

export const operatorTokens = (ring: string): Promise<string[]> => Promise.all(rootKeysOf(ring).map(operatorToken));

/** The keys that may wrap a tenant's settings, the current one first. */
export const settingsKeys = (ring: string, tenant: string): Promise<Uint8Array[]> =>
  Promise.all(rootKeysOf(ring).map((key) => deriveKey(key, `settings/${tenant}`)));

/** What one tenant needs of the root key. Neither part is of any use in another tenant. */
export interface TenantSecrets {
  settingsKeys: Uint8Array[];
  /** Stand for the operator token. */
  operatorTokens: string[];
}

export async function tenantSecrets(ring: string, tenant: string): Promise<TenantSecrets> {
  const tokens = await Promise.all(rootKeysOf(ring).map((key) => deriveKey(key, `operator-token/${tenant}`)));
  return { settingsKeys: await settingsKeys(ring, tenant), operatorTokens: tokens.map(base64url.encode) };
}

/** The public fingerprints of a ring's keys, separated by commas. */
export async function fingerprintOf(ring: string): Promise<string> {
  const derived = await Promise.all(rootKeysOf(ring).map((key) => deriveKey(key, 'deploy-fingerprint')));
  return derived.map((bytes) => Buffer.from(bytes).toString('hex', 0, 16)).join();
}
