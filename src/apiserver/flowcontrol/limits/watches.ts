import { ANONYMOUS, type TenantUid, type UserInfo } from '../../../machinery/api/identity.ts';
import { MemoryExhaustedError } from '../../../util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../../util/watch-quota.ts';
import type { Restrictions } from '../../config/restrictions.ts';
import { shareExceeded, watchesExceeded } from './errors.ts';
import { groupOf, holderOf } from './shares.ts';

/** A few watches, whatever the other clusters of the group hold. */
const GUARANTEED_BYTES = 64 << 10;

/** Counts a new watch against its cluster's limit and the isolate's quota. Throws what becomes a 429. */
export function leaseWatch(
  { tenant, user, config = {} }: { tenant: TenantUid; user: UserInfo; config?: Restrictions },
  bytes: number,
): WatchLease {
  if (!watchQuota.admits(bytes)) throw new MemoryExhaustedError();
  const holder = user.name === ANONYMOUS ? `${tenant}/anonymous` : holderOf(tenant, user, config);
  const lease = new WatchLease(holder ?? tenant, `group/${config.limitsPerUser ? holder : groupOf(tenant, config)}`);
  if (config.limits !== undefined && holder !== undefined) {
    const held = watchQuota.heldBy(lease.owner);
    if (held.count >= config.limits.watches) throw watchesExceeded(config.limits.watches);
    // A group must leave a quarter as much free as it holds.
    const ofGroup = held.bytes + bytes <= GUARANTEED_BYTES ? 0 : watchQuota.heldBy(lease.group!).bytes;
    const counted = Math.max(held.bytes, ofGroup / 2);
    if (!watchQuota.admits(bytes, counted)) throw shareExceeded('memory for watches');
  }
  watchQuota.renew(lease, bytes);
  return lease;
}
