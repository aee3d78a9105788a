import { expect, test, vi } from 'vitest';
import { WatchLease, watchQuota } from '../../../src/util/watch-quota.ts';

test('thousands of leases expire at once', () => {
  for (let i = 0; i < 10_000; i++) watchQuota.renew(new WatchLease('owner', 'group'), 1);
  expect(watchQuota.heldBy('owner')).toEqual({ count: 10_000, bytes: 10_000 });
  const later = Date.now() + 150_000;
  using _ = vi.spyOn(Date, 'now').mockReturnValue(later);
  expect([watchQuota.heldBy('owner').count, watchQuota.heldBy('group').count]).toEqual([0, 0]);
});
