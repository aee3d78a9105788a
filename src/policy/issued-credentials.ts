/** The records of issued credentials. They are policy, so every isolate caches them and notices a revocation. */
import type { Revision, StoredRecord } from '../protocol/keyspace.ts';
import type { CredentialInfo } from '../tenants/credentials.ts';

export const CREDENTIALS_PREFIX = '/gunwale/settings/credentials/';

export const credentialKey = (id: string): string => CREDENTIALS_PREFIX + id;

/** Written once and never updated. */
export interface StoredCredential extends CredentialInfo {
  /** SHA-256 of the tenant uid and the token. */
  hash: string;
}

export interface IssuedCredential extends StoredCredential {
  revision: Revision;
}

export function parseCredential({ value, modRevision }: StoredRecord): IssuedCredential {
  return { ...(JSON.parse(new TextDecoder().decode(value)) as StoredCredential), revision: modRevision };
}

export const remainingMs = ({ expiresAt }: CredentialInfo, now: Date): number => Date.parse(expiresAt) - now.getTime();
