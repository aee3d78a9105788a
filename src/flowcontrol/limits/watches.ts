import { ANONYMOUS, type TenantUid, type UserInfo } from '../../api/identity.ts';
import type { Restrictions } from '../../config/restrictions.ts';
import { MemoryExhaustedError } from '../../util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../util/watch-quota.ts';
import { shareExceeded, watchesExceeded } from './errors.ts';

/** Counts a new watch against its cluster's limit and the isolate's quota. Throws what becomes a 429. */
export function leaseWatch(
  { tenant, user, config }: { tenant: TenantUid; user: UserInfo; config?: Restrictions },
  bytes: number,
): WatchLease {
  if (!watchQuota.admits(bytes)) throw new MemoryExhaustedError();
  const lease = new WatchLease(user.name === ANONYMOUS ? `${tenant}/anonymous` : tenant);
  if (config?.limits !== undefined) {
    const held = watchQuota.heldBy(lease.owner);
    if (held.count >= config.limits.watches) throw watchesExceeded(config.limits.watches);
    if (!watchQuota.admits(bytes, held.bytes)) throw shareExceeded('memory for watches');
  }
  watchQuota.renew(lease, bytes);
  return lease;
}
