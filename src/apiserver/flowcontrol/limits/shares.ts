/** Who is counted together in the resources that all clusters of an isolate share. */

import { LRUCache } from 'lru-cache';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { MemoryShare } from '../../../util/memory-share.ts';
import type { Restrictions } from '../../config/restrictions.ts';
import type { ClientRequest } from '../../request/client-request.ts';
import { serviceAccountNamespace } from '../../tenants/client-account.ts';

/** All of an owner's clusters, or else all clients of one cluster. */
export const groupOfCluster = (tenant: string, owner: string | undefined): string =>
  owner === undefined ? tenant : `owner/${owner}`;

/** As {@link groupOfCluster}, but in `system` a user, or all service accounts. */
export function groupOf(tenant: string, { name }: UserInfo, { owner, limitsPerUser }: Restrictions): string {
  if (!limitsPerUser) return groupOfCluster(tenant, owner);
  return serviceAccountNamespace(name) === undefined ? `${tenant}/user/${name}` : `${tenant}/service accounts`;
}

/** Whose limits an authenticated user's request counts against. Undefined for the operator in `system`. */
export function holderOf(tenant: string, user: UserInfo, { limitsPerUser }: Restrictions): string | undefined {
  if (!limitsPerUser) return tenant;
  if (user.groups.includes('system:masters')) return undefined;
  const namespace = serviceAccountNamespace(user.name);
  return namespace === undefined ? `${tenant}/user/${user.name}` : `${tenant}/namespace/${namespace}`;
}

/** Enough of the end of a token to tell it from others. */
const TOKEN_SUFFIX = 24;

/** Tells a request's token from others without verifying it. Empty if there is none. Authentication ignores what follows it. */
export const tokenSuffixOf = (headers: Pick<Headers, 'get'>): string =>
  headers.get('authorization')?.trim().split(' ', 2)[1]?.slice(-TOKEN_SUFFIX) ?? '';

/** As {@link tokenSuffixOf}, but also for a client certificate, which ends with its signature. */
export function credentialSuffixOf({ headers, cf }: Pick<ClientRequest, 'headers' | 'cf'>): string {
  const certificate = (cf?.tlsClientAuth as { certRFC9440?: string } | undefined)?.certRFC9440;
  return certificate?.slice(-TOKEN_SUFFIX) || tokenSuffixOf(headers);
}

/** Not kept with a cluster's server, which every change of its settings replaces. */
const groupMemory = new LRUCache<string, MemoryShare>({ max: 1_024 });

function memoryOf(group: string): MemoryShare {
  const share = groupMemory.get(group) ?? new MemoryShare();
  groupMemory.set(group, share);
  return share;
}

/** While its group holds two shares, it gets one reservation at a time. */
export class GroupedMemoryShare extends MemoryShare {
  /** The base class's `add` would read the overridden `held`. */
  readonly #own = new MemoryShare();
  readonly #group: MemoryShare;

  constructor(group: string) {
    super();
    this.#group = memoryOf(group);
  }

  override held(kind: string): number {
    const own = this.#own.held(kind);
    return own === 0 ? 0 : Math.max(own, this.#group.held(kind) / 2);
  }

  override add(kind: string, bytes: number): void {
    this.#own.add(kind, bytes);
    this.#group.add(kind, bytes);
  }
}

const RESERVED_BYTES = 256 << 10;

/** One class of a cluster's clients, such as its nodes. A few small requests pass, whatever the other classes hold. */
export class ClassMemoryShare extends MemoryShare {
  readonly #own = new MemoryShare();
  readonly #cluster: MemoryShare;

  constructor(cluster: MemoryShare) {
    super();
    this.#cluster = cluster;
  }

  override held(kind: string, isSmall = false): number {
    return isSmall && this.#own.held(kind) < RESERVED_BYTES ? 0 : this.#cluster.held(kind);
  }

  override add(kind: string, bytes: number): void {
    this.#own.add(kind, bytes);
    this.#cluster.add(kind, bytes);
  }
}
