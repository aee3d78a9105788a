/** The records of issued credentials. They are policy, so every isolate caches them and notices a revocation. */

import type { Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import type { CredentialInfo } from '../tenants/credentials.ts';
import type { HostGrant } from '../tenants/node-hosts.ts';

export const CREDENTIALS_PREFIX = '/gunwale/settings/credentials/';

export const credentialKey = (id: string): string => CREDENTIALS_PREFIX + id;

/** What a join token lets a node become. */
export interface JoinGrant {
  /** Absent: any name that is free. */
  node?: string | undefined;
  serviceTraffic: boolean;
  credentialSeconds: number;
  /** Besides `system:nodes`. */
  groups?: string[];
}

export interface CredentialFields extends CredentialInfo {
  /** Set on a join token. */
  join?: JoinGrant;
  /** Set on the credential of this node's agent. */
  node?: string;
  /** Set on the credential of a node host, which is good only for the routes of hosts. */
  host?: HostGrant;
  /** Set on a sign-in link, which is good only for opening one session. */
  link?: { sessionSeconds: number; notAfter?: string | undefined };
  /** Ids of the credentials that this one is revoked with. */
  derivedFrom?: string[] | undefined;
  /** The credential of a node host, in `system`, that obtained this join token or node. This one ends with it. */
  parent?: Pick<CredentialInfo, 'id' | 'expiresAt'> | undefined;
}

/** Written once and never updated. */
export interface StoredCredential extends CredentialFields {
  /** SHA-256 of the tenant uid and the token. */
  hash: string;
}

export interface IssuedCredential extends StoredCredential {
  revision: Revision;
}

export function parseCredential({ value, modRevision }: StoredRecord): IssuedCredential {
  return { ...parseJsonBytes<StoredCredential>(value), revision: modRevision };
}

export const remainingMs = ({ expiresAt, parent }: CredentialFields, now: Date): number =>
  Math.min(Date.parse(expiresAt), Date.parse(parent?.expiresAt ?? expiresAt)) - now.getTime();

/** The unexpired credentials of a node's agent. */
export const nodeCredentials = (
  credentials: ReadonlyMap<string, IssuedCredential>,
  name: string,
  now: Date,
): IssuedCredential[] => [...credentials.values()].filter((one) => one.node === name && remainingMs(one, now) > 0);
