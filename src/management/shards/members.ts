/** Keeps the shard map and the floors current after a repair. */

import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { resyncOperation } from '../../protocol/services/controller-work.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';

export async function storeMembers(tenant: Tenant, shard: string, voters: readonly number[]): Promise<void> {
  const replicas = voters.toSorted((a, b) => a - b);
  const known = (await tenant.settings())?.shards?.find(({ name }) => name === shard);
  if (known === undefined || known.replicas.join() === replicas.join()) return;
  await tenant.updateSettings((stored) => ({
    ...stored,
    shards: stored.shards?.map((spec) => (spec.name === shard ? { ...spec, replicas } : spec)),
  }));
}

/**
 * Begins an epoch in every shard, after one was recovered. If `main` has no quorum either, its own recovery does that, so a
 * failure is only logged.
 */
export async function announceRecovery(tenant: Tenant, shard: string): Promise<void> {
  try {
    const stored = await tenant.settings();
    if (shardsOf(tenant.source, stored).length === 0) return;
    const operations = [beginEpoch(Date.now()), resyncOperation()];
    if (stored === undefined) await tenant.keyspace().propose({ conditions: [], operations });
    else await tenant.updateSettings((current) => current, operations);
  } catch (error) {
    logPlatformError(`beginning an epoch after the recovery of shard ${shard}`, error);
  }
}
