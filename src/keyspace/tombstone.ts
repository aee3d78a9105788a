/** What a client does with the response of a purged replica. */
import type { Forwarding } from '../protocol/join.ts';
import { ShardAbsentError } from '../protocol/keyspace.ts';
import type { Answer } from '../protocol/messages.ts';
import type { Route } from './route.ts';

/** The shard was purged and will never serve again. */
export class ShardDeletedError extends ShardAbsentError {
  constructor() {
    super('the cluster has been deleted');
  }
}

/** Returns true if a removed replica named its successors, which the route now uses. Throws {@link ShardDeletedError}. */
export function followTombstone(route: Route, { status, payload }: Answer): boolean {
  if (status === 'deleted') throw new ShardDeletedError();
  if (status === 'ok' || payload.length === 0) return false;
  const { leader, voters, applied, group } = JSON.parse(new TextDecoder().decode(payload)) as Forwarding;
  route.know({ voters, votersOutgoing: [], applied, group });
  // A replica without a leader also names the voters, since it may have been removed without knowing.
  if (status !== 'notReplica') return false;
  const { memory, members } = route;
  if (!members.includes(memory.leader)) memory.leader = members.includes(leader) ? leader : 0;
  return true;
}
