/**
 * The stored form of an encrypted value. Replicas read only its header.
 *
 *     format u8 (1) | terminating u8 | data key id u32 | nonce (12) | AES-256-GCM ciphertext | tag (16)
 */

import { Buffer } from 'node:buffer';
import { parseJsonBytes } from '../../util/json-bytes.ts';

/** Values below this prefix are encrypted like Secrets. Their first byte must not be {@link FORMAT}. */
const ENCRYPTED_PREFIX = '/gunwale/encrypted/';

export const ENCRYPTED_PREFIXES: readonly string[] = [
  '/registry/secrets/',
  '/registry/tenancy.gunwale.dev/clusters/',
  ENCRYPTED_PREFIX,
];

/** No JSON text starts with this byte. */
const FORMAT = 1;
export const NONCE_AT = 6;
export const HEADER_BYTES: number = NONCE_AT + 12;
export const ENCRYPTION_OVERHEAD: number = HEADER_BYTES + 16;

export const isSensitiveKey = (key: string): boolean => ENCRYPTED_PREFIXES.some((prefix) => key.startsWith(prefix));

export const isEncrypted = ({ key, value }: { key: string; value: Uint8Array }): boolean =>
  value[0] === FORMAT && isSensitiveKey(key);

/** Size limits apply to this, so that whatever was stored can also be stored encrypted. */
export const plainLength = (record: { key: string; value: Uint8Array }): number =>
  record.value.length - (isEncrypted(record) ? ENCRYPTION_OVERHEAD : 0);

/** A header with a random nonce. */
export function newHeader(keyId: number, terminating: boolean): Uint8Array {
  const header = crypto.getRandomValues(new Uint8Array(HEADER_BYTES));
  header.set([FORMAT, Number(terminating)]);
  new DataView(header.buffer).setUint32(2, keyId);
  return header;
}

export const dataKeyIdOf = (value: Uint8Array): number =>
  new DataView(value.buffer, value.byteOffset, value.length).getUint32(2);

/** Whether a stored API object, encrypted or not, has a deletionTimestamp. */
export function isTerminating(value: Uint8Array): boolean {
  if (value[0] === FORMAT) return value[1] === 1;
  if (!Buffer.from(value.buffer, value.byteOffset, value.length).includes('"deletionTimestamp"')) return false;
  const object = parseJsonBytes<{ metadata?: { deletionTimestamp?: string } }>(value);
  return object.metadata?.deletionTimestamp !== undefined;
}
