/** Gunwale's own routes: the settings of cluster `default`, and the members of its shards. */
import type { Settings } from '../local/settings.ts';
import type { Placement } from '../protocol/placement.ts';
import { type Client, hasStatus } from './client.ts';

const PATH = '/gunwale/v1/clusters/default';

export interface ClusterInfo {
  name: string;
  placement: Placement;
  adminToken: string;
  clientCertificates: boolean;
}

export interface ClusterUpdate {
  settings: Settings;
  replace?: true;
  rotateAdminToken?: true;
}

export interface Members {
  leader: number;
  voters: number[];
  learners: number[];
  /** Measured by the leader. */
  roundTrips?: { id: number; ms: number }[];
}

export const membersPath = (shard: string): string => `/gunwale/shards/${encodeURIComponent(shard)}/replicas`;

export function putCluster(operator: Client, update: ClusterUpdate): Promise<ClusterInfo> {
  return operator.json('PUT', PATH, update);
}

/** Undefined if the cluster has not been created. */
export async function getCluster(operator: Client): Promise<ClusterInfo | undefined> {
  try {
    return await operator.json<ClusterInfo>('GET', PATH);
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}
