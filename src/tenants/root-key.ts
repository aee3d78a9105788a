/** The deployment's one secret, `GUNWALE_ROOT_KEY`, and what is derived from it. Runs in Node.js and in the Worker. */
import { base64url } from 'jose';

const KEY_BYTES = 32;

/** 256 random bits as base64url. */
export function randomSecret(): string {
  return base64url.encode(crypto.getRandomValues(new Uint8Array(KEY_BYTES)));
}

export const generateRootKey: () => string = randomSecret;

export function isRootKey(text: string): boolean {
  return /^[\w-]{43}$/.test(text);
}

/** HKDF-SHA256 with the purpose as `info`. Purposes are part of the stored format. */
export async function deriveKey(rootKey: string, purpose: string): Promise<Uint8Array> {
  const material = await crypto.subtle.importKey('raw', base64url.decode(rootKey), 'HKDF', false, ['deriveBits']);
  const info = new TextEncoder().encode(`gunwale/v1/${purpose}`);
  const algorithm = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info };
  return new Uint8Array(await crypto.subtle.deriveBits(algorithm, material, KEY_BYTES * 8));
}

/** Bearer token of the deployment's operator, who may create and configure clusters. */
export async function operatorToken(rootKey: string): Promise<string> {
  return `gunwale-operator-${base64url.encode(await deriveKey(rootKey, 'operator-token'))}`;
}
