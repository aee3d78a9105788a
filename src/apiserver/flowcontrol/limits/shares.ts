/** Who is counted together in the resources that all clusters of an isolate share. */
import { LRUCache } from 'lru-cache';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { MemoryShare } from '../../../util/memory-share.ts';
import type { Restrictions } from '../../config/restrictions.ts';

/** All of an owner's clusters, or else all clients of one cluster. */
export const groupOf = (tenant: string, { owner }: Restrictions): string =>
  owner === undefined ? tenant : `owner/${owner}`;

/** Whose limits an authenticated user's request counts against. Undefined for the operator in `system`. */
export function holderOf(tenant: string, user: UserInfo, { limitsPerUser }: Restrictions): string | undefined {
  if (!limitsPerUser) return tenant;
  return user.groups.includes('system:masters') ? undefined : `${tenant}/user/${user.name}`;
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
