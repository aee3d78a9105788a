/** AES-256-GCM of stored values. The header and the record's key are the additional data. */
import { base64url } from 'jose';
import { internalError } from '../../../machinery/status/status.ts';
import {
  dataKeyIdOf,
  HEADER_BYTES,
  isTerminating,
  NONCE_AT,
  newHeader,
} from '../../../protocol/storage/encrypted-value.ts';
import { concatBytes } from '../../../util/bytes.ts';
import type { DataKey } from './settings.ts';

type ImportedKey = Awaited<ReturnType<typeof crypto.subtle.importKey>>;

const encoder = new TextEncoder();

function parameters(key: string, header: Uint8Array): { name: string; iv: Uint8Array; additionalData: Uint8Array } {
  return { name: 'AES-GCM', iv: header.subarray(NONCE_AT), additionalData: concatBytes([header, encoder.encode(key)]) };
}

export class Cipher {
  /** 0 if the tenant has no data key. */
  readonly newestId: number;
  readonly #keys: ReadonlyMap<number, ImportedKey>;

  private constructor(keys: ReadonlyMap<number, ImportedKey>) {
    this.#keys = keys;
    this.newestId = Math.max(0, ...keys.keys());
  }

  static async of(keys: readonly DataKey[]): Promise<Cipher> {
    const imported = new Map<number, ImportedKey>();
    for (const { id, secret } of keys) {
      const bytes = base64url.decode(secret);
      imported.set(id, await crypto.subtle.importKey('raw', bytes, 'AES-GCM', false, ['encrypt', 'decrypt']));
    }
    return new Cipher(imported);
  }

  has(keyId: number): boolean {
    return this.#keys.has(keyId);
  }

  /** Without a data key, returns the value unchanged. */
  async encrypt(key: string, value: Uint8Array): Promise<Uint8Array> {
    const dataKey = this.#keys.get(this.newestId);
    if (dataKey === undefined) return value;
    const header = newHeader(this.newestId, key.startsWith('/registry/') && isTerminating(value));
    return concatBytes([header, new Uint8Array(await crypto.subtle.encrypt(parameters(key, header), dataKey, value))]);
  }

  /** Throws 500 for an unknown data key, or a value that was altered or written under another record key. */
  async decrypt(key: string, value: Uint8Array): Promise<Uint8Array> {
    const id = dataKeyIdOf(value);
    const dataKey = this.#keys.get(id);
    if (dataKey === undefined) throw internalError(`cannot decrypt ${key}: the cluster has no data key ${id}`);
    try {
      const algorithm = parameters(key, value.subarray(0, HEADER_BYTES));
      return new Uint8Array(await crypto.subtle.decrypt(algorithm, dataKey, value.subarray(HEADER_BYTES)));
    } catch {
      throw internalError(`cannot decrypt ${key}: the stored value fails authentication with data key ${id}`);
    }
  }
}
