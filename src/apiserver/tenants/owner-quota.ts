/** The `OwnerQuota` resource of the management API, as the Worker and the CLI see it. */
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { TENANCY_GROUP, TENANCY_VERSION } from './cluster-resource.ts';

/** Below the URL of cluster `system`. */
export const QUOTAS_PATH: string = `/apis/${TENANCY_VERSION}/ownerquotas`;
/** Key prefix of the objects in `system`. */
export const QUOTAS_PREFIX: string = `/registry/${TENANCY_GROUP}/ownerquotas/`;
/** The name of the quota for all owners. */
export const DEFAULT_QUOTA = 'default';
/** A `maxTTL` that lifts the default quota's. */
export const UNLIMITED_TTL = 'unlimited';

export interface OwnerQuotaSpec {
  /** A user name. Absent in the default quota. */
  owner?: string;
  clusters?: number;
  replicas?: number;
  /** A quantity. */
  storage?: string;
  /** A duration, or {@link UNLIMITED_TTL}. */
  maxTTL?: string;
  /** Patterns, one of which a cluster's name must match when the owner gets it. */
  names?: string[];
}

export interface OwnerQuota {
  apiVersion: string;
  kind: 'OwnerQuota';
  metadata: ObjectMeta & { name: string };
  spec: OwnerQuotaSpec;
}
