import { combineShards } from '../../src/keyspace/combine.ts';
import type { OpenShard } from '../../src/keyspace/layers/sharded.ts';
import { unknownFloor } from '../../src/keyspace/layers/side-shard.ts';
import type { ShardedTenant } from '../../src/keyspace/routing/tenant-routes.ts';
import {
  type KeyspaceView,
  type LatestRevision,
  partsOf,
  type ShardView,
  wrap,
} from '../../src/keyspace/shared/view.ts';
import type { Store } from '../../src/protocol/storage/keyspace.ts';

/** The view of shards that are not replicated, so that a passive read is a normal one. */
export function unreplicatedView(
  tenant: Pick<ShardedTenant, 'shards' | 'onRetired'>,
  open: OpenShard,
  latestRevision: LatestRevision,
): KeyspaceView {
  const { parts, ...replicas } = combineShards(tenant, open);
  const unreplicated = { bootstrap: async () => true, unlock: () => undefined, awaitApplied: async () => 0 };
  return { ...parts, passive: parts, replicas: { ...replicas, ...unreplicated, latestRevision } };
}

export function viewOf(store: Store & { latestRevision?: LatestRevision }): KeyspaceView {
  const open: OpenShard = () => ({ view: partsOf(store), floor: unknownFloor() });
  return unreplicatedView({ shards: [] }, open, () => store.latestRevision?.());
}

/** The parts of a view as one object. */
export const storeOf = ({ records, policy, outbox }: ShardView): Store => ({
  ...wrap(records, {}),
  policyRevision: () => policy.policyRevision(),
  policyChanges: (after) => policy.policyChanges(after),
  work: (...query) => outbox.work(...query),
});
