/** Each owner's creations of the last day, as one record each, so that concurrent ones do not conflict. */

import { DAY_MS } from '../../apiserver/tenants/limits.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import type { Keyspace, Operation } from '../../protocol/storage/keyspace.ts';

/** Followed by `OWNER/TIME/UID`. */
export const CREATIONS_PREFIX = '/gunwale/quotas/created/';
export const CREATION_TTL_SECONDS: number = DAY_MS / 1000;

export const recordCreation = (ownerId: string, uid: string, now: Date): Operation => ({
  ...touch(`${CREATIONS_PREFIX}${ownerId}/${now.toISOString()}/${uid}`),
  ttlSeconds: CREATION_TTL_SECONDS,
});

export async function countCreations(keyspace: Keyspace, ownerId: string, now: Date): Promise<number> {
  const prefix = `${CREATIONS_PREFIX}${ownerId}/`;
  const after = prefix + new Date(now.getTime() - DAY_MS).toISOString();
  const { records, remaining = 0 } = await keyspace.list({
    prefix,
    after,
    limit: 1,
    consistency: { type: 'linearizable' },
  });
  return records.length + remaining;
}
