/** Makes one keyspace of a tenant's shards. */

import type { Revision, Store } from '../protocol/keyspace.ts';
import type { ConfirmationOptions } from './policy-confirmation.ts';
import { ShardedKeyspace } from './sharded.ts';
import { MAIN, Placement, type ShardSpec } from './shards.ts';
import type { Floor } from './side-shard.ts';
import type { ShardedTenant } from './tenant-routes.ts';
import { ShardDeletedError, ShardRetiredError } from './tombstone.ts';
import { intercepted, type KeyspaceView, type LatestRevision } from './view.ts';

export type OpenShard = (name: string) => { keyspace: Store; floor: Floor };

export function combineShards(
  { shards, onRetired }: ShardedTenant,
  open: OpenShard,
  options?: ConfirmationOptions,
): KeyspaceView {
  if (shards.length === 0) return open(MAIN).keyspace;
  // Only `main` can say that the cluster is deleted.
  const explain = async (error: unknown): Promise<never> => {
    if (!(error instanceof ShardDeletedError)) throw error;
    await onRetired?.();
    throw new ShardRetiredError();
  };
  const openExplained: OpenShard = (name) => {
    const { keyspace, floor } = open(name);
    return { floor, keyspace: name === MAIN ? keyspace : intercepted((call) => call(keyspace).catch(explain)) };
  };
  return new ShardedKeyspace(shards, openExplained, options);
}

export function latestInMain(shards: readonly ShardSpec[], seen: () => Revision): LatestRevision {
  const placement = new Placement(shards);
  return (paths) => (shards.length > 0 && paths?.some((path) => placement.below(path).at(-1)) ? undefined : seen());
}
