/** What a client does with the response of a purged replica. */

import { forwardingIn } from '../../protocol/groups/join.ts';
import {
  isTotalLoss,
  isUnreachable,
  OverloadedError,
  ShardAbsentError,
  StorageLostError,
} from '../../protocol/storage/keyspace.ts';
import type { ReplicaResponse } from '../../protocol/wire/messages.ts';
import { isExpendable, type ShardSpec } from '../shared/shards.ts';
import type { Route } from './route.ts';

/** The shard was purged and will never serve again. */
export class ShardDeletedError extends ShardAbsentError {
  constructor() {
    super('the cluster has been deleted');
  }
}

/** The shard has no data any more, and nobody can write to it. */
const isShardGone = (error: unknown): boolean =>
  error instanceof ShardRetiredError || (error instanceof StorageLostError && isTotalLoss(error.loss));

/** A shard beside `main` was purged, so the caller's shard map is outdated. */
export class ShardRetiredError extends OverloadedError {
  constructor() {
    super("the cluster's shards have changed");
  }
}

/** Whether the operator has declared so many replicas lost that the others cannot form a quorum. */
export const isAbandoned = ({ replicas }: ShardSpec, lost: readonly number[]): boolean =>
  replicas.filter((id) => lost.includes(id)).length * 2 >= replicas.length;

/**
 * The one decision whether work goes on without a shard that has failed with `error`: its data is gone, or it is
 * unreachable and either holds only events or was abandoned.
 */
export function canGiveUp(spec: ShardSpec, error: unknown, lost: readonly number[] = []): boolean {
  return isShardGone(error) || (isUnreachable(error) && (isExpendable(spec) || isAbandoned(spec, lost)));
}

/** For `catch`: rethrows every error except that the shard's data is gone. */
export function ifShardGone(error: unknown): undefined {
  if (!isShardGone(error)) throw error;
}

/** Returns true if a removed replica named its successors, which the route now uses. Throws {@link ShardDeletedError}. */
export function followTombstone(route: Route, response: ReplicaResponse): boolean {
  const { status } = response;
  if (status === 'deleted') throw new ShardDeletedError();
  const forwarding = forwardingIn(response);
  if (forwarding === undefined) return false;
  const { leader, voters, applied, group } = forwarding;
  route.know({ voters, votersOutgoing: [], applied, group });
  // A replica without a leader also names the voters, since it may have been removed without knowing.
  if (status !== 'notReplica') return false;
  const { memory, members } = route;
  if (!members.includes(memory.leader)) memory.leader = members.includes(leader) ? leader : 0;
  return true;
}
