/** The records in `system` that quotas are decided from. */

import { OWNER_LABEL } from '../../apiserver/tenants/cluster-resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { eachRecord } from '../lifecycle/objects.ts';

/** Written with every quota. Absent if there has never been one. */
export const QUOTAS_KEY = '/gunwale/quotas/changed';

export async function* ownedBy<T>(keyspace: Keyspace, prefix: string, ownerIds: string[]): AsyncGenerator<T> {
  const labels = [{ op: 'in' as const, key: OWNER_LABEL, values: ownerIds }];
  for await (const record of eachRecord(keyspace, { prefix, selector: { labels, fields: [] } }))
    yield decodeStored(record) as unknown as T;
}
