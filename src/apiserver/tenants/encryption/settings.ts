/** The part of a tenant's settings record that holds its data keys. */
import { randomSecret } from '../root-key.ts';

export interface DataKey {
  /** The key version, 1 or more. */
  id: number;
  /** 256 bits as base64url. */
  secret: string;
}

export interface EncryptionSettings {
  /** Newest first. The newest encrypts. */
  keys: DataKey[];
}

export const newEncryption = (): EncryptionSettings => withNewKey(undefined, 1);

/** 0 for a cluster that is not encrypted. */
export const keyVersionOf = (settings: EncryptionSettings | undefined): number => settings?.keys[0]?.id ?? 0;

export function withNewKey(current: EncryptionSettings | undefined, id: number): EncryptionSettings {
  return { keys: [{ id, secret: randomSecret() }, ...(current?.keys ?? [])] };
}
