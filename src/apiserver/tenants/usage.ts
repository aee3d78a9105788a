/** The response of `clusters/-/usage`, as the Worker and the CLI see it. */
import { CLUSTERS_PATH } from './cluster-resource.ts';

/** In place of a cluster's name. */
export const ALL_CLUSTERS = '-';
/** Below the URL of cluster `system`. */
export const USAGE_PATH: string = `${CLUSTERS_PATH}/${ALL_CLUSTERS}/usage`;

export interface UsageFigures {
  /** Of clients. */
  requests: number;
  /** Stored changes, by clients and controllers. */
  writes: number;
  /** In GB for a month of 30 days. `storage` is that of all replicas. */
  storageGigabyteMonths: number;
  snapshotGigabyteMonths: number;
  /** Read and written by snapshots, restores, clones, moves, re-encryption and version checks. */
  transferredBytes: number;
  transferredRecords: number;
  /** Modelled. */
  dollars: number;
}

/** A cluster that changed hands during the month has one for each owner. */
export interface ClusterUsage extends UsageFigures {
  name: string;
  /** The tenant's, as in audit events. */
  uid: string;
  owner: string;
  createdAt: string;
  /** If it was deleted in this month. */
  deletedAt?: string;
}

export interface UsageList {
  month: string;
  items: ClusterUsage[];
  /** Pass it as a parameter to get the next page. */
  continue?: string | undefined;
}
