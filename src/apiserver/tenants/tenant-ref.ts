import type { TenantUid } from '../../machinery/api/identity.ts';
import type { Placement } from '../../protocol/groups/placement.ts';

/** A directory entry: all that is needed to reach a tenant's storage. */
export interface TenantRef {
  name: string;
  uid: TenantUid;
  placement: Placement;
  /** Replicas of shard `main` to ask first. The Raft log decides who is a member. */
  members: number[];
}
