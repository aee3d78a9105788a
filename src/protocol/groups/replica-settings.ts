/** The settings that replicas use. The full schema would load the API server into their isolates. */

import * as v from 'valibot';
import { jsonBytes } from '../../util/json-bytes.ts';

export const DEFAULT_COMPACTION_SECONDS = 300;
/** The default storage quota, and the largest on Cloudflare. The rest of an object's 10 GB is room for deletions. */
export const MAX_QUOTA_BYTES: number = 8 * 2 ** 30;
/** Enough for a new cluster to start. */
export const MIN_QUOTA_BYTES: number = 4 << 20;
/** Replicas cannot decrypt stored settings, so their part is written here in the same batch. */
export const STORAGE_LIMITS_KEY = '/gunwale/storage-limits';

export interface StorageLimits {
  compactionIntervalSeconds: number;
  storageQuotaBytes: number;
}

const schema = v.object({
  tenant: v.optional(v.object({ uid: v.optional(v.string()), together: v.optional(v.boolean(), false) }), {}),
  compactionIntervalSeconds: v.optional(v.number(), DEFAULT_COMPACTION_SECONDS),
  storageQuotaBytes: v.optional(v.number(), MAX_QUOTA_BYTES),
});

/** Reads a cluster's whole configuration, or the value at {@link STORAGE_LIMITS_KEY}. */
export function replicaSettings(config = '{}'): StorageLimits & { together: boolean; uid?: string } {
  const { tenant, ...limits } = v.parse(schema, JSON.parse(config));
  return { ...tenant, ...limits };
}

export function encodeStorageLimits({ compactionIntervalSeconds, storageQuotaBytes }: StorageLimits): Uint8Array {
  return jsonBytes({ compactionIntervalSeconds, storageQuotaBytes });
}

/** Events may take a database to this share of its quota. The rest is kept for the other resources. */
export const EVENT_SHARE = 0.8;
