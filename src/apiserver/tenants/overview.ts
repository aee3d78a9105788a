/** The response of `/gunwale/overview` and of `clusters/NAME/overview`, as the Worker and the console see it. */

import type { Location } from '../../protocol/groups/placement.ts';
import type { Activity } from '../../protocol/services/activity.ts';
import type { CostEstimate } from '../metrics/cost.ts';

export interface ReplicaView {
  id: number;
  /** `idle`: it has been loaded from disk, knows no leader and needs none until the next request. */
  role: 'leader' | 'follower' | 'learner' | 'electing' | 'idle' | 'unreachable';
  location?: Location;
  /** The others are absent if the replica did not respond. */
  term?: number;
  applied?: number;
  /** The group's highest commit index minus `applied`. */
  lag?: number;
  databaseBytes?: number;
  quotaBytes?: number;
}

export interface RaftGroupView {
  shard: string;
  /** `idle`: no heartbeats are sent. `unavailable`: fewer than a majority of the voters responded. */
  state: 'active' | 'idle' | 'electing' | 'unavailable';
  term: number;
  replicas: ReplicaView[];
}

export interface Overview {
  /** The server's clock, in ms since 1970. */
  time: number;
  groups: RaftGroupView[];
  /** Both are absent if the Telemetry object did not respond. */
  activity?: Activity;
  cost?: CostEstimate;
}
