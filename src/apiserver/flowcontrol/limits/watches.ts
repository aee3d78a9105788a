import { ANONYMOUS, type TenantUid, type UserInfo } from '../../../machinery/api/identity.ts';
import { MemoryExhaustedError } from '../../../util/memory-budget.ts';
import { type WatchLease, watchQuota } from '../../../util/watch-quota.ts';
import type { Restrictions } from '../../config/restrictions.ts';
import { accountOf } from '../../tenants/client-account.ts';
import { shareExceeded, watchesExceeded } from './errors.ts';
import { groupOf, groupOfCluster, holderOf } from './shares.ts';

/** A few watches, whatever the other clusters of the group hold. */
const GUARANTEED_BYTES = 64 << 10;

interface Watcher {
  tenant: TenantUid;
  user: UserInfo;
  authenticated?: UserInfo | undefined;
  config: Restrictions;
}

function fitsShare({ owner, group }: WatchLease, bytes: number): boolean {
  const held = watchQuota.heldBy(owner).bytes;
  // A group must leave a quarter as much free as it holds.
  const ofGroup = held + bytes <= GUARANTEED_BYTES ? 0 : watchQuota.heldBy(group!).bytes;
  return watchQuota.admits(bytes, Math.max(held, ofGroup / 2));
}

/**
 * Counts a new watch against its cluster's limit and the isolate's quota. Where either is reached, it replaces watches of a
 * client that holds more, or else throws what becomes a 429.
 */
export function leaseWatch(
  { tenant, user: acting, authenticated: user = acting, config }: Watcher,
  bytes: number,
): WatchLease {
  const holder = user.name === ANONYMOUS ? `${tenant}/anonymous` : holderOf(tenant, user, config);
  const client = { tenant, account: accountOf(user) };
  const lease = watchQuota.leaseFor(holder ?? tenant, `group/${groupOf(tenant, user, config)}`, client);
  const limits = holder === undefined ? undefined : config.limits;
  let freed = 0;
  if (limits !== undefined && watchQuota.heldBy(lease.owner).count >= limits.watches) {
    freed = watchQuota.preemptFor(lease, bytes, 'count');
    if (freed === 0) throw watchesExceeded(limits.watches);
  }
  return takeMemory(lease, bytes, freed, limits !== undefined);
}

/** As {@link leaseWatch}, in the shared Worker, for a watch that a cluster's own isolate has accepted from `credential`. */
export function leaseRelayedWatch(
  { tenant, owner }: { tenant: TenantUid; owner: string | undefined },
  credential: string,
  bytes: number,
): WatchLease {
  const lease = watchQuota.leaseFor(tenant, `group/${groupOfCluster(tenant, owner)}`, {
    tenant,
    account: ['', credential],
  });
  return takeMemory(lease, bytes, 0, true);
}

function takeMemory(lease: WatchLease, bytes: number, freedBefore: number, hasShare: boolean): WatchLease {
  for (let freed = freedBefore; freed < bytes && !(hasShare ? fitsShare(lease, bytes) : watchQuota.admits(bytes));) {
    const more = watchQuota.preemptFor(lease, bytes, 'bytes');
    if (more === 0) throw watchQuota.admits(bytes) ? shareExceeded('memory for watches') : new MemoryExhaustedError();
    freed += more;
  }
  watchQuota.renew(lease, bytes);
  return lease;
}
