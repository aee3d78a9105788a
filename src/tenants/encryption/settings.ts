/** The part of a tenant's settings record that holds its data keys. */
import { randomSecret } from '../root-key.ts';

export interface DataKey {
  /** Counts from 1. */
  id: number;
  /** 256 bits as base64url. */
  secret: string;
}

export interface EncryptionSettings {
  /** Newest first. The newest encrypts. */
  keys: DataKey[];
}

export const newEncryption = (): EncryptionSettings => withNewKey(undefined);

export function withNewKey(current: EncryptionSettings | undefined): EncryptionSettings {
  const keys = current?.keys ?? [];
  return { keys: [{ id: (keys[0]?.id ?? 0) + 1, secret: randomSecret() }, ...keys] };
}
