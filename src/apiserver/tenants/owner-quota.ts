/** The `OwnerQuota` resource of the management API, as the Worker and the CLI see it. */
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { type ClusterLimits, TENANCY_GROUP, TENANCY_VERSION } from './cluster-resource.ts';

/** Below the URL of cluster `system`. */
export const QUOTAS_PATH: string = `/apis/${TENANCY_VERSION}/ownerquotas`;
/** Key prefix of the objects in `system`. */
export const QUOTAS_PREFIX: string = `/registry/${TENANCY_GROUP}/ownerquotas/`;
/** The name of the quota for all owners. */
export const DEFAULT_QUOTA = 'default';
/** A `maxTTL` that lifts the default quota's. */
export const UNLIMITED_TTL = 'unlimited';
/** Each new cluster brings a burst of controller writes, so this applies even without a quota. */
export const DEFAULT_CREATIONS_PER_DAY = 2_000;
export const MAX_RETAINED_NAMES = 20;

export const formatLimits = (limits: ClusterLimits = {}): string =>
  Object.entries(limits)
    .map(([name, value]) => `${name}=${value}`)
    .join();

export interface OwnerQuotaSpec {
  /** A user name. Absent in the default quota. */
  owner?: string;
  clusters?: number;
  replicas?: number;
  nodes?: number;
  /** A quantity. */
  storage?: string;
  /** A duration, or {@link UNLIMITED_TTL}. */
  maxTTL?: string;
  /** Patterns, one of which a cluster's name must match when the owner gets it. */
  names?: string[];
  /** In any 24 hours. */
  creationsPerDay?: number;
  /** The default and the maximum of `spec.limits` in the clusters that the owner creates. */
  limits?: ClusterLimits;
  /** Set by the server: deleted clusters whose suspension or limits this quota keeps in force. */
  retainedFrom?: string[];
}

export interface OwnerQuota {
  apiVersion: string;
  kind: 'OwnerQuota';
  metadata: ObjectMeta & { name: string };
  spec: OwnerQuotaSpec;
}
