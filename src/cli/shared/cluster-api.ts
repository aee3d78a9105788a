/** Gunwale's own routes: the settings of cluster `default`, and the members of its shards. */

import { CLUSTER_PATH, type ClusterInfo, type ClusterUpdate } from '../../apiserver/tenants/management.ts';
import type { VersionChange } from '../../local/data/version-report.ts';
import type { Layout } from '../../protocol/storage/layout.ts';
import { ApiError, type Client } from './client.ts';
import { checkedWrite } from './version-check.ts';

export interface Members {
  leader: number;
  voters: number[];
  learners: number[];
  layout?: Layout;
  /** Measured by the leader. */
  roundTrips?: { id: number; ms: number }[];
}

/** The response to a GET of {@link membersPath}. Older releases and `gunwale start` report no code versions. */
export interface MembersResponse {
  members: Members;
  /** All of the cluster's. Absent in 0.2.0. */
  shards?: string[] | undefined;
  /** The id of the upload that the Worker runs. */
  codeVersion?: string | undefined;
  /** `roundTripMs` is measured by the Worker, and null for an unreachable replica. */
  replicas?:
    | { id: number; roundTripMs: number | null; codeVersion?: string; uptimeMs?: number; fault?: string }[]
    | undefined;
}

export const membersPath = (shard: string): string => `/gunwale/shards/${encodeURIComponent(shard)}/replicas`;

export function putCluster(operator: Client, update: ClusterUpdate, change?: VersionChange): Promise<ClusterInfo> {
  return checkedWrite(operator, { method: 'PUT', path: CLUSTER_PATH, body: update, cluster: 'default', change });
}

/** Undefined if the cluster has not been created. */
export async function getCluster(operator: Client): Promise<ClusterInfo | undefined> {
  try {
    return await operator.json<ClusterInfo>('GET', CLUSTER_PATH);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}
