/** The `Cluster` resource of the management API, as the Worker and the CLI see it. */
import type { ObjectMeta } from '../api/object.ts';
import type { Placement } from '../protocol/placement.ts';

export const TENANCY_GROUP = 'tenancy.gunwale.dev';
export const TENANCY_VERSION: string = `${TENANCY_GROUP}/v1`;
/** Below the URL of cluster `system`. */
export const CLUSTERS_PATH: string = `/apis/${TENANCY_VERSION}/clusters`;

export interface ClusterLimits {
  /** A quantity such as `1Gi`. */
  storage?: string;
  requestsPerSecond?: number;
  watches?: number;
  /** A quantity. */
  policySize?: string;
}

export interface ClusterSpec extends Partial<Placement> {
  /** A duration such as `2h`, counted from creation. */
  ttl?: string;
  /** The cluster to clone. Immutable. */
  from?: string;
  /** Top-level fields of the configuration. */
  settings?: Record<string, unknown>;
  limits?: ClusterLimits;
  /** Destinations in the operator's network that the cluster may call. */
  egress?: { allow?: string[] };
  /** `interval` is a duration, `retain` a count. */
  snapshots?: { interval: string; retain?: number };
}

export interface ClusterCondition {
  type: string;
  status: 'True' | 'False';
  reason: string;
  message: string;
  lastTransitionTime: string;
  observedGeneration?: number;
}

export interface ClusterStatus {
  observedGeneration?: number;
  conditions?: ClusterCondition[];
  url?: string;
  expiresAt?: string;
  /** As last reported by the cluster's leader. */
  sizeBytes?: number;
  /** Where the replicas are now. */
  placement?: Placement;
  members?: number[];
  lastSnapshot?: { name: string; time: string; revision: number };
}

export interface ClusterObject {
  apiVersion: string;
  kind: 'Cluster';
  metadata: ObjectMeta & { name: string };
  spec: ClusterSpec;
  status?: ClusterStatus;
}
